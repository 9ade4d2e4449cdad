//! Pipelines installed from packages.

use crate::core::state::{key_encoding, tables::table};
use microtome_proto::{MaterialId, PipelineId, RunId, Timestamp, pipeline::Installed};
use serde::{Deserialize, Serialize};

/// A pipeline that is installed or being installed. Its run shows the progress.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct PipelineRecord {
    pub package: MaterialId,
    /// The run that examines the package.
    pub run: RunId,
    /// The package's contents, set once installation succeeds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub installed: Option<Installed>,
    /// The `Idempotency-Key` that it was submitted with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<String>,
    /// When it was submitted.
    pub created_at: Timestamp,
}

table!(
    /// All packaged pipelines, oldest first.
    Pipelines, b'L', PipelineId => PipelineRecord,
    |id| key_encoding::numbered(id.as_str()), |bytes| key_encoding::exact(key_encoding::take_id(bytes))
);
table!(
    /// The package hash of each `NAME@VERSION` that was removed. Only these bytes can be installed under it again.
    RemovedVersions, b'*', String => String, |title| title.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok()
);

//! Pipelines installed from packages.

use crate::data::encoding::{
    key_encoding,
    tables::{is_default, table},
};
use microtome_proto::{
    MaterialId, PipelineId, RunId, Timestamp,
    pipeline::{Installed, Layer, Manifest},
};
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
    #[serde(default, skip_serializing_if = "is_default")]
    pub options: InstallOptions,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct InstallOptions {
    /// The space whose readers may run the pipeline. `None` if everybody may.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub layer: Option<Layer>,
}

impl PipelineRecord {
    /// Returns `NAME@VERSION` or `SPACE/NAME@VERSION`, once it is installed.
    pub fn title(&self) -> Option<String> {
        self.installed.as_ref().map(|installed| title_in(self.options.space.as_deref(), &installed.manifest))
    }

    pub fn layer(&self) -> Option<&MaterialId> {
        self.options.layer.as_ref().map(|layer| &layer.material)
    }
}

/// Puts the space before a name, if there is one.
pub fn name_in(space: Option<&str>, name: &str) -> String {
    space.map_or_else(|| name.to_owned(), |space| format!("{space}/{name}"))
}

pub fn title_in(space: Option<&str>, manifest: &Manifest) -> String {
    name_in(space, &manifest.title())
}

table!(
    /// All packaged pipelines, oldest first.
    Pipelines, b'L', PipelineId => PipelineRecord,
    |id| key_encoding::numbered(id.as_str()), |bytes| key_encoding::exact(key_encoding::take_id(bytes)),
    deleted_with: Nothing("it is removed on request"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: NO_PATIENT_DATA,
);
table!(
    /// The hashes of the package and the layer of each `NAME@VERSION` that was removed. Only these bytes can be installed under it again.
    RemovedVersions, b'*', String => String, |title| title.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    deleted_with: Nothing("it guards a version for good"),
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: NO_PATIENT_DATA,
);

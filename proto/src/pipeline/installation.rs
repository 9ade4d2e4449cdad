//! Requests that install a pipeline.

use super::{Layer, Manifest};
use crate::{
    MaterialId,
    limits::{NAME_LEN_MAX, NAME_PATTERN},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `POST /v1/pipelines` with a package alone. See [`NewPipeline`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct InstallPipeline {
    /// The material that holds the package.
    pub package: MaterialId,
}

/// `POST /v1/pipelines`. The header `Idempotency-Key` makes a retry safe.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "InstallPipeline")]
pub struct NewPipeline {
    /// The material that holds the package. It then belongs to the pipeline and is deleted with it.
    pub package: MaterialId,
    /// Installs the pipeline for the readers of this space, as `SPACE/NAME`. Its files must be in the space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub space: Option<String>,
    /// The environment, if the manifest names one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub layer: Option<Layer>,
}

/// `POST /v1/pipeline-checks`: an installation whose files have not been uploaded yet.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct CheckPipeline {
    /// The contents of `pipeline.toml`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")]
    pub manifest: Option<Manifest>,
    /// The space to install into.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub space: Option<String>,
    /// The `source_hash` of its layer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source_hash: Option<String>,
}

/// The result of `POST /v1/pipeline-checks`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PipelineCheck {
    /// An existing layer with the same `source_hash`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub layer: Option<Layer>,
}

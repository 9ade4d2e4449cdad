//! The provenance of a run: its code, parameters and files.

use crate::MaterialId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `GET /v1/runs/{id}/provenance`. Recorded when a node takes the run, and kept when its files are deleted.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Provenance {
    /// The pipeline, with its version if it is an installed one.
    pub pipeline: String,
    /// The package of an installed pipeline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub package: Option<RunFile>,
    /// The version of Microtome on the node, which is also that of the built-in analyses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub microtome_version: Option<String>,
    /// The parameters, with the defaults of those that were not given.
    pub parameters: serde_json::Value,
    /// The inputs, in order.
    pub inputs: Vec<RunFile>,
    /// The database files, named by their keys.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub databases: Vec<RunFile>,
}

/// A file that a run reads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunFile {
    /// The material.
    pub material: MaterialId,
    /// Its name. Empty if it was deleted before the provenance was recorded.
    pub name: String,
    /// The hexadecimal BLAKE3 of its bytes, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blake3: Option<String>,
}

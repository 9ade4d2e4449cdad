//! Environments: the libraries of a pipeline, stored apart from its code as a layer.

use crate::MaterialId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Mount point of a Python or conda environment.
pub const ENVIRONMENT: &str = "/environment";

/// The kind of file that `environment` in a manifest names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EnvironmentFormat {
    /// `requirements.txt`, for pip.
    Requirements,
    /// `environment.yml`, for conda.
    Conda,
    /// The OCI archive of a container image.
    Image,
}

impl EnvironmentFormat {
    /// Recognises a format by the file's extension.
    pub fn of(path: &str) -> Option<Self> {
        match path.rsplit_once('.')?.1.to_ascii_lowercase().as_str() {
            "txt" => Some(Self::Requirements),
            "yml" | "yaml" => Some(Self::Conda),
            "tar" => Some(Self::Image),
            _ => None,
        }
    }
}

/// A built environment. It is deleted with the last pipeline that uses it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Layer {
    /// A `.tar.gz` of the folder `/environment`, or an OCI archive.
    pub material: MaterialId,
    /// Hash of the files that it was built from. Later installations with the same hash reuse it.
    #[schemars(length(min = 1, max = SOURCE_HASH_LEN_MAX))]
    pub source_hash: String,
}

/// Longest `source_hash`, in bytes.
pub const SOURCE_HASH_LEN_MAX: usize = 64;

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
    /// The layer with the pipeline's environment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub layer: Option<RunFile>,
    /// The version of Microtome on the node, which is also that of the built-in analyses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub microtome_version: Option<String>,
    /// The parameters, with the defaults of those that were not given.
    pub parameters: serde_json::Value,
    /// The inputs, in order.
    pub inputs: Vec<RunFile>,
    /// The folder that was the input, as it was when the run was submitted. `inputs` then has only its largest file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub input_folder: Option<RunFolder>,
    /// The database files, named by their keys.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub databases: Vec<RunFile>,
    /// Databases with too many files to list.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub large_databases: Vec<RunFolder>,
}

/// Many files, described by one hash.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunFolder {
    /// The name of a database, or `SPACE/PREFIX`.
    pub name: String,
    /// Number of files.
    pub files: usize,
    /// The BLAKE3 of the lines `BLAKE3  KEY` of its files in the order of their keys, as `b3sum` prints them.
    pub blake3: String,
}

impl RunFolder {
    /// Describes the files with these keys and hashes.
    pub fn of<'a>(name: &str, files: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let (mut hasher, mut count) = (blake3::Hasher::new(), 0);
        for (key, hash) in files {
            Self::add_file(&mut hasher, key, hash);
            count += 1;
        }
        Self { name: name.to_owned(), files: count, blake3: hasher.finalize().to_string() }
    }

    /// Adds the next file to the hash of a folder.
    pub fn add_file(hasher: &mut blake3::Hasher, key: &str, hash: &str) {
        hasher.update(format!("{hash}  {key}\n").as_bytes());
    }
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

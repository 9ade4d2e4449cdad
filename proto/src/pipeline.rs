//! Pipelines, either built in or installed from a package.
//!
//! A package is a `.zip`, `.tar.gz`, `.tar.xz` or `.tar.zst` with a `pipeline.toml` (the [`Manifest`]), the program, a
//! `form.json` (the parameter schema) and optional documents and an icon.

mod built_in;
mod environment;
mod installation;
mod manifest;
mod network_endpoint;
mod sandbox_paths;
mod space_limits;

pub use built_in::{BUILT_IN, IHC, built_in_parameters};
pub use environment::{ENVIRONMENT, EnvironmentFormat, Layer, SOURCE_HASH_LEN_MAX};
pub use installation::{CheckPipeline, InstallPipeline, NewPipeline, PipelineCheck};
pub use manifest::{
    DeclaredOutput, Inputs, Kind, Manifest, PIPELINE_DOCUMENTS_MAX, PIPELINE_LIST_MAX, PIPELINE_NAME_LEN_MAX,
    PIPELINE_TEXT_LEN_MAX, Resources, Split, is_path, is_variable_name,
};
pub use network_endpoint::Endpoint;
pub use sandbox_paths::{PACKAGE, Paths, is_reserved_path};
pub use space_limits::PipelineLimits;

use crate::{MaterialId, PipelineId, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Reserved name of the internal pipeline that installs a package. Users cannot submit it.
pub const INSTALL: &str = "install";

/// The space whose folders are databases.
pub const DATABASES: &str = "databases";

/// Installation state of a pipeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum PipelineState {
    /// The package is being uploaded or is waiting for a node.
    Initializing,
    /// A node is unpacking and validating it.
    Installing,
    /// Runs can be submitted.
    Ready,
    /// It cannot be used; `reason` says why.
    Error,
}

/// A built-in or installed pipeline.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Pipeline {
    /// Its id: the name for a built-in pipeline, or an id such as `p-1` for an installed one.
    pub id: String,
    /// The name to use in runs: `NAME@VERSION`, or just the name for the newest version. Empty until it is known.
    pub name: String,
    /// Its version.
    pub version: String,
    /// A description in one sentence.
    pub description: String,
    /// Whether it is built into Microtome.
    pub built_in: bool,
    /// Installation state.
    pub state: PipelineState,
    /// Installation progress, 0 to 1.
    pub progress: f64,
    /// Why it cannot be used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The package's manifest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub manifest: Option<Manifest>,
    /// JSON Schema of its parameters. For a property with `"enumFrom": "databases"`, `enum` lists the available
    /// databases.
    pub form: serde_json::Value,
    /// Its package.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub package: Option<MaterialId>,
    /// When it was submitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created_at: Option<Timestamp>,
}

/// Result of the run that installs a package.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Installed {
    /// The package's manifest.
    pub manifest: Manifest,
    /// JSON Schema of its parameters.
    pub form: serde_json::Value,
}

/// Parses `text` as the id of an installed pipeline.
pub fn installed_id(text: &str) -> Option<PipelineId> {
    text.parse().ok()
}

/// Fills in missing parameters with the defaults from the parameter schema.
pub fn with_defaults(parameters: &serde_json::Value, schema: &serde_json::Value) -> serde_json::Value {
    let mut all = parameters.as_object().cloned().unwrap_or_default();
    for (name, property) in schema["properties"].as_object().into_iter().flatten() {
        if let Some(default) = property.get("default").filter(|_| !all.contains_key(name)) {
            all.insert(name.clone(), default.clone());
        }
    }
    serde_json::Value::Object(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_that_were_not_given_have_their_defaults() {
        use serde_json::{Value, json};
        let schema = json!({ "properties": { "a": { "default": 1 }, "b": { "default": 2 }, "c": {} } });
        assert_eq!(with_defaults(&json!({ "b": null }), &schema), json!({ "a": 1, "b": null }));
        assert_eq!(with_defaults(&Value::Null, &json!({})), json!({}));
    }
}

//! The fields of the command that submits a run.

use crate::data::{encoding::tables::is_default, records::runs::RunOptions};
use microtome_proto::{MaterialId, material::Owner};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NewRun {
    /// The caller's `Idempotency-Key`.
    pub request: Option<String>,
    pub pipeline: String,
    /// Name chosen by the user.
    pub name: String,
    pub inputs: Vec<MaterialId>,
    pub parameters: serde_json::Value,
    /// The submitter. `None` for an administrator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    #[serde(default, skip_serializing_if = "is_default")]
    #[serde(rename = "manner")]
    pub options: RunOptions,
}

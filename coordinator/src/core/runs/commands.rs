//! The fields of the command that submits a run.

use crate::core::{materials::spec::MaterialSpec, runs::records::RunOptions, state::tables::is_default};
use microtome_proto::{
    ClusterId, Generation, MaterialId, NodeId, RunId, Timestamp,
    internal::InventoryEntry,
    material::{Origin, Owner, StorageOptions},
    node::Scheduling,
    pipeline::has_new_keys,
    protocol,
    run::{Output, Tails},
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, ops::Not};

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

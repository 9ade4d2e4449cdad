//! The fields of the command that registers a node.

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
pub struct NodeRegistration {
    /// See `proto::internal::Register`.
    pub instance: String,
    pub name: String,
    /// Its base URL.
    pub url: String,
    /// Its failure domain.
    pub zone: Option<String>,
    pub labels: BTreeMap<String, String>,
    /// Software version of the node.
    pub version: String,
}

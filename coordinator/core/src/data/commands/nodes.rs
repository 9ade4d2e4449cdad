//! The fields of the commands that register a node and record its disks.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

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

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DiskChange {
    /// It is new, has come back, or has another folder.
    InUse,
    Lost {
        cause: String,
    },
    /// It has no files any more, and is forgotten.
    Drained,
}

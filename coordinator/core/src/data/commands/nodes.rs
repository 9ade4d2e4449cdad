//! The fields of the command that registers a node.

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

//! Node registration and inventory.

use crate::{Generation, MaterialId, NodeId, node::NodeReport};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Sent by a node at every start. Idempotent by `instance`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Register {
    /// Identifies the node: 32 random hexadecimal digits, generated once and kept in the data folder.
    pub instance: String,
    /// The cluster that the data folder belongs to; absent at the first start.
    #[serde(default)]
    pub cluster: Option<crate::ClusterId>,
    /// The node's name.
    pub name: String,
    /// Base URL under which clients and other nodes reach it.
    pub url: String,
    /// Failure domain.
    #[serde(default)]
    pub zone: Option<String>,
    /// Arbitrary labels.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    /// Its Microtome version.
    pub version: String,
    /// Only coordinators of version 0.9.0 read it. The report has it too.
    pub protocol: u32,
    /// See [`NodeIdentity::start`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<String>,
    /// Its first report.
    pub report: NodeReport,
}

/// Identifies the node at a URL. Served without a token, because a coordinator that checks a URL does not yet know who
/// would receive it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeIdentity {
    /// See [`Register::instance`].
    pub instance: String,
    /// Random for each start. Distinguishes processes that run on copies of one data folder.
    pub start: String,
    /// Its id, once it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeId>,
    /// Keeps others from registering this node's address with their key.
    #[serde(default)]
    pub key_hash: Option<String>,
    /// How its last registration ended.
    #[serde(default)]
    pub standing: super::node_credentials::Standing,
    /// Why its last call to the coordinators has failed. Only its own machine is told.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<String>,
}

/// The response to [`Register`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registered {
    /// The node's id, the same at every start.
    pub node: NodeId,
    /// The cluster that it now belongs to.
    pub cluster: crate::ClusterId,
    /// How often to heartbeat, in milliseconds.
    pub heartbeat_ms: u64,
    /// All coordinators' base URLs, the leader first.
    pub coordinators: Vec<String>,
    /// The coordinator's protocol version.
    pub protocol: u32,
    /// A warning for the node's operator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// A verified replica that a node holds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InventoryEntry {
    /// The material.
    pub material: MaterialId,
    /// The generation under which the replica was created.
    pub generation: Generation,
    /// Its length in bytes.
    pub size: u64,
    /// Its BLAKE3 in hexadecimal.
    pub blake3: String,
    /// [Fingerprint](crate::recovery::MaterialDescription::fingerprint) of the stored description. Absent for replicas
    /// from older versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
}

/// Issued to a node before it takes its inventory. A page is accepted only if neither the leader nor the node's
/// replicas have changed since. Otherwise a delayed page would mark newer replicas as lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct InventoryTicket {
    /// Must be sent with each page.
    pub count: u64,
}

/// A page of a node's replicas, sorted by material id, with at most [`crate::limits::INVENTORY_PAGE_MAX`] entries. It
/// covers the ids after `after` up to its last entry, or to the end if `last` is set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inventory {
    /// The last material of the previous page. Absent on the first page.
    #[serde(default)]
    pub after: Option<MaterialId>,
    /// Complete replicas.
    pub held: Vec<InventoryEntry>,
    /// Whether it is the last page.
    pub last: bool,
    /// Uploads and clones in progress, whose assignments remain valid. Only on the last page.
    #[serde(default)]
    pub incoming: Vec<(MaterialId, Generation)>,
    /// See [`InventoryTicket`].
    #[serde(default)]
    pub count: Option<u64>,
}

/// The response to [`Inventory`]. Replicas that are not listed need no action.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct InventoryResponse {
    /// Complete or incoming replicas to delete, because this exact material was deleted or the replica is surplus.
    pub drop: Vec<MaterialId>,
    /// Replicas whose material is missing from the cluster state. They are kept and can be recovered.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unknown: Vec<MaterialId>,
    /// Replicas whose id belongs to a material with another hash. They are kept under a new id.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub misnamed: Vec<MaterialId>,
    /// Replicas whose description has changed. The node should fetch it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outdated_descriptions: Vec<MaterialId>,
}

//! Administrative operations and their results: `POST /v1/nodes/{id}/{cordon|uncordon|drain|remove}` and `POST
//! /v1/cluster/rebalance`.

use crate::{
    MaterialId, NodeId, Timestamp,
    node::{Lifecycle, Scheduling},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// An idempotent operation on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Operation {
    /// Stops giving it new work.
    Cordon,
    /// Gives it work again and cancels any drain.
    Uncordon,
    /// Moves its replicas to other nodes.
    Drain,
    /// Removes it from the cluster permanently.
    Remove,
}

impl Operation {
    /// Returns the name used in the URL path.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Cordon => "cordon",
            Self::Uncordon => "uncordon",
            Self::Drain => "drain",
            Self::Remove => "remove",
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// Query parameters of an operation.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "How")]
pub struct OperationOptions {
    /// Reports the effect without changing anything.
    pub dry_run: bool,
    /// Removes a node even if data is lost, or starts a maintenance that is not safe.
    pub force: bool,
}

/// How long a node is in maintenance: `POST /v1/nodes/{id}/maintenance`. `DELETE` ends it earlier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BeginMaintenance {
    /// Duration in seconds.
    #[schemars(range(min = 1, max = 2_592_000))]
    pub for_s: u64,
}

/// Result of starting or ending a node's maintenance.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Maintained")]
pub struct MaintenanceResult {
    /// The node.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// Whether this was a dry run that changed nothing.
    pub dry_run: bool,
    /// When the maintenance expires. Absent if it has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
    /// Materials that cannot be read without the node's machine. Those that only the node has are cloned while it runs.
    pub only_here: Amount,
    /// Uploads in progress on the node.
    pub uploads: u64,
    /// Why the node's machine must not stop now. Only a dry run or a forced maintenance can have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub danger: Option<String>,
    /// Whether that follows from how the cluster is set up, so that waiting does not help.
    #[serde(default)]
    pub is_danger_lasting: bool,
}

/// A number of replicas and their size.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Amount {
    /// Number of replicas.
    pub copies: u64,
    /// Total size in bytes.
    pub bytes: u64,
}

impl Amount {
    /// Counts one more replica.
    pub fn add(&mut self, bytes: u64) {
        self.copies = self.copies.saturating_add(1);
        self.bytes = self.bytes.saturating_add(bytes);
    }
}

/// Result of an operation on a node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Operated")]
pub struct NodeOperationResult {
    /// The node.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// The operation.
    pub operation: Operation,
    /// Whether this was a dry run that changed nothing.
    pub dry_run: bool,
    /// False if the node was already in the requested state.
    pub changes: bool,
    /// Whether the node is given work afterwards.
    pub scheduling: Scheduling,
    /// Whether it belongs to the cluster afterwards.
    pub lifecycle: Lifecycle,
    /// Impact on the node's data, for a drain or removal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub departure: Option<RemovalImpact>,
    /// Why the operation would be rejected. Only set in a dry run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
    /// Losses that materials will no longer survive, and nodes that a drain will wait for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// The data that draining or removing a node would move or lose.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Departure")]
pub struct RemovalImpact {
    /// Verified replicas on the node.
    pub held: Amount,
    /// Replicas that must be cloned and have a target.
    pub to_copy: Amount,
    /// Replicas that no other node has, not counting nodes that are down. They are lost if the node is removed.
    pub only_here: Amount,
    /// The first 100 materials counted in `only_here`.
    pub only_here_materials: Vec<MaterialId>,
    /// Uploads in progress. They are aborted if the node is removed.
    pub uploads: u64,
    /// The first 100 materials counted in `uploads`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub upload_materials: Vec<MaterialId>,
    /// Bytes available on the other active nodes.
    pub room: u64,
    /// Replicas that must be cloned but cannot be placed, by reason.
    pub unplaced: Vec<Unplaced>,
    /// Estimated seconds at the current cloning rate. Absent while nothing is being cloned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds: Option<f64>,
}

impl RemovalImpact {
    /// Whether removing the node would lose data.
    pub fn loses(&self) -> bool {
        self.only_here.copies > 0 || self.uploads > 0
    }
}

/// Replicas that cannot be placed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Unplaced {
    /// The reason.
    pub why: UnplacedReason,
    /// Their number and size.
    pub amount: Amount,
}

/// Why a replica cannot be placed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "NoPlace")]
pub enum UnplacedReason {
    /// Every other active node already has a replica, so the population exceeds the remaining nodes.
    NoNode,
    /// No node without a replica has enough free space.
    NoRoom,
    /// No reachable node has a replica to clone.
    NoSource,
}

impl fmt::Display for UnplacedReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoNode => "every other active node already has a replica",
            Self::NoRoom => "no other node has enough free space",
            Self::NoSource => "no reachable node has a replica to clone",
        })
    }
}

/// Result of a rebalance request.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Rebalanced")]
pub struct RebalanceResult {
    /// Whether this was a dry run that changed nothing.
    pub dry_run: bool,
    /// Whether a rebalance is now in progress.
    pub goes_on: bool,
    /// Replicas to move.
    pub to_move: Amount,
    /// Whether every node ends up within `tolerance` of the mean usage. False if replicas are too large or have no
    /// other target.
    pub evens_out: bool,
    /// How far from the mean a node may be, as a fraction of its disk.
    pub tolerance: f64,
    /// The participating nodes: those that are up and active.
    pub nodes: Vec<NodeLevel>,
    /// Nodes that are expected back soon or are still reporting their inventory. The rebalance waits for them.
    pub waits_for: Vec<NodeId>,
    /// Estimated seconds at the current cloning rate. Absent while nothing is being cloned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds: Option<f64>,
}

/// How full a node is.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct NodeLevel {
    /// The node.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// Disk usage once the transfers in progress have finished, 0 to 1.
    pub used: f64,
    /// Disk usage after the rebalance, 0 to 1.
    pub used_then: f64,
}

/// Deprecated name of [`UnplacedReason`]. A re-export, because variants cannot be imported through a type alias.
#[doc(hidden)]
pub use UnplacedReason as NoPlace;

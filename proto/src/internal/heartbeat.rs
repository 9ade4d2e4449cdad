//! The heartbeat request and response.

use super::{
    Order,
    node_credentials::{NodeNews, ServerUrls},
};
use crate::{CoordinatorId, Generation, MaterialId, RunId, Timestamp, node::NodeReport, run::Progress};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, ops::Not};

/// A node's periodic status report.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Heartbeat {
    /// See [`super::Register::instance`].
    pub instance: String,
    /// See [`NodeIdentity::start`](super::NodeIdentity::start).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<String>,
    /// Resource usage and counters.
    pub report: NodeReport,
    /// Durable progress of uploads and clones.
    #[serde(default)]
    pub incoming: Vec<Incoming>,
    /// Complete replicas with unrepaired damage, sorted by material id. At most [`crate::limits::DAMAGED_MAX`].
    #[serde(default)]
    pub damaged: Vec<(MaterialId, Generation)>,
    /// Runs in progress.
    #[serde(default)]
    pub runs: Vec<RunBeat>,
    /// Read activity.
    #[serde(default, skip_serializing_if = "ReadsReport::is_none")]
    pub uses: ReadsReport,
    /// Version of the node's set of revoked tokens, or 0 if it has none.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub revoked_version: u64,
    /// The last [`HeartbeatResponse::applied`] that the node received; 0 if none.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub applied: u64,
    /// The last mark that the node has received, also before a restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_change: Option<ChangeMark>,
    /// Whether it has descriptions that it has yet to compare with the cluster state.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub compares_descriptions: bool,
    /// What the leader keeps until the next heartbeat.
    #[serde(flatten)]
    pub news: NodeNews,
}

fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// Read activity on a node, which keeps materials in use from expiring.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadsReport {
    /// Reads that the coordinators have not acknowledged yet. At most [`crate::limits::USES_MAX`].
    #[serde(default)]
    pub read: Vec<Read>,
    /// Materials that are being downloaded. At most [`crate::limits::USES_MAX`].
    #[serde(default)]
    pub open: Vec<MaterialId>,
    /// Whether `read` is truncated.
    #[serde(default)]
    pub more_read: bool,
    /// Whether `open` is truncated.
    #[serde(default)]
    pub more_open: bool,
    /// Milliseconds for which the node has a complete record of reads. Survives clean restarts, but not crashes.
    #[serde(default)]
    pub known_for_ms: u64,
}

/// A material was read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Read {
    /// The material.
    pub material: MaterialId,
    /// Minimum age of the read, in milliseconds on the node's clock.
    pub ago_ms: u64,
}

impl ReadsReport {
    /// Whether there is nothing to report.
    pub fn is_none(&self) -> bool {
        *self == Self::default()
    }
}

/// Progress of an upload or clone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incoming {
    /// The material.
    pub material: MaterialId,
    /// The assignment's generation.
    pub generation: Generation,
    /// Bytes written.
    pub offset: u64,
    /// Status of the upload check, if the file is complete and waiting for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<String>,
}

/// Status of a run in progress.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RunBeat {
    /// The run.
    pub run: RunId,
    /// Its attempt.
    pub attempt: Generation,
    /// Current progress.
    pub progress: Progress,
    /// Bytes of inputs that had to be transferred to this node.
    pub bytes_moved: u64,
    /// Whether it is paused.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub held: bool,
}

/// The response to [`Heartbeat`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct HeartbeatResponse {
    /// All coordinators' base URLs, the leader first.
    pub coordinators: Vec<String>,
    /// Public URLs of the coordinators that have one, keyed by internal URL.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub public: BTreeMap<String, String>,
    /// The current leader.
    pub leader: CoordinatorId,
    /// The time according to the majority of servers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Timestamp>,
    /// Whether the leader wants the node's inventory (again).
    #[serde(default)]
    pub inventory_wanted: bool,
    /// Reported reads that are not yet in the cluster state and must be reported again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reads_due: Vec<MaterialId>,
    /// Unfulfilled orders. At most [`crate::limits::ORDERS_MAX`].
    pub orders: Vec<Order>,
    /// The revoked tokens, if the node has a different version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revoked: Option<RevokedTokens>,
    /// Number of log entries that the leader has applied. A decrease means that the cluster state was restored or
    /// recreated, and the node then sends its inventory again.
    #[serde(default)]
    pub applied: u64,
    /// Replicas whose description has changed. The node should fetch it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outdated_descriptions: Vec<MaterialId>,
    /// The newest entry of the audit log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_change: Option<ChangeMark>,
    /// Whether the cluster was restored and has not been reviewed.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub awaits_review: bool,
    /// The operator's limits.
    #[serde(default)]
    pub bandwidth: crate::cluster::Bandwidth,
    /// Changes with the cluster's keys, upon which nodes renew their credentials. `None` if the cluster issues none.
    #[serde(default)]
    pub keys_digest: Option<String>,
    /// Whether the cluster refuses changes, so that a node must not acknowledge DICOM instances.
    #[serde(default)]
    pub is_standby: bool,
    /// If the node has asked for them.
    #[serde(default)]
    pub urls: Option<ServerUrls>,
}

/// Revoked tokens that have not expired yet.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokedTokens {
    /// Version of the set.
    pub version: u64,
    /// Hexadecimal BLAKE3 hashes of tokens, or session ids. At most [`crate::limits::REVOKED_MAX`].
    pub tokens: Vec<String>,
}

/// The number and time of an entry of the audit log. A cluster state that lacks it has gone back in time.
pub type ChangeMark = (u64, Timestamp);

//! Storage nodes. A node has three independent states: whether it is reachable ([`Availability`]), whether it gets new
//! work ([`Scheduling`]), and whether it is a member ([`Lifecycle`]).

use crate::{
    NodeId, Timestamp,
    disk::{Disk, LostDisk},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Label that identifies a node's machine. Set automatically unless the operator sets it.
pub const MACHINE_LABEL: &str = "machine";

/// Label of a node that checks uploads. Only its `[checks]` sets it.
pub const UPLOAD_CHECK_LABEL: &str = "upload_check";

/// Label that identifies the file system of a node's data folder. Set automatically unless the operator sets it. Nodes
/// with the same value share their room.
pub const FILE_SYSTEM_LABEL: &str = "file_system";

/// Whether a node is reachable. Known only to the leader, never stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Availability {
    /// Its heartbeats arrive, and it can be called.
    Up,
    /// No recent heartbeat, or most coordinators cannot call it. Nothing new is placed on it, but nothing is moved yet.
    Unreachable,
    /// Unreachable for longer than `down_after`. Its replicas no longer count.
    Down,
}

/// Whether a node gets new work. Set by the operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Scheduling {
    /// It gets new work.
    #[default]
    Active,
    /// It gets no new work and keeps its replicas.
    Cordoned,
    /// Its replicas are being moved to other nodes.
    Draining,
}

/// Whether a node belongs to the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Lifecycle {
    /// It is a member.
    #[default]
    Member,
    /// It was removed permanently. Its id is never reused.
    Removed,
}

/// Status that a node sends with every heartbeat. Kept only in the leader's memory.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct NodeReport {
    /// Size of the file system that holds the data folder, in bytes.
    pub disk_total: u64,
    /// Bytes available to unprivileged users.
    pub disk_free: u64,
    /// Bytes held in reserve for deletions and repairs.
    pub disk_reserve: u64,
    /// Bytes reserved for uploads and clones in progress and not yet written.
    pub disk_promised: u64,
    /// Whether another process has filled the disk. The node rejects uploads and clones until its reserve is restored.
    #[serde(default)]
    pub disk_full: bool,
    /// Each of its disks. The figures above add up those that take new data. A node of version 0.9.0 lists none.
    #[serde(default)]
    pub disks: Vec<Disk>,
    /// Bytes of materials on this node.
    pub stored: u64,
    /// Number of materials on this node.
    pub materials: u64,
    /// Number of damaged replicas that are not yet repaired.
    #[serde(default)]
    pub damaged: u64,
    /// Number of replicas of materials that the cluster does not know. See `/v1/recovery`.
    #[serde(default)]
    pub unknown_copies: u64,
    /// Number of 16 KiB groups repaired since the node started.
    #[serde(default)]
    pub mended: u64,
    /// Progress of the current or last scrub, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scrub: Option<ScrubReport>,
    /// CPU in use on the whole machine, 0 to 1.
    pub cpu: f64,
    /// Memory of the machine, in bytes.
    pub memory_total: u64,
    /// Available memory, in bytes.
    pub memory_free: u64,
    /// Load average over one minute.
    pub load: f64,
    /// Requests in progress.
    pub requests_active: u32,
    /// The node's protocol version.
    pub protocol: u32,
    /// Maximum concurrent runs, or 0 if runs are disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runs_max: Option<u32>,
    /// Its resources for programs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub programs: Option<Box<crate::capacity::RunCapacity>>,
    /// Tiles served since start.
    pub tiles_served: u64,
    /// Seconds since the node was started.
    pub uptime_s: u64,
}

/// Progress of a scrub, which reads all data on a node to detect disk corruption.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ScrubReport {
    /// When the current or last pass started.
    pub started_at: Timestamp,
    /// When it finished. Absent while it is running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Timestamp>,
    /// Bytes read in this pass.
    pub read: u64,
    /// Bytes remaining.
    pub left: u64,
    /// Groups of 16 KiB that it found damaged.
    pub damaged: u64,
}

impl NodeReport {
    /// Returns the bytes available for new replicas.
    pub fn available_bytes(&self) -> u64 {
        if self.disk_full {
            return 0;
        }
        self.disk_free.saturating_sub(self.disk_reserve).saturating_sub(self.disk_promised)
    }
}

/// A storage node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Node {
    /// Its identifier.
    pub id: NodeId,
    /// The configured name, or else the host name.
    pub name: String,
    /// Base URL under which clients reach it.
    pub url: String,
    /// Its failure domain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Arbitrary labels.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    /// Its Microtome version.
    pub version: String,
    /// Whether it is reachable.
    pub availability: Availability,
    /// Whether it is given work.
    pub scheduling: Scheduling,
    /// Whether it belongs to the cluster.
    pub lifecycle: Lifecycle,
    /// When it joined.
    pub registered_at: Timestamp,
    /// Time of its last heartbeat. Absent if the current leader has received none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seen_at: Option<Timestamp>,
    /// Its latest report.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<NodeReport>,
    /// Number of verified replicas recorded for it.
    pub replicas: u64,
    /// Progress of the drain, if it is draining.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain: Option<Drain>,
    /// When its replicas will be cloned to other nodes, if it is down and within its grace period. Materials with only
    /// one replica left are cloned earlier.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repair_starts_at: Option<Timestamp>,
    /// When its maintenance ends, if it is in maintenance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maintenance_until: Option<Timestamp>,
    /// Milliseconds that its clock is ahead of the leader's (negative if behind), if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_offset_ms: Option<i64>,
    /// Copies on their way to it, at most 16.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub incoming: Vec<IncomingCopy>,
    /// Its disks that have failed or were replaced without a drain, and have not come back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost_disks: Vec<LostDisk>,
}

/// A copy of a file that a node is receiving from other nodes.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct IncomingCopy {
    /// The file's size in bytes.
    pub size: u64,
    /// Bytes that have arrived.
    pub received: u64,
    /// Recent rate, in bytes per second.
    pub bytes_per_s: f64,
}

/// Progress of a drain. It is complete when `copies`, `uploads` and `runs` are 0.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Drain {
    /// Verified replicas left on the node, including those of unknown files.
    pub copies: u64,
    /// Uploads in progress. Each is moved once it is complete.
    pub uploads: u64,
    /// Runs in progress. They are allowed to finish.
    pub runs: u64,
    /// Bytes still to transfer.
    pub bytes_left: u64,
    /// Recent rate, in bytes per second.
    pub bytes_per_s: f64,
    /// Estimated seconds remaining. Absent while nothing is being transferred.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds_left: Option<f64>,
}

impl Drain {
    /// Whether the drain is complete.
    pub fn is_done(&self) -> bool {
        self.copies == 0 && self.uploads == 0 && self.runs == 0
    }
}

/// A node that could receive an upload. `GET /v1/nodes/candidates?size=N` lists the best first.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Candidate {
    /// The node.
    pub node: NodeId,
    /// Its base URL.
    pub url: String,
    /// Bytes available for new replicas.
    pub room: u64,
    /// Placement score. Higher is better.
    pub score: f64,
    /// Its name.
    #[serde(default)]
    pub name: String,
    /// Its zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Its labels.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    /// CPU in use on its machine, 0 to 1.
    #[serde(default)]
    pub cpu: f64,
    /// Incoming uploads and clones.
    #[serde(default)]
    pub arriving: u32,
}

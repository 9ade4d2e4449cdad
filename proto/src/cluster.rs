//! The cluster as a whole: `GET /v1/cluster`.

use crate::{ClusterId, CoordinatorId, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One coordinator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Coordinator {
    /// Its number.
    pub id: CoordinatorId,
    /// Its base URL.
    pub url: String,
    /// Whether it is the leader.
    pub leader: bool,
    /// Whether it has responded to the leader recently. Always true for the leader.
    pub live: bool,
    /// Number of log entries that it is behind the leader, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<u64>,
    /// Milliseconds that its clock is ahead of the leader's (negative if behind), if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_offset_ms: Option<i64>,
}

/// `POST /v1/coordinators`: adds a coordinator that is running with an empty data folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AddCoordinator {
    /// Its number, which must never have been used.
    #[schemars(range(min = 1))]
    pub id: CoordinatorId,
    /// Its base URL: `http://HOST:PORT`, without a trailing slash.
    #[schemars(length(max = 300), regex(pattern = "^http://[0-9A-Za-z.-]+(:[0-9]{1,5})?$"))]
    pub url: String,
}

/// Progress of restoring missing replicas.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Healing {
    /// Materials with fewer live, verified replicas than their population.
    pub materials: u64,
    /// Clones in progress.
    pub copies: u64,
    /// Bytes still to copy.
    pub bytes_left: u64,
    /// Recent rate, in bytes per second.
    pub bytes_per_s: f64,
    /// Estimated seconds remaining. Absent while nothing is being transferred.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds_left: Option<f64>,
    /// Materials that are down to one verified replica and should have more.
    #[serde(default)]
    pub single_copy: u64,
    /// Materials that have no replica on a running node, and are in no source or archive.
    #[serde(default)]
    pub unreadable: u64,
    /// Materials that have all their replicas, but one on a node that is being drained. The other figures leave them out.
    #[serde(default)]
    pub to_drain: u64,
    /// Materials whose repair is delayed in case a node that is down returns.
    #[serde(default)]
    pub waiting: u64,
    /// When the first delayed repair starts, unless the node has returned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repair_starts_at: Option<Timestamp>,
}

/// Progress of a rebalance, which moves replicas to even out disk usage.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Rebalance {
    /// When it was requested.
    pub since: Timestamp,
    /// Clones in progress.
    pub copies: u64,
    /// Bytes still to move.
    pub bytes_left: u64,
    /// Recent rate, in bytes per second.
    pub bytes_per_s: f64,
    /// Estimated seconds remaining. Absent while nothing is being transferred.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds_left: Option<f64>,
    /// Disk usage of the fullest node, 0 to 1.
    pub fullest: f64,
    /// Disk usage of the emptiest node, 0 to 1.
    pub emptiest: f64,
}

/// Whether tokens are checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Checks")]
pub enum AuthMode {
    /// Tokens are checked on every request. Assumed for older clusters that do not report this.
    #[default]
    On,
    /// Tokens are not checked. Any caller has full access.
    Off,
}

/// Status of the cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Cluster {
    /// Its identifier.
    pub id: ClusterId,
    /// Its name from the configuration.
    pub name: String,
    /// Version of the responding server.
    pub version: String,
    /// The protocol version in use: the highest that all coordinators support.
    pub protocol: u32,
    /// Whether tokens are checked.
    #[serde(default)]
    pub auth: AuthMode,
    /// Raft's term.
    pub term: u64,
    /// The current leader.
    pub leader: CoordinatorId,
    /// All coordinators.
    pub coordinators: Vec<Coordinator>,
    /// Number of member nodes.
    pub nodes: u64,
    /// Number of nodes that are up.
    pub nodes_up: u64,
    /// Number of materials.
    pub materials: u64,
    /// Bytes of materials, each counted once.
    pub bytes: u64,
    /// Progress of restoring missing replicas.
    pub healing: Healing,
    /// Progress of the rebalance, if one is running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rebalance: Option<Rebalance>,
    /// Why expiry is paused, which happens when the servers' clocks disagree. Absent otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expiry_paused: Option<String>,
}

/// Deprecated name of [`AuthMode`]. A re-export, because variants cannot be imported through a type alias.
#[doc(hidden)]
pub use AuthMode as Checks;

/// Limits on background transfers, in bytes per second. An absent one means no limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Bandwidth {
    /// For what each node receives in clones: repair, drains, rebalancing and restores from archives.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = Bandwidth::MIN))]
    pub clones: Option<u64>,
    /// For what each node writes to archives and reads to verify them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = Bandwidth::MIN))]
    pub archives: Option<u64>,
    /// For each `replicate` that reads from this cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = Bandwidth::MIN))]
    pub replicate: Option<u64>,
}

impl Bandwidth {
    /// The lowest limit. A lower one probably lacks its unit, and would let connections time out.
    pub const MIN: u64 = 100_000;

    /// Returns the limits with their names.
    pub fn by_name(self) -> [(&'static str, Option<u64>); 3] {
        [("clones", self.clones), ("archives", self.archives), ("replicate", self.replicate)]
    }
}

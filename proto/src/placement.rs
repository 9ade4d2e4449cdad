//! Where replicas lie: the losses that materials survive, work that waits, and changes of the population.

use crate::{MaterialId, NodeId, Timestamp, deletion::Trash, node_operation::Amount};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// `GET /v1/cluster/placement`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct PlacementStatus {
    /// The losses that the cluster and all its materials survive now, in words.
    pub summary: String,
    /// The same in figures, from the largest loss to the smallest.
    pub losses: Vec<LossImpact>,
    /// Materials that no running node can read.
    #[serde(default)]
    pub unreadable: u64,
    /// Whether the other nodes have room for the replicas of a lost one, in words.
    #[serde(default)]
    pub repair_room: String,
    /// Materials whose replicas are in fewer zones or on fewer machines than the nodes allow.
    pub misplaced: u64,
    /// Materials whose population is lower than that of new ones.
    pub below_default_population: u64,
    /// False while the leader has not looked at all materials. The counts are too low until then.
    pub is_complete: bool,
    /// Bytes that the nodes that take new data have room for. The trash counts as room.
    pub room: u64,
    /// Bytes that the replicas of the trash's files take, without those under a hold.
    #[serde(default)]
    pub trash_bytes: u64,
    /// How far back the trash reaches for what people have deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trash: Option<Trash>,
    /// If files of any kind gave way within the trash's period, when the newest had expired or was removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removed_back_to: Option<Timestamp>,
    /// Size of all disks in bytes. A disk that nodes share counts once.
    pub disk_total: u64,
    /// Unfinished repairs, drains and moves.
    pub waits: Vec<PlacementWait>,
    /// Facts worth knowing that are no faults.
    pub hints: Vec<String>,
}

/// Something that can fail as a whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum FailureDomain {
    /// A zone.
    Zone,
    /// A machine.
    Machine,
    /// A node.
    Node,
}

impl FailureDomain {
    /// From the largest to the smallest.
    pub const ALL: [Self; 3] = [Self::Zone, Self::Machine, Self::Node];

    /// Returns its name in the API.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Zone => "zone",
            Self::Machine => "machine",
            Self::Node => "node",
        }
    }
}

/// The effect of losing one zone, machine or node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LossImpact {
    /// The kind of loss.
    pub of: FailureDomain,
    /// Whether the cluster is known to go on with all its materials, whichever one is lost.
    pub is_survived: bool,
    /// Materials that have no replica in a second one. Machines in maintenance do not count.
    pub at_risk: u64,
    /// Those whose loss leaves the coordinators without a majority, such as `zone cellar`.
    #[serde(default)]
    pub stops_cluster: Vec<String>,
    /// Bytes of the repair that would find no room, after the worst of these losses. It is an estimate.
    #[serde(default)]
    pub repair_lacks: u64,
}

/// Why replicas are cloned.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", content = "node", rename_all = "snake_case")]
pub enum PlacementWork {
    /// A material has fewer replicas than its population.
    Repair,
    /// This node is being emptied.
    Drain(NodeId),
    /// A material's replicas could be further apart.
    Spread,
}

/// Work that waits for the same thing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PlacementWait {
    /// The work.
    pub work: PlacementWork,
    /// Number of materials or runs.
    pub count: u64,
    /// How the wait ends.
    pub ends: WaitEnd,
    /// The work, the cause and the remedy, in words.
    pub text: String,
}

/// How a wait ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum WaitEnd {
    /// When the clones in progress are complete.
    Soon,
    /// By itself, but possibly after hours: with a maintenance, for example.
    Later,
    /// Only if an administrator acts.
    ByAdministrator,
}

/// `GET /v1/cluster/placement/{id}`: why a material lies where it does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PlacementExplanation {
    /// Its replicas, and what happens to them next.
    pub summary: String,
    /// All member nodes, those with a replica first.
    pub nodes: Vec<NodeVerdict>,
}

/// Why a node has a replica of a material, or has none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NodeVerdict {
    /// The node.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// Its zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Its label `machine`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine: Option<String>,
    /// Bytes that it has room for.
    pub room: u64,
    /// Whether it has a replica in any state.
    pub has_replica: bool,
    /// The reason, in words.
    pub reason: String,
}

/// `POST /v1/cluster/population`. Exactly one of `materials`, `space` and `all` selects the materials.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SetPopulation {
    /// The new number of replicas.
    #[schemars(range(min = 1, max = 16))]
    pub population: u32,
    /// These materials.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 1000))]
    pub materials: Vec<MaterialId>,
    /// All materials of this space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// All materials.
    #[serde(default)]
    pub all: bool,
    /// Also changes materials that have a higher population, unless they are on hold.
    #[serde(default)]
    pub lower: bool,
    /// The previous response, if that had a `next`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub so_far: Option<PopulationChange>,
}

/// The totals of a change of the population, including its earlier requests.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PopulationChange {
    /// Materials that were selected.
    pub selected: u64,
    /// Materials whose population rises.
    pub raised: u64,
    /// Materials whose population falls.
    pub lowered: u64,
    /// Materials that keep a higher population.
    pub kept_higher: u64,
    /// New replicas.
    pub added: Amount,
    /// Those of the new replicas for which there is no node or no room.
    pub unplaced: Amount,
    /// Replicas that are deleted.
    pub deleted: Amount,
    /// Bytes of the new replicas, by the node that would get them now.
    pub bytes_by_node: BTreeMap<NodeId, u64>,
    /// Bytes that the nodes that take new data have room for.
    pub room: u64,
    /// Where the next request continues. Absent at the end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<u64>,
}

/// Rates a disk for a replica; greater is better. `room` is the fraction that is left with the replica on it, and `load` the number
/// of transfers. Coordinators choose among equally safe nodes by it, and a node among its disks.
pub fn room_less_load(room: f64, load: f64) -> f64 {
    /// The most room that load can outweigh. Without it, a burst would go to a single disk.
    const LOAD_WEIGHT_MAX: f64 = 0.1;
    /// The load that has half of that weight.
    const HALF_LOAD: f64 = 4.0;
    room - LOAD_WEIGHT_MAX * load / (load + HALF_LOAD)
}

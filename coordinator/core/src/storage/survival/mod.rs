//! Answers "what may fail now?". `status`, the page, the metrics and a maintenance all ask [`ClusterSnapshot::survival`].
//!
//! It goes through the loss of each zone, machine and node, and finds the files that could no longer be read, whether the
//! coordinators would keep their majority, and whether the repair would fit. A machine with a node in maintenance counts
//! as stopped, also while it still runs. The files come from the planner's totals, so the cost depends only on the
//! number of servers.

mod repair_room;
pub mod stopping;
pub mod votes;
pub(crate) mod wording;

use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::materials::replicas::ReplicasByNode,
        state::reader::TableReader as _,
    },
    storage::{
        nodes::{snapshot::ClusterSnapshot, status::NodeStatuses},
        placement::room::{NodeRoom, Room},
        replicas::{
            exposure::{Absences, Exposure},
            totals::{Amounts, PlacementTotals},
        },
    },
};
use microtome_proto::{
    NodeId,
    node_operation::Amount,
    placement::{FailureDomain, LossImpact},
};
use repair_room::RepairRoom;
use std::collections::{BTreeMap, BTreeSet};
use votes::{Attendance, Majority, Votes};

/// What each loss would do to the cluster as it is now.
#[derive(Debug, Clone)]
pub struct Survival {
    /// Files that cannot be read already.
    pub(crate) unreadable: u64,
    /// From the largest kind of loss to the smallest. Zones are left out if no node has one.
    kinds: Vec<LossesOfKind>,
    doubts: Vec<Doubt>,
    /// The number of coordinators that vote.
    voters: usize,
    /// Whether any one of the running coordinators may fail.
    has_spare_vote: bool,
    /// The voters that do not run, or whose machine is in maintenance.
    missing_voters: Vec<String>,
    /// The voters whose zone no node tells, although the cluster has zones.
    voters_without_zone: Vec<String>,
    /// The number of nodes that take new data.
    receivers: usize,
}

#[derive(Debug, Clone)]
struct LossesOfKind {
    of: FailureDomain,
    losses: Vec<Loss>,
    /// Files that cannot be read after one of these losses, or already.
    at_risk: u64,
    /// How many zones, machines or nodes have a node that counts as running.
    running: usize,
}

/// The loss of one zone, machine or node.
#[derive(Debug, Clone, Default)]
struct Loss {
    /// Such as `zone cellar`.
    name: String,
    /// Empty for a machine that has only a coordinator.
    nodes: Vec<NodeId>,
    /// The files that could no longer be read.
    files: Amount,
    /// Those of them that are not meant to have a second copy.
    files_kept_once: u64,
    majority: Majority,
    /// Bytes of the repair that the other nodes have no room for.
    repair_lacks: u64,
}

/// A reason why more files may be at risk than the totals say.
#[derive(Debug, Clone)]
struct Doubt {
    /// The node whose replicas are in doubt, if it is about one.
    node: Option<NodeId>,
    /// Continues "not known".
    text: String,
}

impl ClusterSnapshot<'_> {
    /// Finds what the loss of each zone, machine and node would do now.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn survival(&self, totals: &PlacementTotals, attendance: &Attendance) -> Result<Survival, StateError> {
        let statuses = self.statuses()?;
        let room = Room::load_with_trash(self.view, &statuses)?;
        let absences = Absences::of(&statuses);
        let mut doubts = self.doubts_about_nodes(&statuses, &absences, attendance);
        if !totals.is_complete || totals.absences != absences {
            doubts.push(Doubt { node: None, text: "until all materials are checked".to_owned() });
        }
        let exposures = self.with_sources(&totals.exposures, attendance, &statuses, &room, &absences, &mut doubts)?;
        let votes = Votes::of(attendance, &room, &absences);
        let repair_room = RepairRoom::load(self.view, &room, totals.bytes)?;
        let has_zones = room.nodes().iter().any(|node| node.status.record.zone.is_some());
        let mut kinds = Vec::new();
        for of in FailureDomain::ALL {
            if has_zones || of != FailureDomain::Zone {
                let mut kind = losses_of_files(of, &room, &exposures, &absences);
                for loss in &mut kind.losses {
                    loss.majority = votes.without(of, &loss.nodes);
                    loss.repair_lacks = repair_room.lacking_without(&loss.nodes);
                }
                if of == FailureDomain::Machine {
                    for (name, majority) in votes.without_machines_that_have_no_node() {
                        kind.losses.push(Loss { name, majority, ..Loss::default() });
                    }
                }
                kinds.push(kind);
            }
        }
        Ok(Survival {
            unreadable: exposures.get(&Exposure::Unreadable).copies,
            kinds,
            doubts,
            voters: votes.count(),
            has_spare_vote: votes.has_spare(),
            missing_voters: votes.missing(),
            voters_without_zone: if has_zones { votes.without_zone() } else { Vec::new() },
            receivers: room.accepting_work().count(),
        })
    }

    /// Finds the nodes whose replicas count for the planner, although nobody knows that they can be read.
    fn doubts_about_nodes(
        &self,
        statuses: &NodeStatuses<'_>,
        absences: &Absences,
        attendance: &Attendance,
    ) -> Vec<Doubt> {
        let mut doubts = Vec::new();
        for (id, status) in statuses.iter() {
            let is_silent = !status.is_up() || attendance.silent_nodes.contains(id);
            if !status.is_member() || !absences.relies_on(id) || (!is_silent && status.has_reported_inventory()) {
                continue;
            }
            if self.view.scan_keys::<ReplicasByNode>(&key_encoding::node(id), None).next().is_some() {
                let state = if is_silent { "is unreachable" } else { "lists its files" };
                let text = format!("while {} {state}", statuses.name_and_id(id));
                doubts.push(Doubt { node: Some(id.clone()), text });
            }
        }
        doubts
    }

    /// Adds the files that only a source has, which depend on the nodes that read it.
    fn with_sources(
        &self,
        of_replicas: &Amounts<Exposure>,
        attendance: &Attendance,
        statuses: &NodeStatuses<'_>,
        room: &Room<'_>,
        absences: &Absences,
        doubts: &mut Vec<Doubt>,
    ) -> Result<Amounts<Exposure>, StateError> {
        let mut exposures = of_replicas.clone();
        for (space, mut readers, only_there) in self.files_only_in_sources(statuses)? {
            let mut files = exposures.remove(&Exposure::InSource(space.clone()));
            files.copies += only_there;
            if files.copies == 0 {
                continue;
            }
            readers.retain(|node| !attendance.silent_nodes.contains(node));
            // A new leader has yet to hear who reads it.
            if readers.is_empty() && self.observations.leader_for_ms(self.now_ms) < self.timing.unreachable_after_ms {
                doubts.push(Doubt { node: None, text: format!("until a node reaches the source of '{space}'") });
            } else if let Some(exposure) = Exposure::of_holders(&readers, false, room, absences) {
                exposures.add(exposure, files);
            }
        }
        Ok(exposures)
    }
}

/// Lists the zones, machines or nodes, each with the files that depend on it.
fn losses_of_files(
    of: FailureDomain,
    room: &Room<'_>,
    exposures: &Amounts<Exposure>,
    absences: &Absences,
) -> LossesOfKind {
    let mut losses = BTreeMap::<usize, Loss>::new();
    let mut number_of = BTreeMap::new();
    let mut running = BTreeSet::new();
    for (index, node) in room.nodes().iter().enumerate() {
        let number = match of {
            FailureDomain::Zone => node.site.zone,
            FailureDomain::Machine => node.site.machine,
            FailureDomain::Node => index,
        };
        number_of.insert(node.id, number);
        let loss = losses.entry(number).or_insert_with(|| Loss { name: name_of(of, node), ..Loss::default() });
        loss.nodes.push(node.id.clone());
        if absences.relies_on(node.id) {
            running.insert(number);
        }
    }
    let mut at_risk = exposures.get(&Exposure::Unreadable).copies;
    for (exposure, files) in exposures.iter() {
        let numbers: BTreeSet<_> = exposure.depends_on(of).iter().filter_map(|node| number_of.get(node)).collect();
        if !numbers.is_empty() {
            at_risk += files.copies;
        }
        for number in numbers {
            let Some(loss) = losses.get_mut(number) else { continue };
            loss.files.copies += files.copies;
            loss.files.bytes += files.bytes;
            if matches!(exposure, Exposure::Confined { is_kept_once: true, .. }) {
                loss.files_kept_once += files.copies;
            }
        }
    }
    LossesOfKind { of, losses: losses.into_values().collect(), at_risk, running: running.len() }
}

/// A machine's label is usually a random id, so it is named after a node.
fn name_of(of: FailureDomain, node: &NodeRoom<'_>) -> String {
    let record = &node.status.record;
    match (of, &record.zone) {
        (FailureDomain::Zone, Some(zone)) => format!("zone {}", zone.trim()),
        (FailureDomain::Zone, None) => format!("the zone of {}", record.name),
        (FailureDomain::Machine, _) => format!("the machine of {}", record.name),
        (FailureDomain::Node, _) => format!("node {}", record.name),
    }
}

impl Survival {
    /// Returns the answer in figures, from the largest kind of loss to the smallest.
    pub(crate) fn impacts(&self) -> Vec<LossImpact> {
        let impact = |kind: &LossesOfKind| LossImpact {
            of: kind.of,
            is_survived: self.survives(kind),
            at_risk: kind.at_risk,
            stops_cluster: kind.fatal().map(|loss| loss.name.clone()).collect(),
            repair_lacks: kind.losses.iter().map(|loss| loss.repair_lacks).max().unwrap_or(0),
        };
        self.kinds.iter().map(impact).collect()
    }

    fn survives(&self, kind: &LossesOfKind) -> bool {
        self.keeps_files(kind) && kind.fatal().next().is_none()
    }

    fn keeps_files(&self, kind: &LossesOfKind) -> bool {
        self.doubts.is_empty() && kind.at_risk == 0 && kind.running > 1
    }
}

impl LossesOfKind {
    /// The losses that stop the cluster.
    fn fatal(&self) -> impl Iterator<Item = &Loss> {
        self.losses.iter().filter(|loss| loss.majority != Majority::Kept)
    }

    /// The number of zones, machines or nodes that store files.
    fn with_nodes(&self) -> usize {
        self.losses.iter().filter(|loss| !loss.nodes.is_empty()).count()
    }
}

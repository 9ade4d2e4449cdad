//! Classifies a material's replicas by their state and the status of their nodes.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::materials::{MaterialRecord, replicas::ReplicaRecord},
    },
    storage::{
        nodes::{
            snapshot::ClusterSnapshot,
            status::{NodeStatus, NodeStatuses},
        },
        placement::{clone_target::CloneRequest, room::Room},
    },
};
use microtome_proto::{NodeId, material::ReplicaState};

/// Number of replicas restored immediately, even during a repair delay.
const IMMEDIATE_REPLICAS: usize = 2;

/// A material's replicas, grouped by how usable they are now.
pub(crate) struct ReplicaSummary<'m> {
    /// Verified, on nodes that are up.
    pub(crate) up: Vec<&'m ReplicaRecord>,
    /// Verified, on nodes that count and are not draining. These make up the population.
    pub(crate) counted: usize,
    /// Like `counted`, excluding nodes in maintenance.
    kept: usize,
    /// Verified, on nodes that are down and expected back.
    awaited: usize,
    /// Verified, on nodes in maintenance, whether up or not.
    in_maintenance: usize,
    /// Being cloned to nodes that count and are not draining.
    pub(crate) cloning: Vec<&'m ReplicaRecord>,
    /// Damaged, on nodes that are up and not draining. They are repaired if another replica is up.
    pub(crate) repairing: Vec<&'m ReplicaRecord>,
    /// Being cloned to nodes that are down, draining, or cannot call any source. These are abandoned.
    pub(crate) abandoned: Vec<&'m ReplicaRecord>,
}

impl<'m> ReplicaSummary<'m> {
    pub(crate) fn of(record: &'m MaterialRecord, statuses: &NodeStatuses<'_>) -> Self {
        let mut summary = Self {
            up: Vec::new(),
            counted: 0,
            kept: 0,
            awaited: 0,
            in_maintenance: 0,
            cloning: Vec::new(),
            repairing: Vec::new(),
            abandoned: Vec::new(),
        };
        for replica in &record.replicas {
            let is_up = statuses.is(&replica.node, |status| status.is_up());
            let is_kept = statuses.is(&replica.node, |status| status.counts() && !status.is_draining());
            match replica.state {
                ReplicaState::Verified => {
                    if is_up {
                        summary.up.push(replica);
                    }
                    let is = |test: fn(&NodeStatus<'_>) -> bool| usize::from(statuses.is(&replica.node, test));
                    summary.counted += usize::from(is_kept);
                    summary.kept += is(|status| status.keeps_replicas());
                    summary.in_maintenance += is(|status| status.is_in_maintenance());
                    summary.awaited += is(|status| status.is_in_repair_delay() && !status.is_in_maintenance());
                }
                ReplicaState::Copying if is_kept => summary.cloning.push(replica),
                ReplicaState::Copying => summary.abandoned.push(replica),
                ReplicaState::Damaged if is_kept && is_up => summary.repairing.push(replica),
                ReplicaState::Damaged | ReplicaState::Receiving | ReplicaState::Dropping => {}
            }
        }
        if !summary.cloning.is_empty() {
            let sources = nodes_of(summary.up.iter().copied());
            let is_cut_off = |clone: &mut &ReplicaRecord| statuses.is(&clone.node, |it| it.is_cut_from_all(&sources));
            summary.abandoned.extend(summary.cloning.extract_if(.., is_cut_off));
        }
        summary
    }

    /// Returns the number of replicas to create now, excluding those being cloned, repaired or waited for. Zero for an
    /// incomplete upload.
    pub(crate) fn shortage(&self, record: &MaterialRecord) -> usize {
        if record.is_deleted_for_good()
            || record.is_archived()
            || record.blake3.is_none()
            || record.spec.population == 0
        {
            return 0;
        }
        self.wanted_now(record).saturating_sub(self.kept + self.cloning.len() + self.repairing.len())
    }

    /// Returns the number of replicas needed outside the nodes being waited for. Down nodes reduce it to no less than
    /// [`IMMEDIATE_REPLICAS`], maintenance to no less than one.
    fn wanted_now(&self, record: &MaterialRecord) -> usize {
        let wanted = (record.spec.population as usize).saturating_sub(self.in_maintenance);
        wanted.saturating_sub(self.awaited).max(wanted.min(IMMEDIATE_REPLICAS)).max(1)
    }

    /// Requests the replicas that are missing now.
    pub(crate) fn clone_request(
        &self,
        record: &MaterialRecord,
        statuses: &NodeStatuses<'_>,
        room: &Room<'_>,
    ) -> CloneRequest {
        let holders = |test: fn(&NodeStatus<'_>) -> bool| nodes_of(verified_on(record, statuses, test));
        let kept = verified_on(record, statuses, |status| status.keeps_replicas());
        let staying = nodes_of(kept.chain(self.cloning.iter().chain(&self.repairing).copied()));
        let draining = holders(|status| status.counts() && status.is_draining());
        let population = record.spec.population as usize;
        CloneRequest {
            sources: holders(|status| status.is_up()),
            absent: holders(|status| status.is_in_maintenance() || status.is_in_repair_delay()),
            deleting: nodes_of(record.replicas.iter().filter(|replica| replica.state == ReplicaState::Dropping)),
            missing: self.shortage(record),
            briefly_away: holders(|status| status.is_briefly_away && !status.is_draining()).len(),
            is_in_trash: record.is_deleted(),
            draining: draining.len(),
            spread: room.spread(population, staying.iter().chain(&draining)),
            staying,
            population,
        }
    }

    /// Returns whether repair is delayed because nodes are expected back.
    pub(crate) fn is_repair_delayed(&self, record: &MaterialRecord) -> bool {
        self.awaited + self.in_maintenance > 0
            && self.counted < record.spec.population as usize
            && self.kept >= self.wanted_now(record)
    }
}

/// Iterates over the verified replicas whose nodes pass the test.
pub(crate) fn verified_on<'m>(
    record: &'m MaterialRecord,
    statuses: &NodeStatuses<'_>,
    test: fn(&NodeStatus<'_>) -> bool,
) -> impl Iterator<Item = &'m ReplicaRecord> {
    record.verified().filter(move |replica| statuses.is(&replica.node, test))
}

/// Returns the nodes in sorted order.
pub(crate) fn nodes_of<'m>(replicas: impl Iterator<Item = &'m ReplicaRecord>) -> Vec<NodeId> {
    let mut nodes: Vec<_> = replicas.map(|replica| replica.node.clone()).collect();
    nodes.sort_unstable();
    nodes
}

/// Returns whether a replica marked for deletion may be the last one: no counted node has a verified replica.
pub(crate) fn is_last_replica(snapshot: &ClusterSnapshot<'_>, record: &MaterialRecord) -> Result<bool, StateError> {
    let ClusterSnapshot { view, observations, now_ms, timing, .. } = *snapshot;
    let statuses =
        NodeStatuses::of(view, observations, now_ms, timing, record.verified().map(|replica| &replica.node))?;
    let is_needed = !record.is_deleted_for_good() && !record.is_archived() && !record.awaits_second_copy;
    Ok(is_needed && !statuses.iter().any(|(_, status)| status.counts()))
}

//! Examines one material for lost assignments, surplus replicas and missing replicas.

use super::{classification::ReplicaSummary, records::ReplicaRecord, repair_progress::RepairProgress};
use crate::core::{
    command::Command,
    materials::records::MaterialRecord,
    nodes::status::NodeStatus,
    plan_context::PlanContext,
    runs::records::{Runs, RunsOnNode},
    state::{
        key_encoding,
        reader::{StateError, TableReader as _},
    },
};
use microtome_proto::{MaterialId, NodeId, material::ReplicaState, node::Scheduling};
use std::{cmp::Reverse, collections::BTreeMap};

/// A disk is nearly full if less than 1/N of it is free.
const NEARLY_FULL_DIVISOR: u64 = 10;

/// The actions that a material needs.
#[derive(Debug, Default)]
pub(crate) struct MaterialActions {
    /// Assignments that end because their node is gone.
    pub(crate) lost: Vec<Command>,
    /// Surplus replicas.
    pub(crate) drops: Vec<Command>,
    /// Replicas that exist or are being cloned or repaired.
    population: usize,
    /// Number of missing replicas.
    missing: usize,
    /// Clones in progress that have a source.
    pub(crate) copying: usize,
    /// Whether any clone is in progress.
    is_copying: bool,
    /// Whether a surplus replica is kept for a run that reads it.
    is_used_by_run: bool,
    /// When surplus replicas may be deleted, if not now.
    stable_at_ms: Option<u64>,
    /// Contribution to the repair totals, if the material is under-replicated.
    pub(crate) progress: Option<RepairProgress>,
}

impl MaterialActions {
    /// Returns the reasons to revisit the material even if neither it nor its nodes change.
    pub(crate) fn revisit_reasons(&self) -> Vec<RevisitReason> {
        let reasons = [
            (self.is_copying, RevisitReason::Copying),
            (!self.lost.is_empty(), RevisitReason::LostAssignments),
            (!self.drops.is_empty() || self.is_used_by_run, RevisitReason::Drops),
        ];
        let missing = (0..self.missing).map(|nth| RevisitReason::Lacks(self.population + nth));
        let reasons = reasons.into_iter().filter(|(holds, _)| *holds).map(|(_, due)| due);
        reasons.chain(missing).chain(self.stable_at_ms.map(RevisitReason::At)).collect()
    }
}

pub(crate) fn examine(
    ctx: &PlanContext<'_>,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<MaterialActions, StateError> {
    let summary = ReplicaSummary::of(record, ctx.statuses);
    let is_copying = record.replicas.iter().any(is_copying);
    let progress = RepairProgress::of(ctx, id, record, &summary);
    let actions = MaterialActions { is_copying, progress, ..MaterialActions::default() };
    let mut examiner = MaterialExaminer { ctx, id, record, summary: &summary, actions };
    examiner.run()?;
    Ok(examiner.actions)
}

fn is_copying(replica: &ReplicaRecord) -> bool {
    replica.state == ReplicaState::Copying
}

struct MaterialExaminer<'a> {
    ctx: &'a PlanContext<'a>,
    id: &'a MaterialId,
    record: &'a MaterialRecord,
    summary: &'a ReplicaSummary<'a>,
    actions: MaterialActions,
}

impl MaterialExaminer<'_> {
    fn run(&mut self) -> Result<(), StateError> {
        self.end_lost_assignments();
        if self.record.is_deleted() || self.record.is_archived() {
            return Ok(());
        }
        let (statuses, summary) = (self.ctx.statuses, self.summary);
        let is_counted = |replica: &ReplicaRecord| statuses.is(&replica.node, |status| status.counts());
        if self.record.verified_archive().is_some() && !self.record.verified().any(is_counted) {
            // One node reads the archive. The others then clone from that node.
            self.actions.copying = summary.cloning.len();
            self.actions.missing = usize::from(summary.cloning.is_empty());
            return Ok(());
        }
        if !self.record.readable().any(is_counted) {
            // No source is expected back soon. Cancel the clones to release their slots; they are planned again when a
            // source returns.
            summary.cloning.iter().for_each(|replica| self.drop(replica));
            return Ok(());
        }
        self.trim()?;
        if summary.up.is_empty() {
            // No source is reachable at the moment.
            return Ok(());
        }
        self.actions.copying = summary.cloning.len();
        self.actions.population = summary.counted + summary.cloning.len() + summary.repairing.len();
        self.actions.missing = summary.shortage(self.record);
        Ok(())
    }

    /// Ends clones to lost or draining nodes, and replicas on removed nodes.
    fn end_lost_assignments(&mut self) {
        let (statuses, record, summary) = (self.ctx.statuses, self.record, self.summary);
        for replica in &summary.abandoned {
            if statuses.is(&replica.node, |status| status.counts()) {
                self.drop(replica);
            } else {
                self.end(replica);
            }
        }
        let is_held = record.verified().any(|replica| statuses.is(&replica.node, |status| status.counts()));
        for replica in record.replicas.iter().filter(|replica| !statuses.is(&replica.node, |status| status.is_member()))
        {
            match replica.state {
                ReplicaState::Copying => {}
                // Keep the last known location while no other node has the data.
                ReplicaState::Verified | ReplicaState::Damaged if !is_held => {}
                _ => self.end(replica),
            }
        }
    }

    /// Deletes surplus replicas. Only nodes that are up and have reported their inventory count, so that a brief outage
    /// or a restart never costs a replica. These are not surplus:
    ///
    /// - the target of a move while rebalancing is on;
    /// - replicas of a claimed part, which were cloned for the concatenation and are deleted with it;
    /// - a replica that a run on its node reads.
    fn trim(&mut self) -> Result<(), StateError> {
        let (record, summary) = (self.record, self.summary);
        if record.taken_by().is_some() {
            return Ok(());
        }
        let population = record.spec.population as usize;
        let mut copying = summary.cloning.clone();
        copying.sort_by_key(|replica| (self.offset(replica), Reverse(replica.generation)));
        let moving = if self.ctx.is_rebalancing { summary.moving } else { 0 };
        let excess = (summary.counted_up + copying.len()).saturating_sub(population + moving);
        for replica in copying.into_iter().take(excess) {
            self.drop(replica);
        }
        if summary.counted_up < population {
            return Ok(());
        }
        let mut surplus: Vec<_> = record.replicas.iter().filter(|it| it.state == ReplicaState::Damaged).collect();
        let statuses = self.ctx.statuses;
        let is_reliable = |status: &NodeStatus<'_>| status.has_reported_inventory() && !status.is_in_maintenance();
        let reliable = summary.up.iter().filter(|replica| statuses.is(&replica.node, is_reliable));
        let (draining, mut kept): (Vec<&ReplicaRecord>, Vec<&ReplicaRecord>) =
            reliable.partition(|replica| statuses.is(&replica.node, |status| status.is_draining()));
        surplus.extend(draining);
        while kept.len() > population
            && let Some(worst) = self.first_to_delete(&kept)
        {
            surplus.push(kept.swap_remove(worst));
        }
        let stable_at_ms = self.stable_at_ms();
        if !surplus.is_empty() && stable_at_ms > self.ctx.now_ms {
            self.actions.stable_at_ms = Some(stable_at_ms);
            return Ok(());
        }
        for replica in surplus {
            if replica.state == ReplicaState::Verified && self.is_used_by_run(&replica.node)? {
                self.actions.is_used_by_run = true;
            } else {
                self.drop(replica);
            }
        }
        Ok(())
    }

    /// Whether a run on the node has the material as its input.
    fn is_used_by_run(&self, node: &NodeId) -> Result<bool, StateError> {
        for entry in self.ctx.view.scan_keys::<RunsOnNode>(&key_encoding::node(node), None) {
            let run = self.ctx.view.get_record::<Runs>(&entry?.1)?;
            if run.is_some_and(|run| run.inputs.contains(self.id)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Chooses the replica to delete first. In order: one that was moved, is on a cordoned node, shares its failure
    /// domain, or is on a nearly full disk. Otherwise the newest, so that a returning node keeps its data and the
    /// replacement is deleted.
    fn first_to_delete(&self, replicas: &[&ReplicaRecord]) -> Option<usize> {
        let mut domains = BTreeMap::<&str, usize>::new();
        let domain = |node: &NodeId| self.ctx.statuses.get(node)?.record.failure_domain().map(String::as_str);
        for domain in replicas.iter().filter_map(|replica| domain(&replica.node)) {
            *domains.entry(domain).or_default() += 1;
        }
        let rank = |replica: &ReplicaRecord| {
            let status = self.ctx.statuses.get(&replica.node);
            let is_moved = replicas.iter().any(|other| other.replaces.as_ref() == Some(&replica.node));
            let is_cordoned = status.is_some_and(|status| status.record.scheduling == Scheduling::Cordoned);
            let is_crowded =
                domain(&replica.node).is_some_and(|domain| domains.get(domain).is_some_and(|&count| count > 1));
            let is_nearly_full = status.and_then(|status| status.observation).is_some_and(|observation| {
                observation.report.available_bytes() < observation.report.disk_total / NEARLY_FULL_DIVISOR
            });
            (is_moved, is_cordoned, is_crowded, is_nearly_full, replica.generation)
        };
        (0..replicas.len()).max_by_key(|&index| rank(replicas[index]))
    }

    /// Returns when all holders will have been up for `trim_after_ms`.
    fn stable_at_ms(&self) -> u64 {
        let holders = self.summary.up.iter().filter_map(|replica| self.ctx.observations.observation(&replica.node));
        holders.map(|observation| observation.up_since_ms + self.ctx.limits.trim_after_ms).max().unwrap_or(0)
    }

    fn offset(&self, replica: &ReplicaRecord) -> u64 {
        let arrival = self.ctx.observations.arrival(self.id, &replica.node, replica.generation);
        arrival.map_or(0, |arrival| arrival.offset)
    }

    fn drop(&mut self, replica: &ReplicaRecord) {
        let (material, node, generation) = (self.id.clone(), replica.node.clone(), replica.generation);
        self.actions.drops.push(Command::DropReplica { material, node, generation });
    }

    fn end(&mut self, replica: &ReplicaRecord) {
        let (material, node, generation) = (self.id.clone(), replica.node.clone(), replica.generation);
        self.actions.lost.push(Command::ReplicaGone { material, node, generation });
    }
}

/// A reason to revisit a material, in processing order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RevisitReason {
    /// It has clones whose progress changes every round.
    Copying,
    /// It has assignments on lost nodes.
    LostAssignments,
    /// It has replicas to delete.
    Drops,
    /// It lacks a replica. The value is the replica count without that one.
    Lacks(usize),
    /// It lacks a replica, but every active node already has one. Waits until the set of active nodes changes.
    Stuck,
    /// A timer, in monotonic milliseconds.
    At(u64),
}

//! Counts the free run slots and resources of each node, and the occupied slots of each user and batch.

use super::needs::{Amounts, NeedsCache, RunNeeds, capacity_of};
use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::runs::{RunRecord, Runs, RunsOnNode},
        state::reader::TableReader as _,
    },
    storage::nodes::{plan_context::PlanContext, status::NodeStatus},
};
use microtome_proto::{
    BatchId, NodeId, capacity::RunCapacity, internal::quick_lane::QuickLane, material::Owner, run::RunState,
};
use std::collections::{BTreeMap, BTreeSet};

/// A quick lane is open only while so much of the node's memory is not reserved, in MiB.
const QUICK_LANE_MEMORY_MB: u64 = 256;

/// A node's free resources.
struct FreeCapacity<'a> {
    reported: Option<&'a RunCapacity>,
    slots: usize,
    taken_lanes: BTreeSet<QuickLane>,
    amounts: Amounts,
    /// Resources that will be free when all runs that are not paused have ended.
    when_idle: Amounts,
    /// Whether resources are held back for a waiting run in this round.
    has_reservation: bool,
}

/// Free run slots and resources. A paused run gives back its slot and processors, but keeps its memory and GPUs.
pub(crate) struct RunSlots<'a> {
    /// Omits nodes that accept no runs, so that no run waits for them.
    free: BTreeMap<NodeId, FreeCapacity<'a>>,
    /// `None` stands for the administrators.
    by_owner: BTreeMap<Option<Owner>, usize>,
    /// A user's single runs count as one batch.
    by_batch: BTreeMap<(Option<Owner>, Option<BatchId>), usize>,
    per_owner_max: usize,
}

impl<'a> RunSlots<'a> {
    pub(crate) fn count(ctx: &PlanContext<'a>, needs: &mut NeedsCache) -> Result<Self, StateError> {
        let mut slots = Self {
            free: BTreeMap::new(),
            by_owner: BTreeMap::new(),
            by_batch: BTreeMap::new(),
            per_owner_max: ctx.limits.runs_per_user_max,
        };
        for (node, status) in ctx.statuses.iter() {
            let (limit, reported) = (run_limit(ctx, status), capacity_of(status));
            let amounts = reported.filter(|capacity| !capacity.slurm).map_or(Amounts::UNLIMITED, Amounts::of);
            let mut free = FreeCapacity {
                reported,
                slots: limit.unwrap_or(0),
                taken_lanes: BTreeSet::new(),
                amounts,
                when_idle: amounts,
                has_reservation: false,
            };
            for entry in ctx.view.scan_keys::<RunsOnNode>(&key_encoding::node(node), None) {
                let (_, run) = entry?;
                let Some(record) = ctx.view.get_record::<Runs>(&run)? else { continue };
                let mut used = needs.get(ctx.view, &record.options)?.amounts;
                if record.state == RunState::Paused {
                    used.cpus = 0;
                    free.when_idle = free.when_idle.minus(used);
                } else if !record.quick_lane().is_some_and(|lane| free.taken_lanes.insert(lane)) {
                    free.slots = free.slots.saturating_sub(1);
                    slots.count_occupied(&record);
                }
                free.amounts = free.amounts.minus(used);
            }
            if limit.is_some() && status.accepts_work() {
                slots.free.insert(node.clone(), free);
            }
        }
        Ok(slots)
    }

    pub(crate) fn are_exhausted(&self) -> bool {
        self.free.values().all(|free| free.slots == 0)
    }

    /// Returns whether the run's owner has reached the per-user limit.
    pub(crate) fn is_at_limit(&self, run: &RunRecord) -> bool {
        self.per_owner_max > 0 && run.owner.is_some() && self.occupied_by_owner(run) >= self.per_owner_max
    }

    pub(crate) fn occupied_by_owner(&self, run: &RunRecord) -> usize {
        self.by_owner.get(&run.owner).copied().unwrap_or(0)
    }

    pub(crate) fn occupied_by_batch(&self, run: &RunRecord) -> usize {
        self.by_batch.get(&(run.owner.clone(), run.options.batch.clone())).copied().unwrap_or(0)
    }

    /// Returns whether an eligible node has a slot and the resources for a run now.
    pub(crate) fn can_start(&self, node: &NodeId, needs: &RunNeeds) -> bool {
        self.free.get(node).is_some_and(|free| free.slots > 0 && free.amounts.covers(needs.amounts))
    }

    /// Takes a lane if it is free. Returns whether it was.
    pub(crate) fn take_lane(&mut self, node: &NodeId, lane: QuickLane) -> bool {
        let Some(free) = self.free.get_mut(node) else { return false };
        free.amounts.memory_mb >= QUICK_LANE_MEMORY_MB && free.taken_lanes.insert(lane)
    }

    /// Returns whether only the end of a paused run would free enough resources on a node.
    pub(crate) fn is_held_by_paused_runs(&self, node: &NodeId, needs: &RunNeeds) -> bool {
        self.free.get(node).is_some_and(|free| !free.when_idle.covers(needs.amounts))
    }

    /// Returns the number of free slots on a node.
    pub(crate) fn free(&self, node: &NodeId) -> usize {
        self.free.get(node).map_or(0, |free| free.slots)
    }

    /// Returns how many of these databases and layers a node has cached.
    pub(crate) fn cached(&self, node: &NodeId, names: &[&str]) -> usize {
        let cached = self.free.get(node).and_then(|free| free.reported).into_iter().flat_map(|of| &of.cached);
        cached.filter(|name| names.contains(&name.as_str())).count()
    }

    pub(crate) fn take(&mut self, node: &NodeId, run: &RunRecord, needs: &RunNeeds) {
        if let Some(free) = self.free.get_mut(node) {
            free.slots = free.slots.saturating_sub(1);
            free.amounts = free.amounts.minus(needs.amounts);
        }
        self.count_occupied(run);
    }

    /// Holds back resources on one of the `eligible` nodes for a run that does not fit now. Otherwise a steady supply of
    /// small runs would keep a large one waiting for ever.
    pub(crate) fn reserve<'n>(&mut self, eligible: impl Iterator<Item = &'n NodeId>, needs: &RunNeeds) {
        for node in eligible {
            if let Some(free) = self.free.get_mut(node)
                && !free.has_reservation
                && free.when_idle.covers(needs.amounts)
            {
                (free.amounts, free.has_reservation) = (free.amounts.minus(needs.amounts), true);
                return;
            }
        }
    }

    fn count_occupied(&mut self, run: &RunRecord) {
        *self.by_owner.entry(run.owner.clone()).or_default() += 1;
        *self.by_batch.entry((run.owner.clone(), run.options.batch.clone())).or_default() += 1;
    }
}

/// Returns a node's limit on concurrent runs, or `None` if it accepts none.
fn run_limit(ctx: &PlanContext<'_>, status: &NodeStatus<'_>) -> Option<usize> {
    let reported = status.observation.and_then(|observation| observation.report.runs_max);
    Some(reported.map_or(ctx.limits.runs_per_node_max, |run_limit| run_limit as usize))
        .filter(|&run_limit| run_limit > 0)
}

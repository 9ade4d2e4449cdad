//! Counts free run slots per node, and occupied ones per user and batch.

use super::records::{RunRecord, Runs, RunsOnNode};
use crate::core::{
    nodes::status::NodeStatus,
    plan_context::PlanContext,
    state::{
        key_encoding,
        reader::{StateError, TableReader as _},
    },
};
use microtome_proto::{BatchId, NodeId, material::Owner, run::RunState};
use std::collections::BTreeMap;

/// Free run slots. Paused runs occupy none.
pub(crate) struct RunSlots {
    /// Omits nodes that accept no runs, so that no run waits for them.
    free: BTreeMap<NodeId, usize>,
    /// `None` stands for the administrators.
    by_owner: BTreeMap<Option<Owner>, usize>,
    /// A user's single runs count as one batch.
    by_batch: BTreeMap<(Option<Owner>, Option<BatchId>), usize>,
    per_owner_max: usize,
}

impl RunSlots {
    pub(crate) fn count(ctx: &PlanContext<'_>) -> Result<Self, StateError> {
        let mut slots = Self {
            free: BTreeMap::new(),
            by_owner: BTreeMap::new(),
            by_batch: BTreeMap::new(),
            per_owner_max: ctx.limits.runs_per_user_max,
        };
        for (node, status) in ctx.statuses.iter() {
            let mut remaining = run_limit(ctx, status);
            for entry in ctx.view.scan_keys::<RunsOnNode>(&key_encoding::node(node), None) {
                let (_, run) = entry?;
                let Some(record) = ctx.view.get_record::<Runs>(&run)? else { continue };
                if record.state != RunState::Paused {
                    remaining = remaining.map(|remaining| remaining.saturating_sub(1));
                    slots.count_occupied(&record);
                }
            }
            if let Some(free) = remaining.filter(|_| status.accepts_work()) {
                slots.free.insert(node.clone(), free);
            }
        }
        Ok(slots)
    }

    pub(crate) fn are_exhausted(&self) -> bool {
        self.free.values().all(|free| *free == 0)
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

    /// Returns whether a node accepts runs.
    pub(crate) fn accepts_runs(&self, node: &NodeId) -> bool {
        self.free.contains_key(node)
    }

    /// Returns the number of free slots on a node.
    pub(crate) fn free(&self, node: &NodeId) -> usize {
        self.free.get(node).copied().unwrap_or(0)
    }

    /// Returns the nodes that have a free slot.
    pub(crate) fn with_free_slot(&self) -> impl Iterator<Item = &NodeId> {
        self.free.iter().filter(|(_, free)| **free > 0).map(|(node, _)| node)
    }

    pub(crate) fn take(&mut self, node: &NodeId, run: &RunRecord) {
        if let Some(free) = self.free.get_mut(node) {
            *free = free.saturating_sub(1);
        }
        self.count_occupied(run);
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

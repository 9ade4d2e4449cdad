//! Counts free run slots per node and per user.

use super::records::{RunRecord, Runs, RunsOnNode};
use crate::core::{
    nodes::status::NodeStatus,
    plan_context::PlanContext,
    state::{
        key_encoding,
        reader::{StateError, TableReader as _},
    },
};
use microtome_proto::{NodeId, material::Owner, protocol, run::RunState};
use std::collections::BTreeMap;

/// Free run slots. Paused runs occupy none.
pub(crate) struct RunSlots {
    /// Omits nodes that accept no runs, so that no run waits for them.
    free: BTreeMap<NodeId, NodeSlots>,
    by_owner: BTreeMap<Owner, usize>,
    per_owner_max: usize,
}

struct NodeSlots {
    free: usize,
    /// Whether the node supports [`protocol::PIPELINES`].
    supports_pipelines: bool,
}

impl RunSlots {
    pub(crate) fn count(ctx: &PlanContext<'_>) -> Result<Self, StateError> {
        let mut slots =
            Self { free: BTreeMap::new(), by_owner: BTreeMap::new(), per_owner_max: ctx.limits.runs_per_user_max };
        for (node, status) in ctx.statuses.iter() {
            let mut remaining = run_limit(ctx, status);
            for entry in ctx.view.scan_keys::<RunsOnNode>(&key_encoding::node(node), None) {
                let (_, run) = entry?;
                let Some(record) = ctx.view.get_record::<Runs>(&run)? else { continue };
                if record.state != RunState::Paused {
                    remaining = remaining.map(|remaining| remaining.saturating_sub(1));
                    slots.count_for_owner(&record);
                }
            }
            if let Some(free) = remaining.filter(|_| status.accepts_work()) {
                let version = status.observation.map_or(protocol::FIRST, |observation| observation.report.protocol);
                slots.free.insert(node.clone(), NodeSlots { free, supports_pipelines: version >= protocol::PIPELINES });
            }
        }
        Ok(slots)
    }

    pub(crate) fn are_exhausted(&self) -> bool {
        self.free.values().all(|slot| slot.free == 0)
    }

    /// Returns whether the run's owner has reached the per-user limit.
    pub(crate) fn is_at_limit(&self, run: &RunRecord) -> bool {
        let own = run.owner.as_ref().and_then(|owner| self.by_owner.get(owner));
        self.per_owner_max > 0 && own.is_some_and(|&count| count >= self.per_owner_max)
    }

    /// Returns whether a node can execute this kind of run.
    pub(crate) fn supports(&self, node: &NodeId, run: &RunRecord) -> bool {
        self.free.get(node).is_some_and(|slot| slot.supports_pipelines || !run.needs_pipelines_protocol())
    }

    /// Returns the number of free slots on a node.
    pub(crate) fn free(&self, node: &NodeId) -> usize {
        self.free.get(node).map_or(0, |slot| slot.free)
    }

    /// Returns the nodes that have a free slot and can fetch remote inputs.
    pub(crate) fn remote_capable(&self) -> impl Iterator<Item = &NodeId> {
        self.free.iter().filter(|(_, slot)| slot.free > 0 && slot.supports_pipelines).map(|(node, _)| node)
    }

    pub(crate) fn take(&mut self, node: &NodeId, run: &RunRecord) {
        if let Some(slot) = self.free.get_mut(node) {
            slot.free = slot.free.saturating_sub(1);
        }
        self.count_for_owner(run);
    }

    fn count_for_owner(&mut self, run: &RunRecord) {
        if let Some(owner) = &run.owner {
            *self.by_owner.entry(owner.clone()).or_default() += 1;
        }
    }
}

/// Returns a node's limit on concurrent runs, or `None` if it accepts none.
fn run_limit(ctx: &PlanContext<'_>, status: &NodeStatus<'_>) -> Option<usize> {
    let reported = status.observation.and_then(|observation| observation.report.runs_max);
    Some(reported.map_or(ctx.limits.runs_per_node_max, |run_limit| run_limit as usize))
        .filter(|&run_limit| run_limit > 0)
}

//! Counts free run slots per node and per user.

use super::super::Scene;
use crate::core::{
    keys,
    roster::Peer,
    tables::{RunRecord, Runs, RunsOnNode},
    view::{Typed, ViewError},
};
use microtome_proto::{NodeId, material::Owner, protocol, run::RunState};
use std::collections::BTreeMap;

/// Free run slots. Paused runs occupy none.
pub(super) struct Slots {
    /// Omits nodes that accept no runs, so that no run waits for them.
    free: BTreeMap<NodeId, Slot>,
    by_owner: BTreeMap<Owner, usize>,
    per_owner_max: usize,
}

struct Slot {
    free: usize,
    /// Whether the node supports [`protocol::PIPELINES`].
    is_able: bool,
}

impl Slots {
    pub(super) fn count(scene: &Scene<'_>) -> Result<Self, ViewError> {
        let mut slots =
            Self { free: BTreeMap::new(), by_owner: BTreeMap::new(), per_owner_max: scene.knobs.runs_per_user_max };
        for (node, peer) in scene.roster.iter() {
            let mut most = most(scene, peer);
            for entry in scene.view.scan_keys::<RunsOnNode>(&keys::node(node), None) {
                let (_, run) = entry?;
                let Some(record) = scene.view.get_record::<Runs>(&run)? else { continue };
                if record.state != RunState::Paused {
                    most = most.map(|most| most.saturating_sub(1));
                    slots.note_owner(&record);
                }
            }
            if let Some(free) = most.filter(|_| peer.takes_work()) {
                let spoken = peer.seen.map_or(protocol::FIRST, |seen| seen.report.protocol);
                slots.free.insert(node.clone(), Slot { free, is_able: spoken >= protocol::PIPELINES });
            }
        }
        Ok(slots)
    }

    pub(super) fn are_gone(&self) -> bool {
        self.free.values().all(|slot| slot.free == 0)
    }

    /// Returns whether the run's owner has reached the per-user limit.
    pub(super) fn is_at_limit(&self, run: &RunRecord) -> bool {
        let own = run.owner.as_ref().and_then(|owner| self.by_owner.get(owner));
        self.per_owner_max > 0 && own.is_some_and(|&count| count >= self.per_owner_max)
    }

    /// Returns whether a node can execute this kind of run.
    pub(super) fn takes(&self, node: &NodeId, run: &RunRecord) -> bool {
        self.free.get(node).is_some_and(|slot| slot.is_able || !run.is_particular())
    }

    /// Returns the number of free slots on a node.
    pub(super) fn free(&self, node: &NodeId) -> usize {
        self.free.get(node).map_or(0, |slot| slot.free)
    }

    /// Returns the nodes that have a free slot and can fetch remote inputs.
    pub(super) fn able(&self) -> impl Iterator<Item = &NodeId> {
        self.free.iter().filter(|(_, slot)| slot.free > 0 && slot.is_able).map(|(node, _)| node)
    }

    pub(super) fn take(&mut self, node: &NodeId, run: &RunRecord) {
        if let Some(slot) = self.free.get_mut(node) {
            slot.free = slot.free.saturating_sub(1);
        }
        self.note_owner(run);
    }

    fn note_owner(&mut self, run: &RunRecord) {
        if let Some(owner) = &run.owner {
            *self.by_owner.entry(owner.clone()).or_default() += 1;
        }
    }
}

/// Returns a node's limit on concurrent runs, or `None` if it accepts none.
fn most(scene: &Scene<'_>, peer: &Peer<'_>) -> Option<usize> {
    let told = peer.seen.and_then(|seen| seen.report.runs_max);
    Some(told.map_or(scene.knobs.runs_per_node_max, |most| most as usize)).filter(|&most| most > 0)
}

//! What the leader has concluded about who can call whom.

use microtome_proto::{
    CoordinatorId, NodeId,
    internal::calls::{CallFailure, FailedCall},
};
use std::collections::{BTreeMap, BTreeSet};

/// A caller's failure to reach a server that runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokenLink {
    /// Such as `coordinator 1 on slides-1`.
    pub caller: String,
    pub address: String,
    pub failure: CallFailure,
}

/// What calls have shown about a node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeReach {
    /// Since when most coordinators cannot call it, although its heartbeats arrive.
    pub uncallable_since_ms: Option<u64>,
    /// The leader cannot reserve space on it.
    pub is_cut_from_leader: bool,
    /// It answers the leader, although its heartbeats are overdue.
    pub answers_in_silence: bool,
    /// The nodes that it cannot call.
    pub cannot_call: BTreeSet<NodeId>,
    /// The links to it.
    pub broken: Vec<BrokenLink>,
    /// The leader's last call, whether or not the node runs.
    pub last_failure: Option<FailedCall>,
}

impl NodeReach {
    pub(crate) fn uncallable_ms(&self, now_ms: u64) -> u64 {
        self.uncallable_since_ms.map_or(0, |since_ms| now_ms.saturating_sub(since_ms))
    }
}

/// What calls have shown about a coordinator.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CoordinatorReach {
    /// Since when some coordinator hears from it.
    pub(crate) running_since_ms: Option<u64>,
    /// The links to it.
    pub broken: Vec<BrokenLink>,
    /// The leader's last call, whether or not the coordinator runs.
    pub last_failure: Option<FailedCall>,
}

/// The leader's conclusions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Verdicts {
    /// Without the nodes about which there is nothing to say.
    pub(crate) nodes: BTreeMap<NodeId, NodeReach>,
    pub(crate) coordinators: BTreeMap<CoordinatorId, CoordinatorReach>,
}

pub(crate) static NOTHING_KNOWN: NodeReach = NodeReach {
    uncallable_since_ms: None,
    is_cut_from_leader: false,
    answers_in_silence: false,
    cannot_call: BTreeSet::new(),
    broken: Vec::new(),
    last_failure: None,
};

impl Verdicts {
    pub fn of_node(&self, node: &NodeId) -> &NodeReach {
        self.nodes.get(node).unwrap_or(&NOTHING_KNOWN)
    }
}

//! What one file depends on. The planner sums this up, so that nobody has to visit all files for an answer.

use super::classification::nodes_of;
use crate::{
    data::{
        records::materials::{MaterialRecord, state::FileState},
        state::layout::Spread,
    },
    storage::{nodes::status::NodeStatuses, placement::room::Room},
};
use microtome_proto::{NodeId, placement::FailureDomain};
use std::{collections::BTreeSet, slice};

/// The nodes that no answer relies on.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Absences {
    /// Down or removed.
    gone: BTreeSet<NodeId>,
    /// Members on a machine that has a node in maintenance. They may be switched off at any moment.
    stopping: BTreeSet<NodeId>,
}

impl Absences {
    /// `statuses` must have all nodes.
    pub(crate) fn of(statuses: &NodeStatuses<'_>) -> Self {
        let layout = statuses.layout();
        let mut absences = Self::default();
        let mut machines = BTreeSet::new();
        for ((id, status), site) in statuses.iter().zip(layout.sites.values()) {
            if !status.counts() {
                absences.gone.insert(id.clone());
            }
            if status.is_member() && status.record.maintenance_until.is_some() {
                machines.insert(site.machine);
            }
        }
        for ((id, status), site) in statuses.iter().zip(layout.sites.values()) {
            if status.is_member() && machines.contains(&site.machine) {
                absences.stopping.insert(id.clone());
            }
        }
        absences
    }

    pub(crate) fn is_stopping(&self, node: &NodeId) -> bool {
        self.stopping.contains(node)
    }

    pub(crate) fn relies_on(&self, node: &NodeId) -> bool {
        !self.gone.contains(node) && !self.is_stopping(node)
    }
}

/// How a file would not survive some loss.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Exposure {
    /// No running node has it.
    Unreadable,
    /// Where `spread` is 1, all its copies share the zone, the machine or the node of `holder`.
    Confined { holder: NodeId, spread: Spread, is_kept_once: bool },
    /// It needs each of these nodes, because its copies there are all damaged or about to be switched off.
    OnEach(Vec<NodeId>),
    /// Its replicas are away, and the source of this space has it.
    InSource(String),
}

impl Exposure {
    /// Returns `None` if the file survives any one loss, if it is not acknowledged yet, or if the totals of its source
    /// count it.
    pub(crate) fn of_file(record: &MaterialRecord, room: &Room<'_>, absences: &Absences) -> Option<Self> {
        if record.state != FileState::Live {
            return None;
        }
        let is_there = |node: &NodeId| !absences.gone.contains(node);
        let verified = nodes_of(record.verified().filter(|replica| is_there(&replica.node)));
        if !verified.is_empty() {
            return Self::of_holders(&verified, record.spec.population == 1, room, absences);
        }
        if record.verified_archive().is_some() {
            return None;
        }
        if let Some(file) = record.present_source() {
            return if record.is_only_in_source() { None } else { Some(Self::InSource(file.space.clone())) };
        }
        let damaged = nodes_of(record.readable().filter(|replica| is_there(&replica.node)));
        Some(if damaged.is_empty() { Self::Unreadable } else { Self::OnEach(damaged) })
    }

    /// For a file that each of these running nodes can serve.
    pub(crate) fn of_holders(
        holders: &[NodeId],
        is_kept_once: bool,
        room: &Room<'_>,
        absences: &Absences,
    ) -> Option<Self> {
        let reliable = || holders.iter().filter(|node| absences.relies_on(node));
        match reliable().next() {
            Some(holder) => Self::confined(holder, room.spread(2, reliable()), is_kept_once),
            None if holders.is_empty() => Some(Self::Unreadable),
            None => Some(Self::OnEach(holders.to_vec())),
        }
    }

    /// For a file with this spread, of which `holder` has a copy.
    pub(crate) fn confined(holder: &NodeId, spread: Spread, is_kept_once: bool) -> Option<Self> {
        if FailureDomain::ALL.iter().all(|of| spread.in_domain(*of) > 1) {
            return None;
        }
        Some(Self::Confined { holder: holder.clone(), spread: spread.up_to(2), is_kept_once })
    }

    /// Returns the nodes without whose zone, machine or self the file cannot be read.
    pub(crate) fn depends_on(&self, of: FailureDomain) -> &[NodeId] {
        match self {
            Self::Confined { holder, spread, .. } if spread.in_domain(of) < 2 => slice::from_ref(holder),
            Self::OnEach(nodes) => nodes,
            Self::Confined { .. } | Self::Unreadable | Self::InSource(_) => &[],
        }
    }
}

//! Says whether an upload wants two copies, and chooses the node for the second.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::materials::spec::MaterialSpec,
        state::{layout::Spread, reader::StateReader},
    },
    storage::{
        nodes::snapshot::ClusterSnapshot,
        placement::{
            clone_target::{CloneConditions, CloneRequest},
            room::{NodeRoom, Room},
        },
        spaces::lookup::space_or_default,
    },
};
use microtome_proto::NodeId;

/// What an upload asks of the nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wanted {
    /// Its population is 1, or the cluster has never had a second node.
    OneCopy,
    /// It needs the room for two, but its space acknowledges the first.
    SecondCopyLater,
    TwoCopies,
}

impl Wanted {
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn of(view: &dyn StateReader, spec: &MaterialSpec) -> Result<Self, StateError> {
        if spec.population < 2 || view.nodes()?.layout().has_always_had_one_node {
            return Ok(Self::OneCopy);
        }
        if let Some(space) = &spec.terms.space
            && space_or_default(view, space)?.settings.acknowledges_first_copy
        {
            return Ok(Self::SecondCopyLater);
        }
        Ok(Self::TwoCopies)
    }
}

/// Who can take a second copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SecondNode {
    Found(NodeId),
    /// None can now, but one has just started or has only just gone silent.
    Expected,
    /// These could, if they had the room.
    LacksRoom(Vec<NodeId>),
    /// All others are down, take no new data, or run version 0.9.0.
    Nobody,
}

impl ClusterSnapshot<'_> {
    /// Chooses the node for the second copy of an upload to `first`, whose room is not counted yet if it `is_new`.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn second_node(
        &self,
        first: &NodeId,
        size: u64,
        is_new: bool,
        left_out: &[NodeId],
    ) -> Result<SecondNode, StateError> {
        let statuses = self.statuses()?;
        let mut room = Room::load(self.view, &statuses)?;
        if is_new {
            // The two may share a disk.
            room.take(first, size);
        }
        Ok(room.second_node(&request_beside(first), size, left_out))
    }
}

pub(super) fn request_beside(first: &NodeId) -> CloneRequest {
    CloneRequest {
        staying: vec![first.clone()],
        sources: vec![first.clone()],
        absent: Vec::new(),
        deleting: Vec::new(),
        missing: 1,
        draining: 0,
        spread: Spread::default(),
        population: 2,
        briefly_away: 0,
        is_in_trash: false,
    }
}

impl Room<'_> {
    /// Chooses by the rule for any clone, but never waits for a node that is busy with others.
    pub(crate) fn second_node(&self, request: &CloneRequest, size: u64, left_out: &[NodeId]) -> SecondNode {
        let is_unfit = |node: &&NodeRoom<'_>| node.status.lacks_second_copies() || node.status.reach.is_cut_from_leader;
        let mut unfit = left_out.to_vec();
        unfit.extend(self.nodes().iter().filter(is_unfit).map(|node| node.id.clone()));
        let conditions = CloneConditions { size, clones_per_node_max: usize::MAX, failed_on: &unfit };
        if let Ok(target) = self.choose(request, conditions) {
            return SecondNode::Found(target.node.id.clone());
        }
        let is_expected = |node: &NodeRoom<'_>| {
            let may_have_room = node.report().is_none() || self.for_one_file(node) >= size;
            // A few unanswered calls do not make a node down.
            let is_silent = node.status.accepts_work() && node.status.reach.is_cut_from_leader;
            let is_left_out = left_out.contains(node.id) || node.status.lacks_second_copies();
            (node.status.is_expected() || is_silent) && may_have_room && !is_left_out
        };
        if self.targets(request, size).any(|target| is_expected(target.node)) {
            return SecondNode::Expected;
        }
        let lacking = self.lacking_only_room(request, conditions);
        if lacking.is_empty() { SecondNode::Nobody } else { SecondNode::LacksRoom(lacking) }
    }
}

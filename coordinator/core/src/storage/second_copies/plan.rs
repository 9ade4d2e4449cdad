//! Finds a second node for the uploads that have none, or lets them go without.
//!
//! It runs before the planner of clones and has no part in its limits, so an upload never waits behind a repair. That
//! planner ends a second copy whose node is down, like any clone.

use super::choice::{SecondNode, request_beside};
use crate::{
    data::{
        commands::{command::Command, deletions::DeletionCommand, second_copies::SecondCopyCommand},
        encoding::stored_records::StateError,
        records::{
            materials::{MaterialRecord, Materials, replicas::ReplicaRecord, state::FileState},
            second_copies::AwaitedCopies,
        },
        state::reader::TableReader as _,
    },
    storage::{nodes::plan_context::PlanContext, placement::room::Room, trash::room::LackOfRoom},
};
use microtome_proto::{MaterialId, NodeId, material::ReplicaState};

/// How long a file that has arrived waits for a node that is expected, lacks room, or makes no progress.
pub(crate) const PATIENCE_MS: u64 = 30_000;

#[derive(Default)]
pub(crate) struct PlannedCopies {
    pub(crate) commands: Vec<Command>,
    /// For these, the trash is to make room before it does for any clone.
    pub(crate) lacking_room: Vec<LackOfRoom>,
}

pub(crate) fn plan(ctx: &PlanContext<'_>, room: &mut Room<'_>) -> Result<PlannedCopies, StateError> {
    let mut planner = Planner { ctx, room, planned: PlannedCopies::default() };
    for key in ctx.view.scan_keys::<AwaitedCopies>(&[], None).take(ctx.limits.commands_max) {
        let (_, id) = key?;
        let Some(file) = ctx.view.get_record::<Materials>(&id)? else { continue };
        match file.state {
            FileState::Arrived { since, .. } => planner.plan_arrived(&id, &file, ctx.at.millis_since(since)),
            _ => planner.plan_arriving(&id, &file),
        }
    }
    Ok(planner.planned)
}

struct Planner<'a, 'r> {
    ctx: &'a PlanContext<'a>,
    room: &'a mut Room<'r>,
    planned: PlannedCopies,
}

impl Planner<'_, '_> {
    fn plan_arriving(&mut self, id: &MaterialId, file: &MaterialRecord) {
        if let Some(first) = file.receiving()
            && self.ctx.statuses.is(&first.node, |status| status.is_up() && !status.lacks_second_copies())
        {
            self.assign(id, file, &first.node);
        }
    }

    fn plan_arrived(&mut self, id: &MaterialId, file: &MaterialRecord, waited_ms: u64) {
        let Some(first) = file.verified().next() else { return };
        let Some(holder) = self.ctx.statuses.get(&first.node) else { return };
        if !holder.counts() {
            return self.end_if_hopeless(id, file, first, holder.is_member());
        }
        if !holder.is_up() {
            return;
        }
        // It has answered its sender already.
        if holder.lacks_second_copies() {
            return self.go_without(id);
        }
        let is_late = waited_ms >= PATIENCE_MS;
        if let Some(other) = file.receiving().or_else(|| file.second_copy()) {
            let is_down = !self.ctx.statuses.is(&other.node, |status| status.counts());
            let is_stuck = is_late && self.stands_still(id, other);
            if !is_down && !is_stuck {
                return;
            }
            if other.state == ReplicaState::Receiving {
                let gone = Command::ReplicaGone {
                    material: id.clone(),
                    node: other.node.clone(),
                    generation: other.generation,
                };
                self.planned.commands.push(gone);
            }
        }
        match self.assign(id, file, &first.node) {
            SecondNode::Found(_) => {}
            SecondNode::Expected | SecondNode::LacksRoom(_) if !is_late => {}
            SecondNode::Expected | SecondNode::LacksRoom(_) | SecondNode::Nobody => self.go_without(id),
        }
    }

    /// Leaves out the nodes that have, or have just had, a replica.
    fn assign(&mut self, id: &MaterialId, file: &MaterialRecord, first: &NodeId) -> SecondNode {
        let mut left_out = self.ctx.observations.failed_on(id);
        left_out.extend(file.replicas.iter().map(|replica| replica.node.clone()));
        let second = self.room.second_node(&request_beside(first), file.size, &left_out);
        match &second {
            SecondNode::Found(node) => {
                self.room.start_transfer(node, file.size);
                let command = SecondCopyCommand::Assign { material: id.clone(), node: node.clone() };
                self.planned.commands.push(Command::SecondCopy(command));
            }
            SecondNode::LacksRoom(nodes) => {
                self.planned.lacking_room.push(LackOfRoom { size: file.size, nodes: nodes.clone() });
            }
            SecondNode::Expected | SecondNode::Nobody => {}
        }
        second
    }

    fn go_without(&mut self, id: &MaterialId) {
        self.planned.commands.push(Command::SecondCopy(SecondCopyCommand::GoWithout { material: id.clone() }));
    }

    fn stands_still(&self, id: &MaterialId, replica: &ReplicaRecord) -> bool {
        let Some(status) = self.ctx.statuses.get(&replica.node).filter(|status| status.is_up()) else { return false };
        match self.ctx.observations.arrival(id, &replica.node, replica.generation) {
            Some(transfer) => self.ctx.now_ms.saturating_sub(transfer.advanced_ms) >= PATIENCE_MS,
            // Otherwise it is about to begin, or to report its copy.
            None => status.has_faulty_disk || status.news.has_sick_disk,
        }
    }

    /// A sender that can resume its upload may wait for the node, or ask for another. Others have been told of the failure.
    fn end_if_hopeless(&mut self, id: &MaterialId, file: &MaterialRecord, first: &ReplicaRecord, is_member: bool) {
        let can_resume = is_member && !file.is_single_request && file.concat.is_none();
        // In a restored state, the upload may have been acknowledged since the backup.
        if can_resume || file.receiving().is_some() || self.ctx.awaits_review {
            return;
        }
        let command = DeletionCommand::EndCutUpload { material: id.clone(), generation: first.generation };
        self.planned.commands.push(Command::Deletion(command));
    }
}

//! Assigns pending concatenations to nodes and clones missing parts there.
//!
//! A concatenation stays on its node while that node has all parts or can receive the rest. Otherwise another node that
//! has or can get the parts takes over.
//!
//! Its sender waits meanwhile, and still has the file. So a concatenation ends if its node is down, a part is lost, or no
//! node can take it, and the sender is told. Only one that version 0.9.0 has acknowledged waits for as long as it takes.

use super::node_choice::UploadParts;
use crate::{
    data::{
        commands::{command::Command, deletions::DeletionCommand},
        encoding::stored_records::StateError,
        records::materials::{ConcatRole, MaterialRecord, Materials, PendingConcatenations, replicas::ReplicaRecord},
        state::reader::TableReader as _,
    },
    storage::{
        nodes::{plan_context::PlanContext, status::NodeStatus},
        placement::room::Room,
    },
};
use microtome_proto::{MaterialId, NodeId, material::ReplicaState};

/// Concatenations examined per round.
const CONCATENATIONS_PER_ROUND: usize = 100;

pub(crate) fn plan(ctx: &PlanContext<'_>, room: &mut Room<'_>) -> Result<Vec<Command>, StateError> {
    let mut commands = Vec::new();
    for id in pending_this_round(ctx)? {
        if commands.len() >= ctx.limits.commands_max {
            break;
        }
        let Some(record) = ctx.view.get_record::<Materials>(&id)? else { continue };
        // It is joined, and waits only for its second copy.
        if record.arrived_blake3().is_some() {
            continue;
        }
        let Some(parts) = record.pending_parts().map(|parts| UploadParts::read(ctx.view, parts)).transpose()?.flatten()
        else {
            continue;
        };
        // In a restored state, it may have been acknowledged since the backup.
        let may_end = is_awaited(&record) && !ctx.awaits_review;
        let end = Command::Deletion(DeletionCommand::EndConcatenation { material: id.clone() });
        let target = record.receiving();
        let is_down = target.is_some_and(|target| !ctx.statuses.is(&target.node, NodeStatus::counts));
        if may_end && (is_down || parts.are_lost(ctx.statuses)) {
            commands.push(end);
            continue;
        }
        match target.map(|target| target_status(ctx, &target.node, &parts)) {
            Some(TargetStatus::Usable) => {}
            Some(TargetStatus::MissingParts(node)) => commands.extend(fetch(ctx, &node, &parts)),
            Some(TargetStatus::Unusable) | None => match assign_node(ctx, room, &id, &record, &parts) {
                Some(assignment) => commands.push(assignment),
                None if may_end && !may_find_node_soon(ctx, &record) => commands.push(end),
                None => {}
            },
        }
    }
    commands.truncate(ctx.limits.commands_max);
    Ok(commands)
}

fn is_awaited(record: &MaterialRecord) -> bool {
    matches!(record.concat, Some(ConcatRole::Final { is_awaited: true, .. }))
}

/// Whether a node is about to return, or to give up a second copy that keeps it from taking over.
fn may_find_node_soon(ctx: &PlanContext<'_>, record: &MaterialRecord) -> bool {
    let is_leaving = |replica: &ReplicaRecord| {
        replica.state == ReplicaState::Dropping && ctx.statuses.is(&replica.node, NodeStatus::is_up)
    };
    record.replicas.iter().any(is_leaving) || ctx.statuses.iter().any(|(_, status)| status.is_expected())
}

/// Returns the concatenations for this round, rotating if there are too many.
fn pending_this_round(ctx: &PlanContext<'_>) -> Result<Vec<MaterialId>, StateError> {
    let mut pending = ctx.view.scan_keys::<PendingConcatenations>(&[], None).collect::<Result<Vec<_>, _>>()?;
    if pending.len() > CONCATENATIONS_PER_ROUND {
        let count = pending.len() as u64;
        pending.rotate_left((ctx.observations.rounds() % count * CONCATENATIONS_PER_ROUND as u64 % count) as usize);
        pending.truncate(CONCATENATIONS_PER_ROUND);
    }
    Ok(pending)
}

/// Status of the node assigned to a concatenation.
enum TargetStatus {
    /// It has all parts or is expected back soon.
    Usable,
    /// It lacks parts and can receive them.
    MissingParts(NodeId),
    /// It cannot get all parts.
    Unusable,
}

fn target_status(ctx: &PlanContext<'_>, node: &NodeId, parts: &UploadParts) -> TargetStatus {
    let Some(status) = ctx.statuses.get(node) else { return TargetStatus::Unusable };
    let has_all_parts = parts.missing_at(node).next().is_none();
    let has_failed = || parts.missing_at(node).any(|(id, _)| ctx.observations.failed_recently(id, node));
    if status.counts() && (has_all_parts || status.is_expected()) {
        TargetStatus::Usable
    } else if status.accepts_work() && !has_failed() {
        TargetStatus::MissingParts(node.clone())
    } else {
        TargetStatus::Unusable
    }
}

/// Has some of the missing parts copied to `node`.
fn fetch(ctx: &PlanContext<'_>, node: &NodeId, parts: &UploadParts) -> Vec<Command> {
    let is_in_progress = |part: &MaterialRecord| part.replica(node).is_some();
    let in_progress = parts.missing_at(node).filter(|(_, part)| is_in_progress(part)).count();
    let budget = ctx.limits.copies_per_node_max.saturating_sub(in_progress);
    let to_start = parts.missing_at(node).filter(|(id, part)| {
        let has_source = part.verified().any(|replica| ctx.statuses.is(&replica.node, |status| status.is_up()));
        !is_in_progress(part) && has_source && !ctx.observations.failed_recently(id, node)
    });
    let start = |(id, _): &(MaterialId, _)| Command::AddReplica { material: id.clone(), node: node.clone() };
    to_start.take(budget).map(start).collect()
}

/// Chooses a node, skipping those on which the concatenation recently failed.
fn assign_node(
    ctx: &PlanContext<'_>,
    room: &mut Room<'_>,
    id: &MaterialId,
    record: &MaterialRecord,
    parts: &UploadParts,
) -> Option<Command> {
    let is_free = |node: &NodeId| {
        let is_second = record.second_copy().is_some_and(|second| second.node == *node);
        (is_second || record.replica(node).is_none()) && !ctx.observations.failed_recently(id, node)
    };
    let node = parts.nodes(room, ctx.statuses).into_iter().map(|it| it.node).find(is_free)?;
    let missing: u64 = parts.missing_at(&node).map(|(_, part)| part.size).sum();
    room.take(&node, parts.size().saturating_add(missing));
    let material = id.clone();
    Some(match record.receiving() {
        Some(target) => Command::MoveUpload { material, generation: target.generation, node },
        None => Command::AddReplica { material, node },
    })
}

//! Assigns pending concatenations to nodes and clones missing parts there.
//!
//! A concatenation stays on its node while that node has all parts or can receive the rest. Otherwise another node that
//! has or can get the parts takes over. If there is none, it waits.

use super::node_choice::UploadParts;
use crate::{
    command::Command,
    materials::records::{MaterialRecord, Materials, PendingConcatenations},
    placement::room::Room,
    plan_context::PlanContext,
    state::reader::{StateError, TableReader as _},
};
use microtome_proto::{MaterialId, NodeId};

/// Concatenations examined per round.
const CONCATENATIONS_PER_ROUND: usize = 100;

pub(crate) fn plan(ctx: &PlanContext<'_>, room: &mut Room<'_>) -> Result<Vec<Command>, StateError> {
    let mut commands = Vec::new();
    for id in pending_this_round(ctx)? {
        if commands.len() >= ctx.limits.commands_max {
            break;
        }
        let Some(record) = ctx.view.get_record::<Materials>(&id)? else { continue };
        let Some(parts) = record.pending_parts().map(|parts| UploadParts::read(ctx.view, parts)).transpose()?.flatten()
        else {
            continue;
        };
        let target = record.receiving();
        match target.map(|target| target_status(ctx, &target.node, &parts)) {
            Some(TargetStatus::Usable) => {}
            Some(TargetStatus::MissingParts(node)) => commands.extend(fetch(ctx, &node, &parts)),
            Some(TargetStatus::Unusable) | None => {
                commands.extend(assign_node(ctx, room, &id, &record, &parts));
            }
        }
    }
    commands.truncate(ctx.limits.commands_max);
    Ok(commands)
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
    let is_free = |node: &NodeId| record.replica(node).is_none() && !ctx.observations.failed_recently(id, node);
    let node = parts.nodes(room, ctx.statuses).into_iter().map(|it| it.node).find(is_free)?;
    let missing: u64 = parts.missing_at(&node).map(|(_, part)| part.size).sum();
    room.take(&node, parts.size().saturating_add(missing));
    let material = id.clone();
    Some(match record.receiving() {
        Some(target) => Command::MoveUpload { material, generation: target.generation, node },
        None => Command::AddReplica { material, node },
    })
}

//! Keeps each material at exactly its target number of replicas.

use super::{
    plan_material::{MaterialActions, RevisitReason, examine},
    planner_cache::PlannerCache,
};
use crate::core::{
    command::Command,
    materials::records::Materials,
    placement::{NodeCapacities, PlacementRequest},
    plan_context::PlanContext,
    state::reader::{StateError, TableReader as _},
};
use microtome_proto::{MaterialId, NodeId};
use std::collections::BTreeMap;

pub(crate) fn plan(ctx: &PlanContext<'_>, cache: &mut PlannerCache) -> Result<Vec<Command>, StateError> {
    let copying = cache.refresh(ctx)?;
    let mut commands = gather(ctx, cache.due(RevisitReason::LostAssignments), |found| found.lost)?;
    let drops = gather(ctx, cache.due(RevisitReason::Drops), |found| found.drops)?;
    commands.extend(place_missing(ctx, cache, copying)?);
    commands.extend(drops);
    Ok(commands)
}

/// Collects commands of one kind in material order, up to the limit per round.
fn gather<'m>(
    ctx: &PlanContext<'_>,
    materials: impl Iterator<Item = &'m MaterialId>,
    kind: impl Fn(MaterialActions) -> Vec<Command>,
) -> Result<Vec<Command>, StateError> {
    let mut commands = Vec::new();
    for id in materials {
        if commands.len() >= ctx.limits.commands_max {
            break;
        }
        if let Some(record) = ctx.view.get_record::<Materials>(id)? {
            commands.extend(kind(examine(ctx, id, &record)?));
        }
    }
    commands.truncate(ctx.limits.commands_max);
    Ok(commands)
}

/// Places missing replicas within the limits, materials with the fewest replicas first.
fn place_missing(ctx: &PlanContext<'_>, cache: &mut PlannerCache, copying: usize) -> Result<Vec<Command>, StateError> {
    let limits = ctx.limits;
    let budget = limits.copies_max.saturating_sub(copying).min(limits.commands_max);
    let (mut commands, mut stuck) = (Vec::new(), Vec::new());
    if budget == 0 || cache.lacking().next().is_none() {
        return Ok(commands);
    }
    let mut capacities = NodeCapacities::load(ctx.view, ctx.statuses)?;
    let mut placed = BTreeMap::<MaterialId, Vec<NodeId>>::new();
    let mut free_space_max = capacities.free_space_max(limits.copies_per_node_max);
    for id in cache.lacking() {
        if commands.len() >= budget || free_space_max.is_none() {
            break;
        }
        let Some(record) = ctx.view.get_record::<Materials>(id)? else { continue };
        if free_space_max < Some(record.size) {
            continue;
        }
        let mut placement_request = PlacementRequest::of(id, &record, ctx.statuses);
        for node in placed.get(id).into_iter().flatten() {
            placement_request
                .domains
                .extend(ctx.statuses.get(node).and_then(|status| status.record.failure_domain().cloned()));
            placement_request.taken.push(node.clone());
        }
        if let Some(node) = capacities.place_replica(&placement_request, ctx.observations, limits.copies_per_node_max) {
            placed.entry(id.clone()).or_default().push(node.clone());
            commands.push(Command::AddReplica { material: id.clone(), node });
            free_space_max = capacities.free_space_max(limits.copies_per_node_max);
        } else if !placed.contains_key(id) && capacities.iter().all(|(node, _)| placement_request.taken.contains(node))
        {
            stuck.push(id.clone());
        }
    }
    cache.mark_stuck(stuck);
    Ok(commands)
}

//! Records the damage that nodes report, and clears it after repair.

use crate::{
    data::{
        commands::command::Command,
        encoding::stored_records::StateError,
        records::materials::{Materials, replicas::DamagedReplicas},
        state::reader::TableReader as _,
    },
    storage::nodes::{plan_context::PlanContext, status::NodeStatus},
};
use microtome_proto::{Generation, MaterialId, limits::DAMAGED_MAX, material::ReplicaState};
use std::collections::BTreeMap;

pub(crate) fn plan(ctx: &PlanContext<'_>) -> Result<Vec<Command>, StateError> {
    let mut commands = Vec::new();
    for (node, status) in ctx.statuses.iter() {
        for (material, &generation) in reported_damage(status).into_iter().flatten() {
            let record = ctx.view.get_record::<Materials>(material)?;
            let replica = record.as_ref().and_then(|record| record.replica(node));
            let counts = replica
                .is_some_and(|replica| (replica.state, replica.generation) == (ReplicaState::Verified, generation));
            if counts {
                let (material, node) = (material.clone(), node.clone());
                commands.push(Command::ReplicaDamaged { material, node, generation });
            }
        }
    }
    find_repaired(ctx, &mut commands)?;
    commands.truncate(ctx.limits.commands_max);
    Ok(commands)
}

/// Returns the damaged replicas reported by a node that is up and has reported its inventory.
fn reported_damage<'a>(status: &NodeStatus<'a>) -> Option<&'a BTreeMap<MaterialId, Generation>> {
    status.observation.filter(|observation| status.is_up() && observation.inventory_reported)?.damaged.as_ref()
}

/// Finds replicas that are damaged in the state but no longer reported as damaged.
fn find_repaired(ctx: &PlanContext<'_>, commands: &mut Vec<Command>) -> Result<(), StateError> {
    for entry in ctx.view.scan_records::<DamagedReplicas>(&[], None) {
        let ((node, material), generation) = entry?;
        let is_reported = |reported: &BTreeMap<MaterialId, Generation>| {
            // The report is truncated at the limit, so nothing is known about later ids.
            let is_beyond =
                || reported.len() >= DAMAGED_MAX && reported.last_key_value().is_some_and(|(last, _)| material > *last);
            reported.contains_key(&material) || is_beyond()
        };
        if ctx.statuses.get(&node).and_then(reported_damage).is_none_or(is_reported) {
            continue;
        }
        let Some(record) = ctx.view.get_record::<Materials>(&material)? else { continue };
        if let Some(blake3) = record.blake3 {
            let size = record.size;
            commands.push(Command::ReplicaVerified { material, node, generation, size, blake3 });
        }
    }
    Ok(())
}

//! Keeps the repairs for a node that is briefly away from costing a file of the trash.
//!
//! Their copies, the stand-ins, will be surplus when the node returns. They only take room that is free, and give it
//! back before the trash does.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            cluster::MetaRecord,
            materials::{
                MaterialRecord, Materials,
                replicas::{NotFullyReplicated, ReplicaRecord},
            },
        },
        state::reader::TableReader as _,
    },
    storage::{
        nodes::{plan_context::PlanContext, replicas_in_use::reading_run, status::NodeStatus},
        placement::stand_in_room::{StandIn, has_trash},
    },
};
use microtome_proto::{material::ReplicaState, protocol::ONE_TRASH};

/// For this long after a node's return, the planner may not have dropped the stand-ins for it.
const JUST_BACK_MS: u64 = 60_000;

/// Returns the stand-ins that may go to spare the trash. Those of files in the trash come first.
pub(super) fn find(ctx: &PlanContext<'_>, meta: &MetaRecord) -> Result<Vec<StandIn>, StateError> {
    let is_any_missed = ctx.statuses.iter().any(|(_, status)| is_missed(ctx, status));
    if !is_any_missed || meta.protocol() < ONE_TRASH || !has_trash(ctx.view) {
        return Ok(Vec::new());
    }
    let mut of_removed = Vec::new();
    let mut of_live = Vec::new();
    // That index also has the materials with too many replicas.
    for id in ctx.view.scan_keys::<NotFullyReplicated>(&[], None) {
        let id = id?;
        let Some(file) = ctx.view.get_record::<Materials>(&id)? else { continue };
        for replica in standing_in(ctx, &file) {
            if reading_run(ctx.view, &id, &replica.node)?.is_none() {
                let found = if file.is_deleted() { &mut of_removed } else { &mut of_live };
                let node = replica.node.clone();
                found.push(StandIn { material: id.clone(), node, generation: replica.generation, size: file.size });
            }
        }
    }
    of_removed.append(&mut of_live);
    Ok(of_removed)
}

/// Whether stand-ins for the node may exist.
fn is_missed(ctx: &PlanContext<'_>, status: &NodeStatus<'_>) -> bool {
    let is_just_back = status.observation.is_none_or(|seen| ctx.now_ms.saturating_sub(seen.up_since_ms) < JUST_BACK_MS);
    status.is_briefly_away || (status.counts() && (is_just_back || !status.has_reported_inventory()))
}

/// Returns a file's newest replicas beyond its population, if one of the others is missed and one can be read.
fn standing_in<'r>(ctx: &PlanContext<'_>, file: &'r MaterialRecord) -> Vec<&'r ReplicaRecord> {
    let population = file.spec.population as usize;
    let is_expected = |status: &NodeStatus<'_>| (status.counts() || status.is_briefly_away) && !status.is_draining();
    let mut replicas: Vec<_> = file
        .replicas
        .iter()
        .filter(|replica| matches!(replica.state, ReplicaState::Verified | ReplicaState::Copying))
        .filter(|replica| !replica.is_unordered && replica.replaces.is_none())
        .filter(|replica| ctx.statuses.is(&replica.node, is_expected))
        .collect();
    if replicas.len() <= population || file.is_partial() {
        return Vec::new();
    }
    replicas.sort_by_key(|replica| (replica.state != ReplicaState::Verified, replica.generation));
    let mut newest = replicas.split_off(population);
    let is_safe = replicas.iter().all(|replica| replica.state == ReplicaState::Verified)
        && replicas.iter().any(|replica| ctx.statuses.is(&replica.node, NodeStatus::is_up));
    if !is_safe || !replicas.iter().any(|replica| ctx.statuses.is(&replica.node, |status| is_missed(ctx, status))) {
        return Vec::new();
    }
    newest.retain(|replica| ctx.statuses.is(&replica.node, NodeStatus::is_up));
    newest
}

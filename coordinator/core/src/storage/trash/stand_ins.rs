//! Keeps the repairs for a node that is briefly away from costing a file of the trash.
//!
//! Their copies, the stand-ins, will be surplus when the node returns. They only take room that is free, and give it
//! back before the trash does.

use super::giving_way::KeptBytes;
use crate::materials::write_record::store_change;
use crate::{
    apply_error::ApplyError,
    cluster::{
        id_allocation::meta,
        records::{Meta, MetaRecord},
    },
    materials::records::{MaterialRecord, Materials},
    nodes::status::NodeStatus,
    plan_context::PlanContext,
    replicas::{
        apply::mark_for_deletion,
        records::{NotFullyReplicated, ReplicaRecord},
        surplus::reading_run,
    },
    state::{
        reader::{StateError, StateReader, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{Generation, MaterialId, NodeId, Timestamp, material::ReplicaState, protocol::ONE_TRASH};

/// No stand-in is made for this long after room was lacking. It would take what was freed for other work.
const PAUSE_MS: u64 = 600_000;
/// For this long after a node's return, the planner may not have dropped the stand-ins for it.
const JUST_BACK_MS: u64 = 60_000;

#[derive(Debug, Clone)]
pub(super) struct StandIn {
    pub(super) material: MaterialId,
    pub(super) node: NodeId,
    pub(super) generation: Generation,
    pub(super) size: u64,
}

/// Which room a new stand-in may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StandInRoom {
    /// The trash is empty.
    Any,
    Spare,
    None,
}

impl StandInRoom {
    pub(crate) fn at(view: &dyn StateReader, at: Timestamp) -> Result<Self, StateError> {
        if !has_trash(view) {
            return Ok(Self::Any);
        }
        let meta = view.get_record::<Meta>(&())?.unwrap_or_default();
        let lacked_at = meta.gave_way.map(|last| last.at).max(meta.stand_ins_dropped_at);
        let is_paused = lacked_at.is_some_and(|lacked_at| at.millis_since(lacked_at) < PAUSE_MS);
        Ok(if is_paused { Self::None } else { Self::Spare })
    }
}

fn has_trash(view: &dyn StateReader) -> bool {
    view.scan_keys::<KeptBytes>(&[], None).next().is_some()
}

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

pub(super) fn drop_replicas(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    replicas: &[(MaterialId, NodeId, Generation)],
) -> Result<(), ApplyError> {
    for (material, node, generation) in replicas {
        let change = mark_for_deletion(txn, material, node, *generation);
        match change.and_then(|change| store_change(change, txn, at)) {
            // It has gone, or has become needed.
            Ok(_) | Err(ApplyError::Rejected(..)) => {}
            Err(error) => return Err(error),
        }
    }
    let meta = MetaRecord { stand_ins_dropped_at: Some(at), ..meta(txn)? };
    txn.put::<Meta>(&(), &meta)?;
    Ok(())
}

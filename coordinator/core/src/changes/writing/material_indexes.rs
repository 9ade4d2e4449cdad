//! Writes a material record with the indexes and totals of all subjects.

use super::old_data;
use crate::{
    data::{
        encoding::stored_records::{StateError, Table},
        records::{
            cases::MaterialsByCase,
            holds::ClaimedFiles,
            materials::{
                MaterialRecord, Materials, MaterialsByAge, PendingConcatenations,
                replicas::{
                    DamagedReplicas, IncomingReplicaRecord, IncomingReplicas, NodeTotals, NotFullyReplicated,
                    ReplicasByNode, ReplicasToDelete, TotalsRecord,
                },
            },
            requests::{RequestRecord, Requests},
            retention::MaterialsByExpiry,
            space_files::{MaterialsByHash, MaterialsBySpace},
        },
        state::{
            index_updates::{IndexEntries, reindex},
            reader::TableReader as _,
            since,
            transaction::StateTransaction,
        },
    },
    laboratory::{arrivals, attributes::earlier_values, intake, listing, sources},
    safekeeping::retention::place_periods,
    storage::{
        cluster::id_allocation::meta,
        materials::pending_inspections,
        second_copies,
        spaces::{self, keys::release_key},
        trash,
    },
};
use microtome_proto::{MaterialId, NodeId, material::ReplicaState, protocol::ONE_TRASH};
use std::collections::BTreeSet;

/// Writes or removes a record with its indexes and totals. It checks no rule, and changes no other record.
pub(crate) fn write_with_indexes(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), StateError> {
    match after {
        Some(record) => txn.put::<Materials>(id, record)?,
        None => txn.remove::<Materials>(id),
    }
    if after.is_none_or(MaterialRecord::is_deleted_for_good) {
        earlier_values::forget(txn, id)?;
    }
    match (before.and_then(|record| record.request.as_ref()), after.and_then(|record| record.request.as_ref())) {
        (None, Some(request)) => txn.put::<Requests>(request, &RequestRecord::Material(id.clone()))?,
        (Some(request), None) => txn.remove::<Requests>(request),
        _ => {}
    }
    if let Some(before) = before
        && after.is_none_or(MaterialRecord::is_deleted)
    {
        release_key(txn, id, before)?;
    }
    let protocol = txn.meta()?.protocol();
    reindex(txn, &material_index(id, before, protocol)?, material_index(id, after, protocol)?);
    if before.into_iter().chain(after).any(|record| record.in_place_since.is_some()) {
        place_periods::index(txn, id, after)?;
    }
    listing::scope_index::index_material(txn, id, before, after)?;
    update_totals(txn, before, after)?;
    trash::index::update_totals(txn, before, after)?;
    sources::index::update(txn, id, before, after)?;
    pending_inspections::update_pending(txn, id, before, after)?;
    spaces::quotas::update_totals(txn, before, after)
}

pub(crate) fn material_index(
    id: &MaterialId,
    record: Option<&MaterialRecord>,
    protocol: u32,
) -> Result<IndexEntries, StateError> {
    let mut index = IndexEntries::default();
    let Some(record) = record else { return Ok(index) };
    arrivals::index::add_to_index(&mut index, id, record)?;
    trash::index::add_to_index(&mut index, id, record)?;
    trash::giving_way::add_to_index(&mut index, id, record, protocol)?;
    for claim in &record.spec.lineage.claims {
        index.add::<ClaimedFiles>(&(claim.place.clone(), id.clone()), &())?;
    }
    intake::index::add_to_index(&mut index, id, record)?;
    second_copies::index::add_to_index(&mut index, id, record)?;
    sources::index::add_to_index(&mut index, id, record)?;
    if !record.is_partial() {
        index.add::<MaterialsByAge>(&record.sequence, id)?;
        if let Some(space) = &record.spec.terms.space
            && !record.was_removed()
        {
            index.add::<MaterialsBySpace>(&(space.clone(), record.sequence), id)?;
        }
    }
    // A log of version 0.6.0 can begin with entries from before this index, and must replay to the same state.
    if protocol >= since::HASH_INDEX
        && let Some(key) = hash_index_key(id, record)
    {
        index.add::<MaterialsByHash>(&key, &())?;
    }
    if protocol >= ONE_TRASH {
        arrivals::index::add_removed_copy_to_index(&mut index, id, record)?;
    }
    if let Some(case) = record.spec.terms.case.as_ref().filter(|_| !record.is_deleted()) {
        index.add::<MaterialsByCase>(&(case.clone(), record.sequence), id)?;
    }
    if record.pending_parts().is_some() {
        index.add::<PendingConcatenations>(id, &())?;
    }
    if !record.is_fully_replicated() {
        index.add::<NotFullyReplicated>(id, &())?;
    }
    let expiry = if protocol >= ONE_TRASH { record.expiry() } else { old_data::expiry(record) };
    if let Some(at) = expiry {
        index.add::<MaterialsByExpiry>(&(at, id.clone()), &())?;
    }
    for replica in &record.replicas {
        let key = (replica.node.clone(), id.clone());
        index.add::<ReplicasByNode>(&key, &())?;
        let arriving = |copying| IncomingReplicaRecord {
            generation: replica.generation,
            size: record.size,
            copying,
            is_second_copy: copying && record.awaits_second_copy,
        };
        match replica.state {
            ReplicaState::Receiving => index.add::<IncomingReplicas>(&key, &arriving(false))?,
            ReplicaState::Copying => index.add::<IncomingReplicas>(&key, &arriving(true))?,
            ReplicaState::Verified => {}
            ReplicaState::Damaged => index.add::<DamagedReplicas>(&key, &replica.generation)?,
            ReplicaState::Dropping => index.add::<ReplicasToDelete>(&key, &replica.generation)?,
        }
    }
    Ok(index)
}

fn update_totals(
    txn: &mut StateTransaction<'_>,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), StateError> {
    let contribution = |record: Option<&MaterialRecord>| {
        let visible = record.filter(|record| !record.is_deleted() && !record.is_partial());
        visible.map_or((0, 0), |record| (1, record.size))
    };
    let (old, new) = (contribution(before), contribution(after));
    if old != new {
        let mut meta = meta(txn)?;
        meta.materials = (meta.materials + new.0).saturating_sub(old.0);
        meta.bytes = (meta.bytes + new.1).saturating_sub(old.1);
        txn.put_meta(meta)?;
    }
    let holders = |record: Option<&MaterialRecord>| -> BTreeSet<NodeId> {
        record.into_iter().flat_map(MaterialRecord::verified).map(|replica| replica.node.clone()).collect()
    };
    let size = |record: Option<&MaterialRecord>| record.map_or(0, |record| record.size);
    let (old, new) = (holders(before), holders(after));
    for node in old.symmetric_difference(&new) {
        let totals = txn.get_record::<NodeTotals>(node)?.unwrap_or_default();
        let totals = if new.contains(node) {
            TotalsRecord { replicas: totals.replicas + 1, bytes: totals.bytes + size(after) }
        } else {
            TotalsRecord {
                replicas: totals.replicas.saturating_sub(1),
                bytes: totals.bytes.saturating_sub(size(before)),
            }
        };
        if totals == TotalsRecord::default() {
            txn.remove::<NodeTotals>(node);
        } else {
            txn.put::<NodeTotals>(node, &totals)?;
        }
    }
    Ok(())
}

/// Returns the hash index key of a complete material.
pub(crate) fn hash_index_key(id: &MaterialId, record: &MaterialRecord) -> Option<<MaterialsByHash as Table>::Key> {
    if record.is_deleted() || record.is_partial() {
        return None;
    }
    let hash = record.blake3.clone()?;
    Some((record.spec.terms.space.clone().unwrap_or_default(), hash, id.clone()))
}

//! Writes a material record together with its indexes and totals.

use super::{
    pending_inspections,
    records::{ConcatRole, MaterialRecord, Materials, MaterialsByAge, PendingConcatenations},
    tombstones,
};
use crate::apply_error::ApplyResult;
use crate::materials::change::{Change, ChangedMaterial};
use crate::{
    accounts::{cases, records::MaterialsByCase},
    annotations,
    apply_error::{ApplyError, reject},
    archive, arrivals, attributes,
    cluster::id_allocation::meta,
    deletions,
    holds::{self, records::ClaimedFiles},
    idempotency::{RequestRecord, Requests},
    intake, listing,
    nodes::records::{NodeTotals, TotalsRecord},
    old_data::{since, two_trashes},
    recovery::descriptions,
    replicas::records::{
        DamagedReplicas, IncomingReplicaRecord, IncomingReplicas, NotFullyReplicated, ReplicasByNode, ReplicasToDelete,
    },
    results,
    retention::{place_periods, records::MaterialsByExpiry},
    runs::records::Runs,
    second_copies, sources,
    spaces::{
        self,
        records::{FilesByKey, MaterialsByHash, MaterialsBySpace},
    },
    state::{
        index_updates::{IndexEntries, reindex},
        reader::{StateError, Table, TableReader as _},
        transaction::StateTransaction,
    },
    worklist::{self, records::Topic},
};
use microtome_proto::{
    CaseId, Code, MaterialId, NodeId, Timestamp,
    material::{Content, ReplicaState},
    protocol::ONE_TRASH,
    site::REPLICATED_FROM,
};
use std::collections::BTreeSet;

/// Stores what a rule has decided, and gives its answer.
pub(crate) fn store_change(change: Change, txn: &mut StateTransaction<'_>, at: Timestamp) -> ApplyResult {
    if let Some(ChangedMaterial { id, before, after }) = change.material {
        store_material(txn, at, &id, Some(&before), after)?;
    }
    Ok(change.outcome)
}

/// Writes a material. Its results follow if it is moved, trashed, restored or deleted.
pub(crate) fn store_material(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    after: MaterialRecord,
) -> Result<(), ApplyError> {
    let affects_results = |before: &&MaterialRecord| {
        before.is_deleted_for_good() != after.is_deleted_for_good()
            || before.trashed_until() != after.trashed_until()
            || before.spec.terms.case != after.spec.terms.case
    };
    match before.filter(affects_results) {
        Some(before) if before.is_set_aside() && after.is_deleted_for_good() => {
            store_material_alone(txn, at, id, Some(before), after)
        }
        Some(before) if since::has_grants(txn)? => {
            store_material_alone(txn, at, id, Some(before), after.clone())?;
            results::apply::follow(txn, at, id, before, &after)
        }
        _ => store_material_alone(txn, at, id, before, after),
    }
}

/// Writes a material and enforces these rules:
///
/// - An upload that loses its only node is deleted. A pending concatenation is not, because its parts still exist.
/// - A material on hold is neither deleted nor moved to the trash.
/// - All replicas of a deleted or archived material are marked for deletion. The record of a deleted one is removed with
///   its last replica.
/// - `replaces` is cleared once the replaced replica is gone.
/// - A deleted upload that never completed releases its idempotency key, so that a retry creates a new material.
/// - The parts of a concatenation are deleted once it is complete or deleted.
pub(crate) fn store_material_alone(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    mut after: MaterialRecord,
) -> Result<(), ApplyError> {
    after.follow_bytes();
    second_copies::apply::follow_replicas(&mut after);
    let is_lost = !after.is_complete() && after.uploaded_to().is_none() && after.pending_parts().is_none();
    if is_lost && !after.is_deleted_for_good() {
        after.end(at);
    }
    if let Some(before) = before
        && removes(before, &after)
        && let Some(reason) = before.hold_reason(at)
    {
        return reject(Code::OnHold, reason);
    }
    if after.is_deleted_for_good() || after.is_archived() {
        if after.blake3.is_none() {
            after.request = None;
        }
        for replica in &mut after.replicas {
            replica.state = ReplicaState::Dropping;
        }
    }
    if let Some(before) = before {
        two_trashes::follow_change(txn, id, before, &mut after)?;
        if before.spec.population != after.spec.population {
            after.population_at_source = None;
        }
    }
    holds::claims::update(txn, id, before, &mut after)?;
    // A file in a source can get a replica or a hold unasked: after a restore, or from a standby.
    if after.spec.population == 0 && (!after.replicas.is_empty() || after.hold_reason(at).is_some()) {
        after.spec.population = 1;
    }
    place_periods::note_arrival(txn, at, before, &mut after)?;
    update_idle_timer(at, before, &mut after);
    descriptions::track(txn, at, id, before, &mut after)?;
    let holders: BTreeSet<_> = after.replicas.iter().map(|replica| replica.node.clone()).collect();
    for replica in &mut after.replicas {
        replica.replaces = replica.replaces.take().filter(|from| holders.contains(from));
    }
    let ended = before.and_then(MaterialRecord::pending_parts).filter(|_| after.pending_parts().is_none());
    if let (Some(_), Some(ConcatRole::Final { parts, .. })) = (ended, &mut after.concat) {
        parts.clear();
    }
    archive::tasks::update(txn, at, id, before, &after)?;
    tombstones::record_deletion(txn, at, id, before, &after)?;
    let after = (!after.is_deleted_for_good() || !after.replicas.is_empty()).then_some(after);
    if before == after.as_ref() {
        return Ok(());
    }
    write_with_indexes(txn, id, before, after.as_ref())?;
    if let Some(space) = after.as_ref().and_then(live_in)
        && before.and_then(live_in) != Some(space)
    {
        spaces::first_use::record(txn, space)?;
    }
    intake::apply::update_pending(txn, id, before, after.as_ref())?;
    // A file that returns from the trash is no news for its case.
    if before.is_none_or(|before| !before.was_removed()) {
        announce_arrival(txn, before, after.as_ref())?;
    }
    if after.as_ref().is_none_or(MaterialRecord::is_deleted_for_good) {
        annotations::cleanup::schedule(txn, id)?;
        worklist::apply::forget(txn, &Topic::Material(id.clone()))?;
    }
    if let Some(case) = before.and_then(|record| record.spec.terms.case.as_ref()) {
        cases::remove_case_if_empty(txn, case)?;
    }
    delete_parts(txn, at, id, ended.unwrap_or_default())
}

/// Whether a change takes a material a step towards its end.
fn removes(before: &MaterialRecord, after: &MaterialRecord) -> bool {
    if before.was_removed() {
        return after.is_deleted_for_good() && !before.is_deleted_for_good();
    }
    after.is_deleted() != before.is_deleted() || after.trashed_until() > before.trashed_until()
}

fn announce_arrival(
    txn: &mut StateTransaction<'_>,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), StateError> {
    if let Some(case) = after.and_then(arrived_in).filter(|case| before.and_then(arrived_in) != Some(case)) {
        cases::mark_unread(txn, case)?;
    }
    if let Some(case) = after.and_then(slide_in).filter(|case| before.and_then(slide_in) != Some(case)) {
        cases::reopen(txn, case)?;
    }
    Ok(())
}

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
        attributes::undo::forget(txn, id)?;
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
    deletions::records::update_totals(txn, before, after)?;
    sources::index::update(txn, id, before, after)?;
    pending_inspections::update_pending(txn, id, before, after)?;
    spaces::quotas::update_totals(txn, before, after)
}

/// Returns the space of a material that is not deleted.
fn live_in(record: &MaterialRecord) -> Option<&String> {
    record.spec.terms.space.as_ref().filter(|_| !record.is_deleted())
}

/// Returns the case of a complete upload.
fn arrived_in(record: &MaterialRecord) -> Option<&CaseId> {
    record.spec.terms.case.as_ref().filter(|_| record.is_complete_upload())
}

/// Returns the case of a slide. At a second site, the first site decides the case's state.
pub(super) fn slide_in(record: &MaterialRecord) -> Option<&CaseId> {
    arrived_in(record).filter(|_| {
        matches!(record.content, Some(Content::Slide { .. } | Content::Unreadable { .. }))
            && !record.spec.terms.metadata.contains_key(REPLICATED_FROM)
    })
}

/// Restarts the idle timer when the upload completes or the idle timeout changes.
fn update_idle_timer(at: Timestamp, before: Option<&MaterialRecord>, after: &mut MaterialRecord) {
    let counts = |record: &MaterialRecord| record.spec.terms.idle_s.filter(|_| record.blake3.is_some());
    match counts(after) {
        // The idle period of its place may still ask for its last read.
        None if after.in_place_since.is_some() && before.and_then(counts).is_none() => {}
        None => after.used_at = None,
        idle_s if before.and_then(counts) != idle_s => after.used_at = after.used_at.max(Some(at)),
        Some(_) => {}
    }
}

pub(crate) fn material_index(
    id: &MaterialId,
    record: Option<&MaterialRecord>,
    protocol: u32,
) -> Result<IndexEntries, StateError> {
    let mut index = IndexEntries::default();
    let Some(record) = record else { return Ok(index) };
    arrivals::records::add_to_index(&mut index, id, record)?;
    deletions::records::add_to_index(&mut index, id, record)?;
    deletions::giving_way::add_to_index(&mut index, id, record, protocol)?;
    for claim in &record.spec.lineage.claims {
        index.add::<ClaimedFiles>(&(claim.place.clone(), id.clone()), &())?;
    }
    intake::records::add_to_index(&mut index, id, record)?;
    second_copies::records::add_to_index(&mut index, id, record)?;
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
        arrivals::records::add_removed_copy_to_index(&mut index, id, record)?;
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
    let expiry = if protocol >= ONE_TRASH { record.expiry() } else { two_trashes::expiry(record) };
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

/// Deletes the parts still claimed by a material that is now complete or deleted.
pub(crate) fn delete_parts(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    material: &MaterialId,
    parts: &[MaterialId],
) -> Result<(), ApplyError> {
    for part in parts {
        let Some(before) = txn.get_record::<Materials>(part)? else { continue };
        if before.taken_by() == Some(material) {
            let concat = Some(ConcatRole::Partial { taken_by: None });
            let after = MaterialRecord { concat, ..before.ended(at) };
            store_material(txn, at, part, Some(&before), after)?;
        }
    }
    Ok(())
}

/// Deletes a material for good. Returns whether it existed.
pub(crate) fn discard(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    material: &MaterialId,
) -> Result<bool, ApplyError> {
    let Some(before) = txn.get_record::<Materials>(material)? else { return Ok(false) };
    let after = if before.is_deleted_for_good() { before.clone() } else { before.ended(at) };
    store_material(txn, at, material, Some(&before), after)?;
    Ok(true)
}

/// Loads a material, or rejects the command if it is missing or deleted.
pub(crate) fn require_material(
    txn: &StateTransaction<'_>,
    material: &MaterialId,
) -> Result<MaterialRecord, ApplyError> {
    match txn.get_record::<Materials>(material)? {
        Some(record) if record.is_deleted() => reject(Code::Gone, format!("material {material} was deleted")),
        Some(record) => Ok(record),
        None => reject(Code::NotFound, format!("there is no material {material}")),
    }
}

/// Like [`require_material`], but also one that the trash keeps, whose copies are looked after like any others.
pub(crate) fn require_stored(txn: &StateTransaction<'_>, material: &MaterialId) -> Result<MaterialRecord, ApplyError> {
    match txn.get_record::<Materials>(material)? {
        Some(record) if !record.is_deleted_for_good() => Ok(record),
        _ => require_material(txn, material),
    }
}

/// Loads a complete material that no pipeline, run or concatenation manages.
pub(crate) fn require_complete(txn: &StateTransaction<'_>, id: &MaterialId) -> Result<MaterialRecord, ApplyError> {
    let record = require_material(txn, id)?;
    if record.is_partial() {
        return reject(Code::NotFound, format!("there is no material {id}"));
    }
    if let Some(pipeline) = &record.package_of {
        return reject(Code::Conflict, format!("{id} is the package of pipeline {pipeline}"));
    }
    if let Some(origin) = &record.origin
        && txn.get_record::<Runs>(&origin.run)?.is_some_and(|run| run.ended_at.is_none())
    {
        return reject(Code::Conflict, format!("{id} is an output of {}: wait until that run has ended", origin.run));
    }
    if !record.is_complete() {
        return reject(Code::Conflict, format!("{id} is still being uploaded: wait, or delete the upload"));
    }
    Ok(record)
}

/// Releases the key of a deleted material.
pub(crate) fn release_key(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    before: &MaterialRecord,
) -> Result<(), StateError> {
    let (Some(space), Some(key)) = (&before.spec.terms.space, &before.spec.terms.key) else { return Ok(()) };
    let location = (space.clone(), key.clone());
    if txn.get_record::<FilesByKey>(&location)?.as_ref() == Some(id) {
        txn.remove::<FilesByKey>(&location);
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

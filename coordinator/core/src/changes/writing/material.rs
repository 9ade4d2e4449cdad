//! Writes a material record, and lets each subject that it concerns follow.

use super::{material_indexes::write_with_indexes, old_data, results};
use crate::{
    data::{
        commands::apply_error::{ApplyError, ApplyResult, reject},
        encoding::stored_records::StateError,
        records::{
            materials::{ConcatRole, MaterialRecord, Materials},
            worklist::Topic,
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::{annotations, cases, intake, listing::first_use_of_space, notes},
    safekeeping::{archive, holds, recovery::descriptions, retention::place_periods},
    storage::{
        materials::{
            change::{Change, ChangedMaterial},
            tombstones,
        },
        second_copies,
    },
};
use microtome_proto::{
    CaseId, Code, MaterialId, Timestamp,
    material::{Content, ReplicaState},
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
            results::follow(txn, at, id, before, &after)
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
    second_copies::changes::follow_replicas(&mut after);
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
        old_data::follow_change(txn, id, before, &mut after)?;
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
        first_use_of_space::record(txn, space)?;
    }
    intake::index::update_pending(txn, id, before, after.as_ref())?;
    // A file that returns from the trash is no news for its case.
    if before.is_none_or(|before| !before.was_removed()) {
        announce_arrival(txn, before, after.as_ref())?;
    }
    if after.as_ref().is_none_or(MaterialRecord::is_deleted_for_good) {
        annotations::cleanup::schedule(txn, id)?;
        notes::forget(txn, &Topic::Material(id.clone()))?;
    }
    if let Some(case) = before.and_then(|record| record.spec.terms.case.as_ref()) {
        cases::apply::remove_case_if_empty(txn, case)?;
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
        cases::apply::mark_unread(txn, case)?;
    }
    if let Some(case) = after.and_then(slide_in).filter(|case| before.and_then(slide_in) != Some(case)) {
        cases::apply::reopen(txn, case)?;
    }
    Ok(())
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
pub(crate) fn slide_in(record: &MaterialRecord) -> Option<&CaseId> {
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

//! Erases files and cases.

use super::runs;
use crate::{
    changes::{
        removal::Deleter,
        trash,
        writing::{material::discard, material_indexes::write_with_indexes},
    },
    compute::results::dependents::Dependents,
    data::{
        commands::{apply_error::ApplyError, deletions::Way},
        encoding::stored_records::StateError,
        records::{
            actor::Actor, cases::Cases, materials::Materials, recovery::ChangedSinceBackup, second_sites::Conflicts,
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
        wording::some_of::some_of,
    },
    laboratory::listing::runs_on::runs_on,
    people::accounts::grant_ending,
    safekeeping::{
        audit::{events::AuditEvent, log::append},
        erasure::ERASED,
    },
    storage::{
        cluster::id_allocation::next_counter,
        materials::same_bytes::{hash_of, same_bytes},
    },
};
use microtome_proto::{CaseId, MaterialId, RunId, Timestamp, share::ShareTarget};
use std::collections::BTreeSet;

pub(crate) fn erase(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    by: &Actor,
    cases: &[CaseId],
    materials: &[MaterialId],
) -> Result<(), ApplyError> {
    let mut affected = Vec::new();
    for id in materials {
        affected.extend(delete_file(txn, at, by, id)?);
    }
    let mut gone = BTreeSet::from_iter(materials.iter().cloned());
    runs::erase_texts(txn, affected, &mut gone)?;
    for id in &gone {
        blank_record(txn, id)?;
        txn.remove::<ChangedSinceBackup>(id);
    }
    for id in cases {
        append(txn, at, by.clone(), AuditEvent::new("erase_case", id))?;
        if txn.get_record::<Cases>(id)?.is_some_and(|case| case.deleted_at.is_none()) {
            trash::cases::delete(txn, Deleter::new(at, Some(by), &Way::ForGood), id)?;
        }
        trash::cases::take(txn, id)?;
    }
    grant_ending::remove_where(txn, |share| match &share.target {
        ShareTarget::Case(id) => cases.contains(id),
        ShareTarget::Material(id) => gone.contains(id),
        ShareTarget::Space(_) | ShareTarget::AllSpaces => false,
    })?;
    remove_conflicts(txn, &gone.iter().map(MaterialId::as_str).chain(cases.iter().map(CaseId::as_str)).collect())?;
    next_counter(txn, |meta| &mut meta.erasure_last)?;
    Ok(())
}

/// Returns the runs that have read or made it.
fn delete_file(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    by: &Actor,
    id: &MaterialId,
) -> Result<Vec<RunId>, ApplyError> {
    let mut affected = runs_on(txn, id)?;
    runs::cancel_unfinished(txn, at, &affected)?;
    if let Some(file) = txn.get_record::<Materials>(id)? {
        let dependents = Dependents::with_kept(txn, id, &file)?;
        affected.extend(dependents.runs.into_iter().map(|(run, _)| run));
        affected.extend(file.origin.as_ref().map(|origin| origin.run.clone()));
        if !file.is_deleted_for_good() {
            trash::apply::delete(txn, Deleter::new(at, Some(by), &Way::ForGood), id)?;
        }
        // Results that a standby has set aside do not follow by themselves.
        for result in dependents.files.keys() {
            discard(txn, at, result)?;
        }
    }
    // Whoever asks later who has seen it must still find the readers of its copies.
    let copies = same_bytes(txn, &BTreeSet::from_iter(hash_of(txn, id)?))?;
    let detail = if copies.is_empty() { String::new() } else { format!("same bytes: {}", some_of(&copies)) };
    append(txn, at, by.clone(), AuditEvent::new("erase_material", id).with(detail))?;
    Ok(affected)
}

/// A deleted file's record stays until its last replica is gone, and a node may be away for long.
fn blank_record(txn: &mut StateTransaction<'_>, id: &MaterialId) -> Result<(), StateError> {
    let Some(before) = txn.get_record::<Materials>(id)? else { return Ok(()) };
    let mut after = before.clone();
    ERASED.clone_into(&mut after.spec.name);
    after.spec.terms.key = None;
    after.spec.terms.metadata.clear();
    after.spec.lineage.path = None;
    after.spec.lineage.parts.clear();
    after.spec.lineage.departed_from = None;
    after.content = None;
    after.dicom = None;
    after.intake = None;
    after.source = None;
    after.respell_state(|stored| stored.set_aside = None);
    write_with_indexes(txn, id, Some(&before), Some(&after))
}

/// A conflict names what it is about with its id.
fn remove_conflicts(txn: &mut StateTransaction<'_>, ids: &BTreeSet<&str>) -> Result<(), StateError> {
    for (key, conflict) in txn.scan_records::<Conflicts>(&[], None).collect::<Result<Vec<_>, _>>()? {
        if conflict.text.split(|letter: char| !letter.is_alphanumeric() && letter != '-').any(|word| ids.contains(word))
        {
            txn.remove::<Conflicts>(&key);
        }
    }
    Ok(())
}

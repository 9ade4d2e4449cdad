//! Completes an upload, and publishes it under its key.

use super::repeats;
use crate::{
    changes::{
        old_data::two_trashes,
        removal::{Deleter, remove, remove_refused},
        writing::material::store_material,
    },
    compute::schedules,
    data::{
        commands::apply_error::ApplyError,
        records::{
            actor::Actor,
            deletions::OVERWRITE_GRACE_MS,
            materials::{MaterialRecord, Materials, spec::MaterialSpec},
            notifications::NotificationSubject,
            space_files::FilesByKey,
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::{arrivals, notifications},
    safekeeping::audit::{
        events::AuditEvent,
        log::{append, append_automatic},
    },
    storage::{
        cluster::id_allocation::meta,
        spaces::{
            admission::{Refusal, check_precondition},
            quotas::check_quota,
        },
    },
};
use microtome_proto::{MaterialId, Timestamp, deletion::DeletionKind, material::Owner};

/// Refuses an upload whose size has just become known, if it exceeds a quota. The caller stores the material.
pub(crate) fn admit_size(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    upload: &mut MaterialRecord,
) -> Result<Option<Refusal>, ApplyError> {
    let fits = check_quota(txn, &upload.spec.terms, upload.spec.owner.as_ref(), upload.size);
    refuse_unless(txn, at, id, upload, fits)
}

fn refuse_unless(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    upload: &mut MaterialRecord,
    admitted: Result<(), ApplyError>,
) -> Result<Option<Refusal>, ApplyError> {
    let Err(ApplyError::Rejected(code, detail)) = admitted else { return admitted.map(|()| None) };
    if since::has_one_trash(txn)? {
        upload.refused_for = Some(code);
        remove_refused(txn, at, id, upload)?;
    } else {
        upload.end(at);
    }
    Ok(Some(Refusal { code, detail }))
}

/// Makes an upload that has its hash live, and publishes it under its key. Refuses it if the key's precondition fails.
/// The caller stores the material.
pub(crate) fn complete_upload(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    after: &mut MaterialRecord,
) -> Result<Option<Refusal>, ApplyError> {
    if since::has_one_trash(txn)? {
        after.restart_own_period(at);
    }
    let mut admitted = check_precondition(txn, &after.spec.terms);
    if admitted.is_ok() && after.is_complete_upload() && meta(txn)?.protocol() >= since::LINEAGES {
        admitted = repeats::take_in(txn, at, id, after);
    }
    if let Some(refusal) = refuse_unless(txn, at, id, after, admitted)? {
        return Ok(Some(refusal));
    }
    if let Some(to) = after.spec.notify.take() {
        let subject = NotificationSubject::File { name: after.spec.name.clone(), size: after.size, refused: None };
        notifications::enqueue(txn, at, &[to], &subject)?;
    }
    // Run outputs are published when the run finishes.
    if after.origin.is_none() {
        publish(txn, at, id, &after.spec, after.spec.lineage.continues.as_ref())?;
    }
    Ok(None)
}

/// Makes a file visible under its key and retires the file that it replaces.
pub(crate) fn publish(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    spec: &MaterialSpec,
    continues: Option<&MaterialId>,
) -> Result<(), ApplyError> {
    let terms = &spec.terms;
    let Some(space) = &terms.space else { return Ok(()) };
    schedules::triggers::file_arrived(txn, at, space, terms.key.as_deref())?;
    let Some(key) = &terms.key else { return Ok(()) };
    let location = (space.clone(), key.clone());
    if let Some(old) = txn.get_record::<FilesByKey>(&location)?
        && let Some(record) = txn.get_record::<Materials>(&old)?
    {
        if continues == Some(&old) {
            // It stays until the two have been compared.
            store_material(txn, at, &old, Some(&record), MaterialRecord { left_key_at: Some(at), ..record.clone() })?;
        } else if record.source.is_some() {
            // Nothing overwrites a file in a source, so it only makes room.
            let other_key = arrivals::repeats::second_key(key, None, old.as_str());
            let mut moved = record.clone();
            moved.spec.terms.key = Some(other_key.clone());
            store_material(txn, at, &old, Some(&record), moved)?;
            txn.put::<FilesByKey>(&(space.clone(), other_key), &old)?;
        } else {
            retire_overwritten(txn, at, spec.owner.as_ref(), &old, &record)?;
        }
    }
    Ok(txn.put::<FilesByKey>(&location, id)?)
}

pub(crate) fn retire_overwritten(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    by: Option<&Owner>,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<(), ApplyError> {
    let by = by.map_or("", |owner| &owner.name);
    if meta(txn)?.protocol() >= since::FULLER_ENTRIES {
        let name = if by.is_empty() { "(administrator)" } else { by };
        let uploader = Actor { name: name.to_owned(), user: None, address: String::new() };
        append(txn, at, uploader, AuditEvent::new("overwrite_material", id))?;
    }
    if !since::has_one_trash(txn)? {
        return two_trashes::overwrite(txn, at, by, id, record);
    }
    let deleter = Deleter { by, at_least_ms: OVERWRITE_GRACE_MS, ..Deleter::automatic(at) };
    if record.hold_reason(at).is_none()
        && let Some(deletion) = remove(txn, deleter, DeletionKind::Overwritten, id, record)?
    {
        let event = AuditEvent::new("trash_material", id).with(format!("overwritten, {deletion}"));
        return Ok(append_automatic(txn, at, event)?);
    }
    // A held file cannot be removed. It stays live without its key, and is due as soon as the hold ends.
    let mut waiting = MaterialRecord { left_key_at: Some(at), ..record.clone() };
    waiting.spec.terms.expires_at = Some(at.plus_millis(OVERWRITE_GRACE_MS));
    store_material(txn, at, id, Some(record), waiting)
}

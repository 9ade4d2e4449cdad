//! The rules for removing a file before protocol 11.
//!
//! There was a second trash, in which a file stayed [hidden](crate::changes::old_data::hidden) for 24 hours. Expiry was final, and an undo
//! ended a file's links.

use crate::{
    changes::{
        removal::{Deleter, is_copy, is_in_deleted_case, remove},
        writing::{
            material::{discard, store_material},
            old_data::{end_being_aside, expiry, own_expiry},
            results,
        },
    },
    compute::finished_files::require_complete,
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
        },
        encoding::stored_records::StateError,
        records::{
            deletions::OVERWRITE_GRACE_MS,
            materials::{MaterialRecord, Materials, state::FileState},
            space_files::FilesByKey,
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    people::accounts::grant_ending,
    safekeeping::{
        audit::{events::AuditEvent, log::append_automatic},
        second_sites::lookup::keep_s,
    },
    storage::{materials::lookup::require_material, spaces::keys::release_key},
};
use microtome_proto::{CaseId, Code, MaterialId, Timestamp, deletion::DeletionKind, share::ShareTarget};
use std::collections::BTreeSet;

const HIDDEN_FOR_S: u64 = 24 * 3_600;

pub(crate) fn hide(txn: &mut StateTransaction<'_>, at: Timestamp, id: &MaterialId) -> ApplyResult {
    let before = require_complete(txn, id)?;
    release_key(txn, id, &before)?;
    let kept_s = match keep_s(txn, &before.spec.terms)? {
        Some(of_second_site) if is_copy(txn, id, &before)? => of_second_site,
        _ => HIDDEN_FOR_S,
    };
    let mut after = before.clone();
    after.set_trashed_until(before.trashed_until().or(Some(at.plus_millis(kept_s * 1_000))));
    after.left_key_at = before.left_key_at.or(since::has_grants(txn)?.then_some(at));
    after.request = None;
    store_material(txn, at, id, Some(&before), after)?;
    Ok(Outcome::Done)
}

pub(crate) fn unhide(txn: &mut StateTransaction<'_>, at: Timestamp, id: &MaterialId) -> Result<(), ApplyError> {
    let before = require_complete(txn, id)?;
    let mut after = before.clone();
    if !before.is_trashed() {
        // A held file was set aside without being in the trash.
        end_being_aside(txn, id, &mut after)?;
        return store_material(txn, at, id, Some(&before), after);
    }
    if since::has_grants(txn)? {
        results::check_restore(txn, id, &before)?;
    }
    if let (Some(space), Some(key)) = (&before.spec.terms.space, &before.spec.terms.key) {
        let location = (space.clone(), key.clone());
        if txn.get_record::<FilesByKey>(&location)?.is_some() {
            let detail = format!("another file is now stored under '{key}' in the space '{space}': delete it first");
            return reject(Code::Conflict, detail);
        }
        txn.put::<FilesByKey>(&location, id)?;
    }
    after.set_trashed_until(None);
    after.left_key_at = None;
    store_material(txn, at, id, Some(&before), after)
}

/// Deleting a hidden file was final.
pub(crate) fn is_deleted_twice(txn: &StateTransaction<'_>, file: &MaterialRecord) -> Result<bool, StateError> {
    Ok(file.is_trashed() && !is_in_deleted_case(txn, file)?)
}

/// Such a file was hidden again after an undo.
pub(crate) fn stay_hidden(before: &MaterialRecord, after: &mut MaterialRecord) {
    let Some(removal) = before.removal() else { return };
    after.respell_state(|stored| {
        stored.trashed_until = removal.was_hidden.then_some(removal.until);
        stored.set_aside.clone_from(&removal.former_place);
    });
}

/// Ends the links of files that have returned, unless protocol 11 applies.
pub(crate) fn end_links(txn: &mut StateTransaction<'_>, files: &BTreeSet<MaterialId>) -> Result<(), StateError> {
    if !files.is_empty() && !since::has_one_trash(txn)? {
        grant_ending::remove_where(
            txn,
            |share| matches!(&share.target, ShareTarget::Material(id) if files.contains(id)),
        )?;
    }
    Ok(())
}

pub(crate) fn end_links_of_case(txn: &mut StateTransaction<'_>, id: &CaseId) -> Result<(), StateError> {
    grant_ending::remove_where(txn, |share| share.target == ShareTarget::Case(id.clone())).map(drop)
}

/// Retires a file whose key another has taken.
pub(crate) fn overwrite(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    by: &str,
    id: &MaterialId,
    file: &MaterialRecord,
) -> Result<(), ApplyError> {
    let kept_ms = keep_s(txn, &file.spec.terms)?.map(|seconds| seconds * 1_000);
    let is_held = file.hold_reason(at).is_some();
    if kept_ms.is_none() && !is_held && keep_overwritten(txn, at, by, id, file)? {
        return Ok(());
    }
    let deadline = at.plus_millis(kept_ms.unwrap_or(OVERWRITE_GRACE_MS));
    let mut after = MaterialRecord { left_key_at: since::has_grants(txn)?.then_some(at), ..file.clone() };
    if kept_ms.is_some() && !is_held {
        after.set_trashed_until(Some(deadline));
        after.request = None;
    } else {
        after.spec.terms.expires_at =
            Some(file.spec.terms.expires_at.map_or(deadline, |earlier| earlier.min(deadline)));
    }
    store_material(txn, at, id, Some(file), after)
}

/// Returns whether the trash took it.
fn keep_overwritten(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    by: &str,
    id: &MaterialId,
    file: &MaterialRecord,
) -> Result<bool, ApplyError> {
    if file.is_trashed() {
        return Ok(false);
    }
    let deleter = Deleter { by, ..Deleter::automatic(at) };
    let Some(deletion) = remove(txn, deleter, DeletionKind::Overwritten, id, file)? else { return Ok(false) };
    append_automatic(txn, at, AuditEvent::new("trash_material", id).with(format!("overwritten, {deletion}")))?;
    Ok(true)
}

pub(crate) fn expire(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    deadline: Timestamp,
) -> Result<(), ApplyError> {
    let Some(file) = txn.get_record::<Materials>(id)? else { return Ok(()) };
    if expiry(&file) != Some(deadline) || keep_after_hold(txn, at, id, &file)? || keep_hidden(txn, at, id, &file)? {
        return Ok(());
    }
    discard(txn, at, id)?;
    let detail = format!("{}, {} bytes, created {}", file.spec.name, file.size, file.created_at);
    Ok(append_automatic(txn, at, AuditEvent::new("expire_material", id).with(detail))?)
}

/// Moves an overwritten file that has outlasted its key to the trash. Returns whether that took it.
fn keep_after_hold(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    file: &MaterialRecord,
) -> Result<bool, ApplyError> {
    let Some(left_at) = file.left_key_at else { return Ok(false) };
    let is_overwritten = file.spec.terms.expires_at == Some(left_at.plus_millis(OVERWRITE_GRACE_MS))
        && matches!(file.state, FileState::Receiving | FileState::Live);
    if !is_overwritten || txn.meta()?.keep_deleted_s.is_none() {
        return Ok(false);
    }
    let mut lasting = file.clone();
    lasting.spec.terms.expires_at = None;
    store_material(txn, at, id, Some(file), lasting)?;
    keep_overwritten(txn, at, "", id, &require_material(txn, id)?)
}

/// Moves a file whose 24 hours are over to the other trash. Returns whether it stays.
fn keep_hidden(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    file: &MaterialRecord,
) -> Result<bool, ApplyError> {
    let is_over = !file.was_removed() && file.trashed_until().is_some_and(|until| until <= at);
    let has_expired = own_expiry(file).is_some_and(|end| end <= at);
    if !is_over || has_expired || txn.meta()?.keep_deleted_s.is_none() {
        return Ok(false);
    }
    // A second site had its own period, and a completed slide lives on in its successor.
    if keep_s(txn, &file.spec.terms)?.is_some() || file.spec.lineage.completed_by.is_some() {
        return Ok(false);
    }
    // It shares the fate of its input, whose time ends with its own.
    if results::follows_trashed_input(txn, id, file)? {
        return Ok(true);
    }
    let Some(deletion) = remove(txn, Deleter::automatic(at), DeletionKind::Files, id, file)? else { return Ok(false) };
    append_automatic(txn, at, AuditEvent::new("delete_material", id).with(format!("after 24 hours, {deletion}")))?;
    Ok(true)
}

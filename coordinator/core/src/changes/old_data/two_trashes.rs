//! The rules for removing a file before protocol 11.
//!
//! There was a second trash, in which a file stayed [hidden](super::hidden) for 24 hours. Expiry was final, and an undo
//! ended a file's links.

use super::since;
use crate::{
    accounts::cases::check_case_exists,
    apply_error::{ApplyError, ApplyResult, reject},
    arrivals::settle::keep_listed,
    audit::{events::AuditEvent, log::append_automatic},
    cluster::id_allocation::next_counter,
    deletions::{
        records::FormerPlace,
        removing::{Deleter, is_copy, is_in_deleted_case, remove},
    },
    materials::{
        records::{MaterialRecord, Materials},
        state::FileState,
        write_record::{discard, release_key, require_complete, require_material, store_material},
    },
    outcome::Outcome,
    results,
    retention::lifetime::Lifetime,
    second_sites::records::keep_s,
    shares,
    spaces::{admit_and_publish::OVERWRITE_GRACE_MS, records::FilesByKey},
    standby::set_aside::show_work_again,
    state::{
        reader::{StateError, TableReader as _},
        transaction::StateTransaction,
    },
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
        results::apply::check_restore(txn, id, &before)?;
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

/// Returns what a result became when its input was hidden or shown again, with the action for the audit log.
pub(crate) fn follow_input(
    at: Timestamp,
    result: &MaterialRecord,
    input_before: &MaterialRecord,
    input: &MaterialRecord,
    other_input_until: Option<Timestamp>,
) -> Option<(MaterialRecord, &'static str)> {
    let is_held = result.hold_reason(at).is_some();
    let until = match input.trashed_until() {
        _ if result.was_removed() => return None,
        // A result that was hidden by itself stays so.
        None if result.trashed_until() != input_before.trashed_until() => return None,
        None if is_held => None,
        None => other_input_until,
        Some(_) if is_held => return None,
        Some(until) => result.trashed_until().or(Some(until)),
    };
    let mut after = result.clone();
    after.set_trashed_until(until);
    Some((after, if until.is_some() { "trash_material" } else { "restore_material" }))
}

/// Deleting a hidden file was final.
pub(crate) fn is_deleted_twice(txn: &StateTransaction<'_>, file: &MaterialRecord) -> Result<bool, StateError> {
    Ok(file.is_trashed() && !is_in_deleted_case(txn, file)?)
}

/// Returns when a file was to expire. An upload could expire on its way, and a file in the trash before its time.
pub(crate) fn expiry(file: &MaterialRecord) -> Option<Timestamp> {
    file.after_hold(Lifetime::own(file).end().into_iter().chain(file.trashed_until()).min()?)
}

/// The trash promised no more than a file's own expiry.
pub(crate) fn within_own_expiry(file: &MaterialRecord, until: Timestamp) -> Timestamp {
    own_expiry(file).map_or(until, |end| end.min(until))
}

fn own_expiry(file: &MaterialRecord) -> Option<Timestamp> {
    file.after_hold(Lifetime::own(file).end()?)
}

/// A hidden file that followed its case or input into the trash kept its earlier end.
pub(crate) fn keep_hidden_end(before: &MaterialRecord, after: &mut MaterialRecord) {
    if let FileState::Removed(removal) = &mut after.state
        && let Some(until) = before.trashed_until().filter(|until| *until > removal.at)
    {
        removal.until = until;
        removal.was_hidden = true;
    }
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
        shares::apply::remove_where(
            txn,
            |share| matches!(&share.target, ShareTarget::Material(id) if files.contains(id)),
        )?;
    }
    Ok(())
}

pub(crate) fn end_links_of_case(txn: &mut StateTransaction<'_>, id: &CaseId) -> Result<(), StateError> {
    shares::apply::remove_where(txn, |share| share.target == ShareTarget::Case(id.clone())).map(drop)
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
    if results::apply::follows_trashed_input(txn, id, file)? {
        return Ok(true);
    }
    let Some(deletion) = remove(txn, Deleter::automatic(at), DeletionKind::Files, id, file)? else { return Ok(false) };
    append_automatic(txn, at, AuditEvent::new("delete_material", id).with(format!("after 24 hours, {deletion}")))?;
    Ok(true)
}

/// Hides a file at a standby. A held one could not be in the trash, and expired after its hold instead.
pub(crate) fn set_aside(at: Timestamp, until: Timestamp, former: FormerPlace, file: &mut MaterialRecord) {
    let is_held = file.hold_reason(at).is_some();
    file.spec.terms.expires_at = is_held.then_some(until);
    file.respell_state(|stored| {
        stored.kept = None;
        stored.set_aside = Some(former);
        stored.trashed_until = (!is_held).then_some(until);
    });
}

/// Makes a hidden file that was set aside an ordinary one, if a change moves it or shows it again.
pub(crate) fn follow_change(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    before: &MaterialRecord,
    after: &mut MaterialRecord,
) -> Result<(), ApplyError> {
    if has_place(after) || (before.is_trashed() && !after.is_trashed()) {
        end_being_aside(txn, id, after)?;
    }
    Ok(())
}

fn has_place(file: &MaterialRecord) -> bool {
    file.spec.terms.case.is_some() || file.spec.terms.space.is_some()
}

fn end_being_aside(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    file: &mut MaterialRecord,
) -> Result<(), ApplyError> {
    let Some(former) = file.former_place().cloned() else { return Ok(()) };
    file.respell_state(|stored| stored.set_aside = None);
    file.sequence = next_counter(txn, |meta| &mut meta.material_last)?;
    file.spec.terms.expires_at = None;
    if !has_place(file) && check_case_exists(txn, former.case.as_ref()).is_ok() {
        file.spec.owner = former.owner;
        file.spec.terms.case = former.case;
        file.spec.terms.space = former.space;
        file.spec.terms.key = former.key;
        keep_listed(txn, id, file)?;
    }
    Ok(show_work_again(txn, id)?)
}

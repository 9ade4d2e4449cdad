//! What the rules before protocol 11 add to the writing of a file that is removed.

use crate::{
    data::{
        commands::apply_error::ApplyError,
        encoding::{
            key_encoding,
            stored_records::{StateError, Table as _},
        },
        records::{
            annotations::{AnnotationHistory, AnnotationsById},
            materials::{MaterialRecord, removal::FormerPlace, state::FileState},
            worklist::{Notes, Notices, SlideReaders, Topic},
        },
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    laboratory::{arrivals::index::keep_listed, cases::apply::check_case_exists},
    safekeeping::retention::lifetime::Lifetime,
    storage::cluster::id_allocation::next_counter,
};
use microtome_proto::{MaterialId, Timestamp};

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

/// Returns when a file was to expire. An upload could expire on its way, and a file in the trash before its time.
pub(crate) fn expiry(file: &MaterialRecord) -> Option<Timestamp> {
    file.after_hold(Lifetime::own(file).end().into_iter().chain(file.trashed_until()).min()?)
}

/// The trash promised no more than a file's own expiry.
pub(crate) fn within_own_expiry(file: &MaterialRecord, until: Timestamp) -> Timestamp {
    own_expiry(file).map_or(until, |end| end.min(until))
}

pub(crate) fn own_expiry(file: &MaterialRecord) -> Option<Timestamp> {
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

pub(crate) fn end_being_aside(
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

/// Writes the annotations and notes of a returning file again, because a standby learns only of what is written.
pub(crate) fn show_work_again(txn: &mut StateTransaction<'_>, id: &MaterialId) -> Result<(), StateError> {
    for tag in [AnnotationsById::TAG, AnnotationHistory::TAG, Notes::TAG, SlideReaders::TAG] {
        let prefix = [vec![tag], key_encoding::material(id)].concat();
        for (key, record) in txn.scan(&prefix, None).collect::<Result<Vec<_>, _>>()? {
            txn.set_stored(key, Some(record));
        }
    }
    let topic = Topic::Material(id.clone());
    for ((_, number), note) in txn.scan_records::<Notes>(&topic.prefix(), None).collect::<Result<Vec<_>, _>>()? {
        if let Some(user) = note.content.to
            && txn.get_record::<Notices>(&(user.clone(), number))?.is_some()
        {
            txn.put::<Notices>(&(user, number), &topic)?;
        }
    }
    Ok(())
}

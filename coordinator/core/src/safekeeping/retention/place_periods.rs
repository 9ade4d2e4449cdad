//! The periods of cases and spaces, and the index of when they end each file.
//!
//! No file's record has a copy of them. The index only says when to look: after a change of a period it catches up in
//! small steps, and an expiry asks the place itself.

use super::lifetime::Lifetime;
use crate::{
    data::{
        commands::{command::Command, retention::RetentionCommand},
        encoding::stored_records::StateError,
        records::{
            cases::Cases,
            materials::{MaterialRecord, Materials},
            retention::{ChangedPeriods, EndsWithPlace, ExpiringWithPlace},
            spaces::{CaseOrSpace, Spaces},
        },
        state::{
            reader::{StateReader, TableReader as _},
            since,
            transaction::StateTransaction,
        },
    },
    laboratory::periods::Periods,
    safekeeping::files_in_place::files_in,
};
use microtome_proto::{MaterialId, Timestamp, material::StorageOptions};

/// Number of files that one command indexes again.
const STEP: usize = 1_000;

/// Adds the expiry that a file with these terms would get from its place if it arrived at this time.
pub fn fill_in(view: &dyn StateReader, at: Timestamp, terms: &mut StorageOptions) -> Result<(), StateError> {
    let Some(place) = CaseOrSpace::of(terms) else { return Ok(()) };
    let periods = Periods::of(view, &place)?;
    terms.expires_at =
        terms.expires_at.or(periods.period_s.map(|seconds| at.plus_millis(seconds.saturating_mul(1_000))));
    terms.idle_s = terms.idle_s.or(periods.idle_s);
    Ok(())
}

/// Notes when a file that is about to be stored comes under the periods of a place: by upload, move or undo.
pub(crate) fn note_arrival(
    txn: &StateTransaction<'_>,
    at: Timestamp,
    before: Option<&MaterialRecord>,
    after: &mut MaterialRecord,
) -> Result<(), StateError> {
    let has_arrived = match before {
        Some(before) => {
            after.in_place_since.is_some()
                && after.ruling_place().is_some_and(|place| before.ruling_place() != Some(place))
        }
        None => !after.is_complete() && !after.is_partial() && since::has_one_trash(txn)?,
    };
    if has_arrived {
        after.in_place_since = Some(at);
    }
    Ok(())
}

/// Keeps a file's entry in the index up to date. `file` is `None` if its record goes.
pub(crate) fn index(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    file: Option<&MaterialRecord>,
) -> Result<(), StateError> {
    let mut end = None;
    if let Some(file) = file {
        let lifetime = Lifetime::of(txn, file)?;
        if lifetime != Lifetime::own(file) {
            end = file.expiry_by(lifetime);
        }
    }
    let indexed = txn.get_record::<EndsWithPlace>(id)?;
    if indexed == end {
        return Ok(());
    }
    if let Some(indexed) = indexed {
        txn.remove::<ExpiringWithPlace>(&(indexed, id.clone()));
    }
    if let Some(end) = end {
        txn.put::<ExpiringWithPlace>(&(end, id.clone()), &())?;
    }
    txn.set::<EndsWithPlace>(id, end.as_ref())
}

/// Queues the places whose periods a command has changed, in whatever way.
pub(crate) fn track(txn: &mut StateTransaction<'_>) -> Result<(), StateError> {
    let cases = txn.changed_keys::<Cases>().into_iter().map(CaseOrSpace::Case);
    for place in cases.chain(txn.changed_keys::<Spaces>().into_iter().map(CaseOrSpace::Space)) {
        if since::has_one_trash(txn)?
            && Periods::of(txn.base(), &place)? != Periods::of(txn, &place)?
            && !files_in(txn, &place, None, 1)?.is_empty()
        {
            txn.put::<ChangedPeriods>(&place, &None)?;
        }
    }
    Ok(())
}

pub(super) fn plan(view: &dyn StateReader) -> Result<Option<Command>, StateError> {
    let place = view.scan_keys::<ChangedPeriods>(&[], None).next().transpose()?;
    Ok(place.map(|_| Command::Retention(RetentionCommand::IndexPeriods { records: STEP })))
}

/// Indexes the next files of the queued places again.
pub(crate) fn catch_up(txn: &mut StateTransaction<'_>, mut records: usize) -> Result<(), StateError> {
    for (place, last) in txn.scan_records::<ChangedPeriods>(&[], None).take(records).collect::<Result<Vec<_>, _>>()? {
        for (sequence, id) in files_in(txn, &place, last, records)? {
            let file = txn.get_record::<Materials>(&id)?;
            index(txn, &id, file.as_ref())?;
            records -= 1;
            if records == 0 {
                return txn.put::<ChangedPeriods>(&place, &Some(sequence));
            }
        }
        txn.remove::<ChangedPeriods>(&place);
    }
    Ok(())
}

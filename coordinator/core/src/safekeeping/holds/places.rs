//! Places and releases the holds of cases and spaces.

use crate::data::{
    commands::{
        apply_error::{ApplyError, reject},
        command::Command,
        holds::HoldCommand,
    },
    encoding::stored_records::StateError,
    records::{
        holds::{PlaceHolds, SpreadingHolds},
        materials::{
            Materials,
            holds::{HoldRecord, Reached},
        },
        spaces::CaseOrSpace,
        worklist::Topic,
    },
    state::{
        reader::{StateReader, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{Code, Timestamp};

pub(crate) fn plan(view: &dyn StateReader) -> Result<Option<Command>, StateError> {
    let place = view.scan_keys::<SpreadingHolds>(&[], None).next().transpose()?;
    Ok(place.map(|place| Command::Hold(HoldCommand::Spread { place })))
}

/// Writes a hold, and has it spread from the start.
pub(crate) fn write(txn: &mut StateTransaction<'_>, place: &CaseOrSpace, hold: &HoldRecord) -> Result<(), StateError> {
    txn.set::<PlaceHolds>(place, Some(hold).filter(|hold| **hold != HoldRecord::default()))?;
    txn.put::<SpreadingHolds>(place, &Reached::InPlace(None))
}

/// Rejects the command if the place is held. `what` is what it would delete.
pub(crate) fn require_free(
    txn: &StateTransaction<'_>,
    at: Timestamp,
    place: &CaseOrSpace,
    what: &str,
) -> Result<(), ApplyError> {
    let Some(hold) = txn.get_record::<PlaceHolds>(place)?.filter(|hold| hold.is_in_force(at)) else { return Ok(()) };
    let reason = match hold.as_one_hold().legal_hold {
        Some(reasons) => format!("is under a legal hold ({reasons})"),
        None => format!("must be kept until {}", hold.keep_until.unwrap_or_default()),
    };
    reject(Code::OnHold, format!("{what} cannot be deleted: {place} {reason}"))
}

/// Like [`require_free`], for a place that is being deleted. A later one of its name starts without a hold.
pub(crate) fn end_with_place(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    place: &CaseOrSpace,
) -> Result<(), ApplyError> {
    require_free(txn, at, place, "it")?;
    if txn.get_record::<PlaceHolds>(place)?.is_some() {
        write(txn, place, &HoldRecord::default())?;
    }
    Ok(())
}

/// A place's hold covers its notes, and those on its files.
pub(crate) fn require_free_notes(txn: &StateTransaction<'_>, at: Timestamp, topic: &Topic) -> Result<(), ApplyError> {
    match topic {
        Topic::Case(id) => require_free(txn, at, &CaseOrSpace::Case(id.clone()), "the note"),
        Topic::Material(id) => {
            let claims = txn.get_record::<Materials>(id)?.map(|file| file.spec.lineage.claims).unwrap_or_default();
            claims.iter().try_for_each(|claim| require_free(txn, at, &claim.place, "the note"))
        }
    }
}

//! Places and releases the holds of cases and spaces, and spreads them to their files in small steps.

use super::{
    claims,
    records::{ClaimedFiles, HoldRecord, PlaceHolds, Reached, SpreadingHolds},
};
use crate::{
    accounts::{cases::require_case, records::MaterialsByCase},
    apply_error::{ApplyError, ApplyResult, reject},
    command::Command,
    deletions::records::KeptInPlace,
    materials::records::Materials,
    outcome::Outcome,
    spaces::{
        apply::require_space,
        records::{CaseOrSpace, MaterialsBySpace},
    },
    state::{
        key_encoding,
        reader::{StateError, StateReader, Table, TableReader as _},
        transaction::StateTransaction,
    },
    worklist::records::Topic,
};
use microtome_proto::{Code, MaterialId, Timestamp, hold::ChangePlaceHold};
use serde::{Deserialize, Serialize};

/// Number of legal holds on one place. Each of its files carries them all.
const LEGAL_HOLDS_MAX: usize = 16;
/// Number of files that one step reaches through each index.
const STEP: usize = 500;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "hold", rename_all = "snake_case")]
pub enum HoldCommand {
    /// Changes a place's hold, and takes the first step to its files.
    Change {
        place: CaseOrSpace,
        change: ChangePlaceHold,
    },
    Spread {
        place: CaseOrSpace,
    },
}

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &HoldCommand) -> ApplyResult {
    let (HoldCommand::Change { place, .. } | HoldCommand::Spread { place }) = command;
    if let HoldCommand::Change { change, .. } = command {
        change_hold(txn, at, place, change)?;
    }
    spread(txn, at, place)?;
    Ok(Outcome::Done)
}

pub(crate) fn plan(view: &dyn StateReader) -> Result<Option<Command>, StateError> {
    let place = view.scan_keys::<SpreadingHolds>(&[], None).next().transpose()?;
    Ok(place.map(|place| Command::Hold(HoldCommand::Spread { place })))
}

fn change_hold(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    place: &CaseOrSpace,
    change: &ChangePlaceHold,
) -> Result<(), ApplyError> {
    let before = txn.get_record::<PlaceHolds>(place)?.unwrap_or_default();
    let mut hold = before.clone();
    if let Some(reason) = &change.release {
        hold.legal.remove(reason);
    }
    if change.release_date {
        hold.keep_until = None;
    }
    // A hold that has returned after a restore may have outlasted its place, and can still be released.
    if change.legal_hold.is_some() || change.keep_until.is_some() {
        match place {
            CaseOrSpace::Case(id) => drop(require_case(txn, id)?),
            CaseOrSpace::Space(name) => drop(require_space(txn, name)?),
        }
    }
    hold.keep_until = hold.keep_until.max(change.keep_until);
    if let Some(reason) = &change.legal_hold {
        hold.legal.entry(reason.clone()).or_insert(at);
        if hold.legal.len() > LEGAL_HOLDS_MAX {
            return reject(Code::TooLarge, format!("{place} has {LEGAL_HOLDS_MAX} legal holds already: release one"));
        }
    }
    if hold != before {
        write(txn, place, &hold)?;
    }
    Ok(())
}

/// Writes a hold, and has it spread from the start.
pub(crate) fn write(txn: &mut StateTransaction<'_>, place: &CaseOrSpace, hold: &HoldRecord) -> Result<(), StateError> {
    txn.set::<PlaceHolds>(place, Some(hold).filter(|hold| **hold != HoldRecord::default()))?;
    txn.put::<SpreadingHolds>(place, &Reached::InPlace(None))
}

fn spread(txn: &mut StateTransaction<'_>, at: Timestamp, place: &CaseOrSpace) -> Result<(), ApplyError> {
    let mut next = txn.get_record::<SpreadingHolds>(place)?;
    while let Some(reached) = &next {
        let (files, following) = files_after(txn, place, reached)?;
        for id in &files {
            claims::refresh(txn, at, id)?;
        }
        next = following;
        if files.len() == STEP {
            break;
        }
    }
    Ok(txn.set::<SpreadingHolds>(place, next.as_ref())?)
}

type Step = (Vec<MaterialId>, Option<Reached>);

fn files_after(view: &dyn StateReader, place: &CaseOrSpace, reached: &Reached) -> Result<Step, StateError> {
    Ok(match reached {
        Reached::InPlace(after) => {
            let entries = files_in(view, place, *after, STEP)?;
            let next = entries.get(STEP - 1).map_or(Reached::Kept(None), |(last, _)| Reached::InPlace(Some(*last)));
            (entries.into_iter().map(|(_, id)| id).collect(), Some(next))
        }
        Reached::Kept(after) => {
            let files = indexed::<KeptInPlace>(view, place, after.as_ref())?;
            let next = files.get(STEP - 1).map_or(Reached::Claimed(None), |last| Reached::Kept(Some(last.clone())));
            (files, Some(next))
        }
        Reached::Claimed(after) => {
            let files = indexed::<ClaimedFiles>(view, place, after.as_ref())?;
            let next = files.get(STEP - 1).map(|last| Reached::Claimed(Some(last.clone())));
            (files, next)
        }
    })
}

/// Returns up to `count` files of a place with their sequence numbers, the newest first.
pub(crate) fn files_in(
    view: &dyn StateReader,
    place: &CaseOrSpace,
    after: Option<u64>,
    count: usize,
) -> Result<Vec<(u64, MaterialId)>, StateError> {
    match place {
        CaseOrSpace::Case(id) => {
            let after = after.map(|sequence| (id.clone(), sequence));
            let prefix = key_encoding::numbered(id.as_str());
            let entries = view.scan_records::<MaterialsByCase>(&prefix, after.as_ref());
            entries.take(count).map(|entry| entry.map(|((_, sequence), file)| (sequence, file))).collect()
        }
        CaseOrSpace::Space(name) => {
            let after = after.map(|sequence| (name.clone(), sequence));
            let prefix = key_encoding::text(name);
            let entries = view.scan_records::<MaterialsBySpace>(&prefix, after.as_ref());
            entries.take(count).map(|entry| entry.map(|((_, sequence), file)| (sequence, file))).collect()
        }
    }
}

fn indexed<T: Table<Key = (CaseOrSpace, MaterialId)>>(
    view: &dyn StateReader,
    place: &CaseOrSpace,
    after: Option<&MaterialId>,
) -> Result<Vec<MaterialId>, StateError> {
    let after = after.map(|id| (place.clone(), id.clone()));
    view.scan_keys::<T>(&place.encode(), after.as_ref()).take(STEP).map(|key| Ok(key?.1)).collect()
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

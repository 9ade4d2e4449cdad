//! Applies the commands for the holds of places, and spreads a hold to its files.

use super::claims;
use crate::{
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            holds::HoldCommand,
            outcome::Outcome,
        },
        records::{
            holds::{PlaceHolds, SpreadingHolds},
            spaces::CaseOrSpace,
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    laboratory::cases::apply::require_case,
    safekeeping::{
        files_in_place::{STEP, files_after},
        holds::places::write,
    },
    storage::spaces::lookup::require_space,
};
use microtome_proto::{Code, Timestamp, hold::ChangePlaceHold};

/// Number of legal holds on one place. Each of its files carries them all.
const LEGAL_HOLDS_MAX: usize = 16;

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &HoldCommand) -> ApplyResult {
    let (HoldCommand::Change { place, .. } | HoldCommand::Spread { place }) = command;
    if let HoldCommand::Change { change, .. } = command {
        change_hold(txn, at, place, change)?;
    }
    spread(txn, at, place)?;
    Ok(Outcome::Done)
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

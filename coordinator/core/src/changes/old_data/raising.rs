//! Brings the records up to date, in the log entry that raises the protocol.

use super::hidden;
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            cases::{Cases, CasesByNumber},
            cluster::Meta,
            intake::IntakeRules,
            listing::ScopesBuilt,
            schedules::Schedules,
            shares::Shares,
            space_files::SpaceTotals,
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::{
        cases::numbers::{case_with_number, number_in_team},
        intake::{announcements, case_files::rules},
        listing::first_use_of_space,
    },
    people::accounts::shutout,
    safekeeping::recovery::described_cases::queue_cases,
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{
    Timestamp,
    intake::NEEDS_A_CASE,
    protocol::{FINAL_SHUTOUT, ONE_TRASH},
    share::ShareTarget,
};
use std::collections::BTreeSet;

pub(crate) fn migrate(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    before: u32,
    after: u32,
) -> Result<(), StateError> {
    let passes = |protocol: u32| before < protocol && protocol <= after;
    // First, because it mends the indexes that every later write of a file relies on.
    if passes(ONE_TRASH) {
        hidden::move_all_over(txn, at)?;
    }
    if passes(FINAL_SHUTOUT) {
        shutout::end_grants_of_disabled_users(txn)?;
    }
    if passes(since::GRANTS) {
        index_runs_again(txn)?;
    }
    if passes(since::DESCRIBED_CASES) {
        queue_cases(txn, None)?;
    }
    if passes(since::SPACE_RECORDS) {
        record_spaces(txn)?;
    }
    if passes(since::GRANTS) || passes(since::SURE_INTAKE) {
        index_case_numbers(txn)?;
        queue_waiting_slides(txn)?;
    }
    Ok(())
}

/// Runs were indexed only by their first input.
fn index_runs_again(txn: &mut StateTransaction<'_>) -> Result<(), StateError> {
    let mut meta = meta(txn)?;
    if matches!(meta.scopes_built, ScopesBuilt::Materials(_)) {
        return Ok(());
    }
    meta.scopes_built = ScopesBuilt::Runs(None);
    txn.put::<Meta>(&(), &meta)
}

/// Records the spaces that an earlier version knew only by name.
fn record_spaces(txn: &mut StateTransaction<'_>) -> Result<(), StateError> {
    let mut names: BTreeSet<_> = txn.scan_keys::<SpaceTotals>(&[], None).collect::<Result<_, _>>()?;
    for entry in txn.scan_records::<Shares>(&[], None) {
        if let ShareTarget::Space(name) = entry?.1.target {
            names.insert(name);
        }
    }
    for entry in txn.scan_records::<Schedules>(&[], None) {
        names.extend(entry?.1.spaces().cloned());
    }
    for entry in txn.scan_records::<IntakeRules>(&[], None) {
        names.extend(entry?.1.spaces);
    }
    names.iter().try_for_each(|name| first_use_of_space::record(txn, name))
}

/// Indexes all cases by the present key of their number.
fn index_case_numbers(txn: &mut StateTransaction<'_>) -> Result<(), StateError> {
    for key in txn.scan_keys::<CasesByNumber>(&[], None).collect::<Result<Vec<_>, _>>()? {
        txn.remove::<CasesByNumber>(&key);
    }
    for (id, case) in txn.scan_records::<Cases>(&[], None).collect::<Result<Vec<_>, _>>()? {
        if case.deleted_at.is_none() {
            txn.put::<CasesByNumber>(&(number_in_team(txn, &case.team, &case.name)?, id), &())?;
        }
    }
    Ok(())
}

/// Earlier versions did not note which cases the waiting slides name.
fn queue_waiting_slides(txn: &mut StateTransaction<'_>) -> Result<(), StateError> {
    for team in rules(txn)?.keys() {
        if let Some(list) = case_with_number(txn, team, NEEDS_A_CASE)? {
            announcements::decide_again(txn, &list, std::iter::empty())?;
        }
    }
    Ok(())
}

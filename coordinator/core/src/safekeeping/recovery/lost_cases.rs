//! Brings back a case and its team from the description of one of its files.

use super::described_cases::DescribedCase;
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            accounts::{TeamRecord, Teams, Users},
            cases::{CaseRecord, Cases},
            cluster::{Meta, MetaRecord},
        },
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    laboratory::cases::{numbers::cases_with_number, portable::write_case},
    storage::cluster::id_allocation::{meta, next_counter},
};
use microtome_proto::{
    CaseId, TeamId, Timestamp, UserId,
    portable_case::{PortableCase, distinct_name},
};
use std::collections::BTreeMap;

/// The highest number in an id that is taken from a node. Real counters stay far below it.
const NUMBER_MAX: u64 = 1 << 40;

/// Creates or updates the described case, and returns its id in this state. `None` if it was deleted.
pub(crate) fn recover(
    txn: &mut StateTransaction<'_>,
    former_id: &CaseId,
    mut found: DescribedCase,
    notes: &mut Vec<String>,
) -> Result<Option<CaseId>, StateError> {
    let mut id = former_id.clone();
    let mut known = None;
    if let Some(case) = txn.get_record::<Cases>(&id)?
        && case.portable(txn, &id)?.identity == found.case.identity
    {
        if case.deleted_at.is_some() {
            return Ok(None);
        }
        known = Some(case);
    }
    found.case.team = match &known {
        Some(case) => case.team.clone(),
        None => recover_team(txn, &found, notes)?,
    };
    if known.as_ref().is_some_and(|case| case.version >= found.version) {
        return Ok(Some(id));
    }
    if known.is_none() {
        if let Some(same) = case_to_join(txn, former_id, &found.case, notes)? {
            return Ok(Some(same));
        }
        let is_taken = txn.get_record::<Cases>(&id)?.is_some();
        id = CaseId::from_counter(claim_number(txn, id.as_str(), is_taken, |meta| &mut meta.case_last)?);
    }
    let keeps_number = known.as_ref().is_some_and(|case| case.name == found.case.name);
    if !keeps_number && cases_with_number(txn, &found.case.team, &found.case.name)?.iter().any(|other| *other != id) {
        notes.push(format!("another case has the number {}: rename one of the two", found.case.name));
        found.case.name = distinct_name(&found.case.name, former_id);
    }
    forget_unknown_users(txn, &mut found, notes)?;
    let what = if known.is_some() { "gets its later changes back" } else { "returns with it" };
    notes.push(format!("its case {} {what}", found.case.name));
    write_case(txn, &id, Some(&CaseRecord::from_portable(found.case, found.version)))?;
    Ok(Some(id))
}

/// Finds the case if it was recovered under another id, or if its number was opened again after the restore.
fn case_to_join(
    txn: &StateTransaction<'_>,
    former_id: &CaseId,
    found: &PortableCase,
    notes: &mut Vec<String>,
) -> Result<Option<CaseId>, StateError> {
    let restored_at = meta(txn)?.restored_at;
    for name in [distinct_name(&found.name, former_id), found.name.clone()] {
        for id in cases_with_number(txn, &found.team, &name)? {
            let Some(case) = txn.get_record::<Cases>(&id)? else { continue };
            if case.identity.as_ref() == Some(&found.identity) {
                return Ok(Some(id));
            }
            if restored_at.is_some_and(|restored_at| case.created_at > restored_at) {
                notes.push(format!("it is in the case {}, which was opened again after the restore", case.name));
                return Ok(Some(id));
            }
        }
    }
    Ok(None)
}

/// A team is never found by its name, which any user can give to a team of their own.
fn recover_team(
    txn: &mut StateTransaction<'_>,
    found: &DescribedCase,
    notes: &mut Vec<String>,
) -> Result<TeamId, StateError> {
    for entry in txn.scan_records::<Teams>(&[], None) {
        let (id, team) = entry?;
        if team.created_at == found.team_created_at && team.identity(txn, &id)? == found.team_identity {
            return Ok(id);
        }
    }
    let is_taken = txn.get_record::<Teams>(&found.case.team)?.is_some();
    let id = TeamId::from_counter(claim_number(txn, found.case.team.as_str(), is_taken, |meta| &mut meta.team_last)?);
    let team = TeamRecord {
        identity: Some(found.team_identity.clone()),
        name: found.team_name.clone(),
        names: BTreeMap::new(),
        members: BTreeMap::new(),
        request: None,
        created_at: found.team_created_at,
    };
    txn.put::<Teams>(&id, &team)?;
    notes.push(format!("its team '{}' ({id}) returns without members: add them", team.name));
    Ok(id)
}

/// Returns the number of a former id and keeps it from being issued, or else a new one.
fn claim_number(
    txn: &mut StateTransaction<'_>,
    id: &str,
    is_taken: bool,
    counter: fn(&mut MetaRecord) -> &mut u64,
) -> Result<u64, StateError> {
    if let Some((_, digits)) = id.split_once('-')
        && let Ok(number @ 1..NUMBER_MAX) = digits.parse()
        && !digits.starts_with('0')
        && !is_taken
    {
        let mut meta = meta(txn)?;
        let last = counter(&mut meta);
        *last = number.max(*last);
        txn.put::<Meta>(&(), &meta)?;
        return Ok(number);
    }
    next_counter(txn, counter)
}

/// Their ids may be issued to other people.
fn forget_unknown_users(
    view: &dyn StateReader,
    found: &mut DescribedCase,
    notes: &mut Vec<String>,
) -> Result<(), StateError> {
    let changed_at = Timestamp::default().plus_millis(found.version).max(found.case.created_at);
    let is_known = |user: &UserId| -> Result<bool, StateError> {
        Ok(view.get_record::<Users>(user)?.is_some_and(|user| user.created_at <= changed_at))
    };
    if let Some(assignee) = &found.case.assignee
        && !is_known(assignee)?
    {
        notes.push(format!("the assignee of {} is unknown: assign it again", found.case.name));
        found.case.assignee = None;
    }
    if let Ok(creator) = found.case.created_by.parse()
        && !is_known(&creator)?
    {
        found.case.created_by = "recovery".to_owned();
    }
    Ok(())
}

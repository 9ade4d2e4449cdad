//! Keeps a deleted case with its notes, and brings it back. Its files follow it one by one.

use super::{
    apply::purge,
    commands::Way,
    records::{DeletionRecord, Deletions, KeptCase, KeptCases, KeptCasesByEnd, KeptInPlace, remove_if_empty},
    removing::{Deleter, join, period_of_cluster_s},
};
use crate::{
    accounts::{
        case_numbers::cases_with_number,
        cases::{self, require_case},
        portable::write_case,
        records::{CaseRecord, Teams},
    },
    apply_error::ApplyError,
    audit::log::automatic,
    intake::{announcements, records::Announcements},
    old_data::{since, two_trashes},
    recovery::described_cases::CasesToDescribe,
    spaces::records::CaseOrSpace,
    standby::set_aside::show_files_again,
    state::{
        reader::{StateError, StateReader, TableReader as _},
        transaction::StateTransaction,
    },
    worklist::records::{Notes, Notices, Topic},
};
use microtome_proto::{CaseId, DeletionId, MaterialId, TeamId, deletion::DeletionKind, portable_case::distinct_name};
use std::collections::BTreeSet;

/// Returns the deletion that can undo this.
pub(crate) fn delete(
    txn: &mut StateTransaction<'_>,
    deleter: Deleter<'_>,
    id: &CaseId,
) -> Result<Option<DeletionId>, ApplyError> {
    let mut deletion = None;
    if *deleter.way == Way::ForGood {
        let earlier = kept_files(txn, id)?;
        purge(txn, deleter.at, &automatic(), &earlier, "for good, with its case")?;
    } else {
        deletion = keep(txn, deleter, id)?;
    }
    cases::delete(txn, deleter.at, id)?;
    Ok(deletion)
}

pub(crate) fn kept_files(view: &dyn StateReader, id: &CaseId) -> Result<Vec<MaterialId>, StateError> {
    view.scan_keys::<KeptInPlace>(&CaseOrSpace::Case(id.clone()).encode(), None).map(|key| Ok(key?.1)).collect()
}

/// Returns the deletions that have a case of this team, each with the case's number.
pub(crate) fn kept_of_team(view: &dyn StateReader, team: &TeamId) -> Result<BTreeSet<String>, StateError> {
    let mut found = BTreeSet::new();
    for entry in view.scan_records::<KeptCases>(&[], None) {
        let (_, kept) = entry?;
        if kept.case.team == *team {
            found.insert(format!("{} ({})", kept.deletion, kept.case.name));
        }
    }
    Ok(found)
}

fn keep(txn: &mut StateTransaction<'_>, deleter: Deleter<'_>, id: &CaseId) -> Result<Option<DeletionId>, ApplyError> {
    let case = CaseRecord { request: None, ..require_case(txn, id)? };
    let Some(period_s) = period_of_cluster_s(txn.meta()?) else { return Ok(None) };
    let until = deleter.at.plus_millis(period_s.saturating_mul(1_000));
    let deletion = join(txn, Deleter { way: &Way::Apart, ..deleter }, DeletionKind::Case, None, until)?;
    if let Some(record) = txn.get_record::<Deletions>(&deletion)? {
        txn.put::<Deletions>(&deletion, &DeletionRecord { case: Some(id.clone()), ..record })?;
    }
    let mut notes = Vec::new();
    for entry in txn.scan_records::<Notes>(&Topic::Case(id.clone()).prefix(), None) {
        let ((_, number), note) = entry?;
        let waits = match &note.content.to {
            Some(user) => txn.get_record::<Notices>(&(user.clone(), number))?.is_some(),
            None => false,
        };
        notes.push((number, note, waits));
    }
    let announcement = txn.get_record::<Announcements>(id)?;
    txn.put::<KeptCases>(id, &KeptCase { deletion: deletion.clone(), until, case, notes, announcement })?;
    txn.put::<KeptCasesByEnd>(&(until, id.clone()), &())?;
    Ok(Some(deletion))
}

/// Takes a case out of the trash. It is gone for good unless the caller writes it.
pub(crate) fn take(txn: &mut StateTransaction<'_>, id: &CaseId) -> Result<Option<KeptCase>, StateError> {
    let Some(kept) = txn.get_record::<KeptCases>(id)? else { return Ok(None) };
    txn.remove::<KeptCases>(id);
    txn.remove::<KeptCasesByEnd>(&(kept.until, id.clone()));
    if let Some(mut deletion) = txn.get_record::<Deletions>(&kept.deletion)? {
        deletion.case = None;
        txn.put::<Deletions>(&kept.deletion, &deletion)?;
    }
    remove_if_empty(txn, &kept.deletion)?;
    Ok(Some(kept))
}

/// Returns whether the case is back. Adds a remark for what is not as it was.
pub(crate) fn bring_back(
    txn: &mut StateTransaction<'_>,
    id: &CaseId,
    remarks: &mut Vec<String>,
) -> Result<bool, ApplyError> {
    let Some(KeptCase { mut case, notes, announcement, .. }) = take(txn, id)? else { return Ok(false) };
    if txn.get_record::<Teams>(&case.team)?.is_none() {
        remarks.push(format!("the case {} cannot return, because its team was deleted", case.name));
        return Ok(false);
    }
    if !cases_with_number(txn, &case.team, &case.name)?.is_empty() {
        let name = distinct_name(&case.name, id);
        remarks.push(format!("a newer case has the number {}, so this one is named '{name}'", case.name));
        case.name = name;
    }
    write_case(txn, id, Some(&case))?;
    txn.put::<CasesToDescribe>(id, &None)?;
    show_files_again(txn, id)?;
    let topic = Topic::Case(id.clone());
    for (number, note, waits) in notes {
        if waits && let Some(user) = &note.content.to {
            txn.put::<Notices>(&(user.clone(), number), &topic)?;
        }
        txn.put::<Notes>(&(topic.clone(), number), &note)?;
    }
    if let Some(announcement) = announcement
        && !announcements::bring_back(txn, &case.team, id, &announcement)?
    {
        remarks.push(format!("the slides of {} are no longer announced, because another case awaits one", case.name));
    }
    if !since::has_one_trash(txn)? {
        two_trashes::end_links_of_case(txn, id)?;
    }
    Ok(true)
}

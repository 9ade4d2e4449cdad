//! Keeps a deleted case with its notes, and brings it back. Its files follow it one by one.

use super::apply::purge;
use crate::laboratory::cases::apply::require_case;
use crate::{
    changes::{
        old_data::two_trashes,
        removal::{Deleter, join},
        removed_owners::cases,
        set_aside::show_files_again,
    },
    data::{
        commands::{apply_error::ApplyError, deletions::Way},
        encoding::stored_records::StateError,
        records::{
            accounts::Teams,
            cases::CaseRecord,
            deletions::{DeletionRecord, Deletions, KeptCase, KeptCases, KeptCasesByEnd},
            intake::Announcements,
            recovery::CasesToDescribe,
            worklist::{Notes, Notices, Topic},
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::{
        cases::{numbers::cases_with_number, portable::write_case},
        intake::announcements,
    },
    safekeeping::audit::log::automatic,
    storage::trash::{giving_way::period_of_cluster_s, index::remove_if_empty, kept_cases::kept_files},
};
use microtome_proto::{CaseId, DeletionId, deletion::DeletionKind, portable_case::distinct_name};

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

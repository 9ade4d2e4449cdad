//! Tells the assignee and the information system when all slides of a case are there.

use super::case_files::scans_of;
use crate::{
    data::{
        commands::apply_error::ApplyError,
        encoding::stored_records::StateError,
        records::{
            accounts::{TeamsOfUser, Users},
            cases::{CaseRecord, Cases},
            intake::{Announcements, IntakeRules, PendingIntake},
            materials::Found,
            notifications::NotificationSubject,
            worklist::{NoteContent, Topic},
        },
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    laboratory::{notes, notifications},
};
use microtome_proto::{CaseId, Timestamp, material::Content};
use std::collections::BTreeSet;

pub(crate) fn tell_if_complete(txn: &mut StateTransaction<'_>, at: Timestamp, case: &CaseId) -> Result<(), ApplyError> {
    let Some(record) =
        txn.get_record::<Cases>(case)?.filter(|record| !record.is_complete && record.deleted_at.is_none())
    else {
        return Ok(());
    };
    let Some(expected) = record.expected_slides else { return Ok(()) };
    let slides = count_arrived(txn, case, &scans_of(txn, case)?)?;
    if slides < expected {
        return Ok(());
    }
    txn.put::<Cases>(case, &CaseRecord { is_complete: true, ..record.clone() })?;
    let mut recipients = txn.get_record::<IntakeRules>(&record.team)?.unwrap_or_default().notify;
    if let Some(user) = record.assignee
        && txn.get_record::<TeamsOfUser>(&(user.clone(), record.team))?.is_some()
    {
        recipients.extend(
            txn.get_record::<Users>(&user)?
                .filter(|user| !user.disabled)
                .and_then(|user| user.email)
                .map(|email| format!("mailto:{email}")),
        );
        let content = NoteContent {
            text: format!("The case is complete: {slides} of {expected} slides have arrived."),
            by: String::new(),
            signature: "Intake".to_owned(),
            annotation: None,
            to: Some(user),
        };
        notes::store_note(txn, at, Topic::Case(case.clone()), content)?;
    }
    recipients.sort();
    recipients.dedup();
    notifications::enqueue(
        txn,
        at,
        &recipients,
        &NotificationSubject::CaseComplete { case: case.clone(), accession: record.name, slides },
    )
}

pub(crate) fn count_arrived(view: &dyn StateReader, case: &CaseId, all: &[Found]) -> Result<u32, StateError> {
    let is_announced = view.get_record::<Announcements>(case)?.is_some_and(|it| !it.slides.is_empty());

    let mut counted = BTreeSet::new();
    for (id, slide) in all {
        let relation = slide.relation().cloned().unwrap_or_default();
        if relation.is_foreign
            || !matches!(slide.content, Some(Content::Slide { .. }))
            || view.get_record::<PendingIntake>(id)?.is_some()
        {
            continue;
        }
        if is_announced {
            counted.extend(relation.announced_as);
        } else if !all.iter().any(|(other, _)| relation.rescan_of.as_ref() == Some(other)) {
            counted.insert(id.to_string());
        }
    }
    Ok(counted.len() as u32)
}

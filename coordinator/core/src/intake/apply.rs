//! Stores rules and reports, files slides, and announces complete cases.

use crate::{
    accounts::{
        case_numbers::case_with_number,
        cases,
        commands::NewCase,
        preconditions,
        records::{CaseRecord, Cases, TeamsOfUser, Users},
    },
    apply_error::{ApplyError, ApplyResult, reject},
    arrivals::apply::Mover,
    cluster::records::has_grants,
    intake::{
        commands::{Filing, IntakeCommand},
        records::{CaseRelation, IntakeRecord, IntakeRules, PendingIntake, Placed},
        views::{rules, scans_of},
    },
    materials::{
        move_and_trash,
        records::{MaterialRecord, Materials},
        write_record::{require_material, store_material},
    },
    notifications::{self, NotificationSubject},
    outcome::Outcome,
    state::{
        reader::{StateError, TableReader as _},
        transaction::StateTransaction,
    },
    worklist::{
        self,
        records::{NoteContent, Topic},
    },
};
use microtome_proto::{
    CaseId, Code, MaterialId, TeamId, Timestamp,
    intake::{IntakeRule, ScanReport},
    material::Content,
};

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &IntakeCommand) -> ApplyResult {
    match command {
        IntakeCommand::SetRule { team, rule } => set_rule(txn, team, rule)?,
        IntakeCommand::Expect { case, slides } => {
            let record = cases::require_case(txn, case)?;
            if record.expected_slides != *slides {
                txn.put::<Cases>(case, &CaseRecord { expected_slides: *slides, is_complete: false, ..record })?;
                announce_if_complete(txn, at, case)?;
            }
        }
        IntakeCommand::File(filing) => file(txn, at, filing)?,
        IntakeCommand::Settle { material, case, scan, relation } => {
            settle(txn, at, material, case.as_ref(), scan.as_deref(), relation)?;
        }
    }
    Ok(Outcome::Done)
}

fn set_rule(txn: &mut StateTransaction<'_>, team: &TeamId, rule: &IntakeRule) -> Result<(), ApplyError> {
    preconditions::require_team(txn, team)?;
    for (other, theirs) in rules(txn)? {
        if let Some(space) = rule.spaces.iter().find(|space| other != *team && theirs.spaces.contains(space)) {
            return reject(
                Code::Conflict,
                format!("the rule of {other} takes the slides of '{space}': use another space"),
            );
        }
    }
    Ok(txn.put::<IntakeRules>(team, rule)?)
}

/// Another space may get the name of a deleted one.
pub(crate) fn forget_space(txn: &mut StateTransaction<'_>, name: &str) -> Result<(), StateError> {
    for (team, mut rule) in rules(txn)? {
        rule.spaces.retain(|space| space != name);
        txn.put::<IntakeRules>(&team, &rule)?;
    }
    Ok(())
}

fn file(txn: &mut StateTransaction<'_>, at: Timestamp, filing: &Filing) -> Result<(), ApplyError> {
    let Filing { material, from, team, accession, created_by, scan, relation } = filing;
    let record = require_material(txn, material)?;
    let overrules_person = scan.is_some() && record.spec.lineage.is_placed_by_person;
    if record.spec.terms.case != *from || overrules_person || !record.is_scan() {
        return reject(Code::Conflict, format!("{material} is no slide, or was moved or deleted meanwhile"));
    }
    let case = if let Some(case) = case_with_number(txn, team, accession)? {
        case
    } else {
        let new = NewCase {
            identity: None,
            request: None,
            team: team.clone(),
            name: accession.clone(),
            description: String::new(),
            created_by: created_by.clone(),
            expires_in_s: None,
            idle_expires_in_s: None,
        };
        let Outcome::Case { case } = cases::create(txn, at, &new)? else {
            return reject(Code::Internal, "no case was created");
        };
        case
    };
    let mover = if scan.is_some() { Mover::Rule } else { Mover::Person(at) };
    move_and_trash::move_to_case(txn, at, material, Some(&case), mover)?;
    // A space for dropping files often deletes them after days, which must not empty the case.
    if record.spec.terms.space.is_some() {
        let (before, defaults) = (require_material(txn, material)?, cases::require_case(txn, &case)?);
        let mut after = before.clone();
        after.spec.terms.expires_at = defaults.expires_in_s.map(|seconds| at.plus_millis(seconds * 1_000));
        after.spec.terms.idle_s = defaults.idle_expires_in_s;
        store_material(txn, at, material, Some(&before), after)?;
    }
    if scan.is_some() || record.scan().is_some() {
        settle(txn, at, material, Some(&case), scan.as_ref(), relation)?;
    }
    Ok(())
}

fn settle(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    case: Option<&CaseId>,
    scan: Option<&ScanReport>,
    relation: &CaseRelation,
) -> Result<(), ApplyError> {
    let mut record = require_material(txn, id)?;
    let has_stayed = record.spec.terms.case.as_ref() == case;
    let placed = case.map(|case| Placed { case: case.clone(), relation: relation.clone() });
    record.intake = Some(Box::new(IntakeRecord { scan: scan.or(record.scan()).cloned(), placed }));
    // No index depends on it.
    txn.put::<Materials>(id, &record)?;
    if has_stayed {
        txn.remove::<PendingIntake>(id);
    }
    case.filter(|_| has_stayed).map_or(Ok(()), |case| announce_if_complete(txn, at, case))
}

/// Queues a slide that is new, renamed, moved or back from the trash.
pub(crate) fn update_pending(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), StateError> {
    let [old, new] = [before, after].map(|record| {
        record.filter(|record| record.is_scan()).map(|record| (&record.spec.terms.case, &record.spec.name))
    });
    if old != new && has_grants(txn)? {
        if new.is_some() {
            let is_new = (before.is_none() && after.is_some_and(|record| record.intake.is_none()))
                || (old.unzip().0 == new.unzip().0 && txn.get_record::<PendingIntake>(id)? == Some(true));
            txn.put::<PendingIntake>(id, &is_new)?;
        } else {
            txn.remove::<PendingIntake>(id);
        }
    }
    Ok(())
}

fn announce_if_complete(txn: &mut StateTransaction<'_>, at: Timestamp, case: &CaseId) -> Result<(), ApplyError> {
    let Some(record) =
        txn.get_record::<Cases>(case)?.filter(|record| !record.is_complete && record.deleted_at.is_none())
    else {
        return Ok(());
    };
    let Some(expected) = record.expected_slides else { return Ok(()) };
    let (all, mut slides) = (scans_of(txn, case)?, 0);
    for (id, slide) in &all {
        let is_extra = slide.relation().is_some_and(|relation| {
            relation.is_foreign || all.iter().any(|(other, _)| relation.rescan_of.as_ref() == Some(other))
        });
        slides += u32::from(
            matches!(slide.content, Some(Content::Slide { .. }))
                && !is_extra
                && txn.get_record::<PendingIntake>(id)?.is_none(),
        );
    }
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
        worklist::apply::store_note(txn, at, Topic::Case(case.clone()), content)?;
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

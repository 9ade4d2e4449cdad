//! Stores rules and reports, and files slides.

use crate::{
    changes::{departures::Mover, moving, old_data::copied_periods, retention::follow_place},
    compute::schedules::triggers::file_changed,
    data::{
        commands::{
            accounts::NewCase,
            apply_error::{ApplyError, ApplyResult, reject},
            intake::{Filing, IntakeCommand},
            outcome::Outcome,
        },
        encoding::stored_records::StateError,
        records::{
            cases::{CaseRecord, Cases},
            intake::{IntakeRules, PendingIntake},
            materials::{
                Materials,
                intake::{CaseRelation, IntakeRecord, Placed},
            },
        },
        state::{
            index_updates::{IndexEntries, reindex},
            since,
            transaction::StateTransaction,
        },
    },
    laboratory::{
        cases::{
            self,
            numbers::{case_with_number, cases_with_number},
        },
        intake::{announcements, case_files::rules, completeness::tell_if_complete, index::add_to_index},
        listing::first_use_of_space,
    },
    people::accounts::preconditions,
    storage::{cluster::id_allocation::meta, materials::lookup::require_material},
};
use microtome_proto::{
    CaseId, Code, MaterialId, TeamId, Timestamp,
    intake::{IntakeRule, ScanReport},
};

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &IntakeCommand) -> ApplyResult {
    match command {
        IntakeCommand::SetRule { team, rule } => {
            set_rule(txn, team, rule)?;
            rule.spaces.iter().try_for_each(|space| first_use_of_space::record(txn, space))?;
        }
        IntakeCommand::Expect { case, slides } => {
            let record = cases::apply::require_case(txn, case)?;
            if record.expected_slides != *slides {
                txn.put::<Cases>(case, &CaseRecord { expected_slides: *slides, is_complete: false, ..record })?;
                tell_if_complete(txn, at, case)?;
            }
        }
        IntakeCommand::Announce { team, announcement, created_by } => {
            if cases_with_number(txn, team, &announcement.accession)?.len() > 1 {
                return reject(
                    Code::Conflict,
                    format!("several cases have the number {}: rename or delete all but one", announcement.accession),
                );
            }
            let case = open_case(txn, at, team, &announcement.accession, created_by)?;
            announcements::store(txn, &case, announcement)?;
            return Ok(Outcome::Case { case });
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

/// Returns the case of a number, which is created if the team lacks it.
fn open_case(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    team: &TeamId,
    accession: &str,
    created_by: &str,
) -> Result<CaseId, ApplyError> {
    if let Some(case) = case_with_number(txn, team, accession)? {
        return Ok(case);
    }
    let new = NewCase {
        identity: None,
        request: None,
        team: team.clone(),
        name: accession.to_owned(),
        description: String::new(),
        created_by: created_by.to_owned(),
        expires_in_s: None,
        idle_expires_in_s: None,
    };
    match cases::apply::create(txn, at, &new)? {
        Outcome::Case { case } => Ok(case),
        _ => reject(Code::Internal, "no case was created"),
    }
}

fn file(txn: &mut StateTransaction<'_>, at: Timestamp, filing: &Filing) -> Result<(), ApplyError> {
    let Filing { material, from, team, accession, created_by, scan, relation } = filing;
    let record = require_material(txn, material)?;
    let overrules_person = scan.is_some() && record.spec.lineage.is_placed_by_person;
    if record.spec.terms.case != *from || overrules_person || !record.is_scan() {
        return reject(Code::Conflict, format!("{material} is no slide, or was moved or deleted meanwhile"));
    }
    let case = open_case(txn, at, team, accession, created_by)?;
    let mover = if scan.is_some() { Mover::Rule } else { Mover::Person(at) };
    moving::move_to_case(txn, at, material, Some(&case), mover)?;
    // The expiry with which a file was dropped into a space must not empty the case.
    if record.spec.terms.space.is_some() {
        if since::has_one_trash(txn)? {
            follow_place(txn, at, material)?;
        } else {
            copied_periods::copy_from_case(txn, at, material, &case)?;
        }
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
    let mut indexed = IndexEntries::default();
    add_to_index(&mut indexed, id, &record)?;
    record.intake = Some(Box::new(IntakeRecord { scan: scan.or(record.scan()).cloned(), placed }));
    let mut index = IndexEntries::default();
    add_to_index(&mut index, id, &record)?;
    reindex(txn, &indexed, index);
    // No other index depends on it.
    txn.put::<Materials>(id, &record)?;
    file_changed(txn, at, &record)?;
    let is_outdated = case.is_some() && relation.announcement_last != meta(txn)?.announcement_last;
    if has_stayed && !is_outdated {
        txn.remove::<PendingIntake>(id);
    }
    if has_stayed && let Some(case) = case {
        tell_if_complete(txn, at, case)?;
    }
    Ok(())
}

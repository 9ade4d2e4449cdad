//! Says which rule takes a slide, and makes the command that files it or ends its wait.

use super::{
    announcements,
    case_check::CaseCheck,
    case_files::{case_of, is_waiting_list, rules},
    decision::decide,
    numbers::{Fit, Reading},
    sources::SlideReader,
};
use crate::{
    data::{
        commands::{
            command::Command,
            intake::{Filing, IntakeCommand},
        },
        encoding::{key_encoding, stored_records::StateError},
        records::{
            accounts::TeamsOfUser,
            cases::Cases,
            intake::PendingIntake,
            materials::{MaterialRecord, Materials, intake::CaseRelation, spec::MaterialSpec},
            space_files::MaterialsByHash,
        },
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::{arrivals::repeats::current_upload, cases::numbers::case_with_number},
    people::{access::Subject, owners::user_of},
};
use microtome_proto::{
    MaterialId, TeamId,
    intake::{IntakeRule, NEEDS_A_CASE, SLIDES_MAX, ScanReport},
    material::Owner,
    site::REPLICATED_FROM,
};
use std::collections::{BTreeMap, BTreeSet};

/// The creator of the cases that a rule opens.
pub(crate) const BY_RULE: &str = "intake rule";

pub(super) const TEAM_IS_UNSURE: &str = "its sender has several teams, and it is not sure which one it belongs to";

pub type Rules = BTreeMap<TeamId, IntakeRule>;

/// Whether a rule takes what a sender puts into a space, or outside spaces.
pub(crate) fn covers(
    view: &dyn StateReader,
    team: &TeamId,
    rule: &IntakeRule,
    space: Option<&String>,
    sender: Option<&Owner>,
) -> Result<bool, StateError> {
    if let Some(space) = space {
        return Ok(rule.spaces.contains(space));
    }
    if rule.from_administrators == Some(true) && Subject::of_owner(view, sender)?.sees_everything() {
        return Ok(true);
    }
    let Some(sender) = sender else { return Ok(false) };
    let Some(user) = user_of(view, sender)? else { return Ok(false) };
    Ok(rule.from_members && view.get_record::<TeamsOfUser>(&(user, team.clone()))?.is_some())
}

/// Returns the rule that takes a slide, or why none does.
pub fn rule_for(
    view: &dyn StateReader,
    rules: &Rules,
    record: &MaterialRecord,
) -> Result<Result<SlideReader, &'static str>, StateError> {
    let MaterialSpec { terms, lineage, owner, .. } = &record.spec;
    if terms.metadata.contains_key(REPLICATED_FROM) {
        return Ok(Err("it is a copy from another site"));
    }
    if record.source.is_some() {
        return Ok(Err("it lies in a source"));
    }
    if lineage.is_placed_by_person {
        return Ok(Err("a person has put it here"));
    }
    if let Some(case) = case_of(view, record)? {
        return Ok(match rules.get(&case.team) {
            _ if !is_waiting_list(&case) => Err("it has a case"),
            // Earlier versions did not note who had moved a slide.
            _ if lineage.departed_from.is_none() => Err("a person may have put it here"),
            Some(rule) => Ok(SlideReader::new(&case.team, rule)),
            None => Err("the team has no rule"),
        });
    }
    // After a recovery, a slide whose case was lost is in no space either.
    let space = record.arrival().space;
    let mut readers = Vec::new();
    for (team, rule) in rules {
        if covers(view, team, rule, space.as_ref(), owner.as_ref())? {
            readers.push(SlideReader::new(team, rule));
        }
    }
    readers.retain(|reader| !reader.numbers.is_empty() || announcements::has_any(view, &reader.team));
    if readers.len() > 1 {
        let mut numbers = BTreeSet::new();
        for reader in std::mem::take(&mut readers) {
            let readings = reader.read(view, record)?;
            numbers.extend(readings.iter().map(Reading::key));
            if readings.iter().any(|reading| reading.fit == Fit::Sure) {
                readers.push(reader);
            }
        }
        if readers.len() != 1 || numbers.len() != 1 {
            return Ok(Err(TEAM_IS_UNSURE));
        }
    }
    Ok(match readers.pop() {
        Some(reader) if has_filed_twin(view, &reader.team, record)? => Err("the same file was filed before"),
        Some(reader) if was_in_another_case(view, &reader, record)? => Err("it was in another case before the restore"),
        Some(reader) => Ok(reader),
        None => Err("no rule takes it"),
    })
}

/// Returns a slide with the report that a node has just made, if it is ready for a decision.
pub fn reported(
    view: &dyn StateReader,
    id: &MaterialId,
    scan: Option<ScanReport>,
) -> Result<Option<MaterialRecord>, StateError> {
    let Some(mut record) = view.get_record::<Materials>(id)? else { return Ok(None) };
    // It may be about to take the place of an earlier slide.
    if !record.is_scan() || record.spec.lineage.continues.is_some() {
        return Ok(None);
    }
    if scan.is_some() {
        record.intake.get_or_insert_default().scan = scan;
    }
    Ok(Some(record))
}

/// Returns what a rule does with a slide that it takes.
pub fn filing(
    view: &dyn StateReader,
    reader: &SlideReader,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<Filing, StateError> {
    let number = decide(view, reader, record)?.ok().map(|reading| reading.number);
    let accession = number.as_ref().map_or(NEEDS_A_CASE, |number| &number.accession).to_owned();
    let mut relation = CaseCheck::of_number(view, reader, &accession)?.relation(id, record)?;
    relation.filed_by = number.map(|number| number.source);
    Ok(Filing {
        material: id.clone(),
        from: record.spec.terms.case.clone(),
        team: reader.team.clone(),
        accession,
        created_by: BY_RULE.to_owned(),
        scan: Some(record.scan().cloned().unwrap_or_default()),
        relation,
    })
}

/// Returns the step that ends a slide's wait. `scan` is the report on a new one.
pub fn next_step(
    view: &dyn StateReader,
    id: &MaterialId,
    scan: Option<ScanReport>,
) -> Result<Option<Command>, StateError> {
    let Some(record) = reported(view, id, scan.clone())? else { return Ok(None) };
    let case = record.spec.terms.case.clone();
    let is_due = case.is_some() || view.get_record::<PendingIntake>(id)? == Some(true);
    if is_due && let Ok(reader) = rule_for(view, &rules(view)?, &record)? {
        let filing = filing(view, &reader, id, &record)?;
        if case.is_none() || filing.accession != NEEDS_A_CASE {
            return Ok(Some(Command::Intake(IntakeCommand::File(Box::new(filing)))));
        }
    }
    let mut relation = CaseRelation::default();
    if let Some(present) = case_of(view, &record)? {
        let reader = SlideReader::for_case(view, &present.team, &present.name)?;
        relation = CaseCheck::new(view, &reader, case.clone(), &present.name).relation(id, &record)?;
        relation.filed_by = record.relation().and_then(|before| before.filed_by);
    }
    Ok(Some(Command::Intake(IntakeCommand::Settle { material: id.clone(), case, scan: scan.map(Box::new), relation })))
}

/// Whether the same bytes under the same name were filed before, wherever they are now. They have come from another sender
/// or path, or before arrivals were remembered.
fn has_filed_twin(view: &dyn StateReader, team: &TeamId, record: &MaterialRecord) -> Result<bool, StateError> {
    let prefix = key_encoding::texts("", record.blake3.as_deref().unwrap_or_default());
    for key in view.scan_keys::<MaterialsByHash>(&prefix, None).take(SLIDES_MAX) {
        let Some(other) = current_upload(view, &key?.2)? else { continue };
        let arrival = other.arrival();
        if other.sequence == record.sequence
            || (other.spec.name != record.spec.name && arrival.name != record.spec.name)
        {
            continue;
        }
        let came_this_way = arrival.space == record.spec.terms.space
            && (arrival.space.is_some() || other.spec.owner == record.spec.owner);
        if (came_this_way && other.spec.lineage.is_placed_by_person)
            || case_of(view, &other)?.is_some_and(|case| case.team == *team)
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// A recovered slide has lost its case. One that is older than the slide, and still there, cannot be that case.
fn was_in_another_case(
    view: &dyn StateReader,
    reader: &SlideReader,
    record: &MaterialRecord,
) -> Result<bool, StateError> {
    if record.spec.lineage.departed_from.is_some()
        && let Ok(reading) = decide(view, reader, record)?
        && let Some(case) = case_with_number(view, &reader.team, &reading.number.accession)?
    {
        return Ok(view.get_record::<Cases>(&case)?.is_some_and(|case| case.created_at < record.created_at));
    }
    Ok(false)
}

//! Decides where a slide goes. In doubt, a person does.

use crate::{
    accounts::{
        case_numbers::{case_with_number, cases_with_number},
        owners::user_of,
        records::TeamsOfUser,
    },
    arrivals::repeats::current_upload,
    command::Command,
    intake::{
        commands::{Filing, IntakeCommand},
        number_pattern::{Fit, stem},
        records::{CaseRelation, PendingIntake},
        views::{NumberReader, case_of, rules, scans_of},
    },
    materials::records::{MaterialRecord, Materials},
    search::word_matching::case_key,
    spaces::records::MaterialsByHash,
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
    },
};
use microtome_proto::{
    MaterialId, TeamId,
    intake::{NEEDS_A_CASE, NumberReading, SLIDES_MAX, ScanReport},
    material::Content,
    site::REPLICATED_FROM,
};
use std::collections::BTreeSet;

/// The creator of the cases that a rule opens.
const BY_RULE: &str = "intake rule";

/// Returns the reading on which all sources agree.
pub fn agreed(
    view: &dyn StateReader,
    team: &TeamId,
    readings: &[(NumberReading, Fit)],
) -> Result<Option<NumberReading>, StateError> {
    let Some((first, _)) = readings.first() else { return Ok(None) };
    let cases = cases_with_number(view, team, &first.accession)?.len();
    let is_sure = readings.iter().all(|(other, _)| case_key(&other.accession) == case_key(&first.accession))
        && (cases == 1 || (cases == 0 && readings.iter().any(|(_, fit)| *fit == Fit::Exact)));
    Ok(is_sure.then(|| first.clone()))
}

/// Returns the rule that takes a slide. Of a member's several teams, only one may recognise it.
fn rule_for(view: &dyn StateReader, record: &MaterialRecord) -> Result<Option<(TeamId, NumberReader)>, StateError> {
    let (terms, mut found) = (&record.spec.terms, Vec::new());
    if terms.case.is_some() || record.spec.lineage.is_placed_by_person || terms.metadata.contains_key(REPLICATED_FROM) {
        return Ok(None);
    }
    let sender = record.spec.owner.as_ref().map_or(Ok(None), |owner| user_of(view, owner))?;
    for (team, rule) in rules(view)? {
        let takes = match (&terms.space, &sender) {
            (Some(space), _) => rule.spaces.contains(space),
            (None, Some(user)) => {
                rule.from_members && view.get_record::<TeamsOfUser>(&(user.clone(), team.clone()))?.is_some()
            }
            (None, None) => false,
        };
        found.extend((takes && !rule.examples.is_empty()).then(|| (team, NumberReader::of_rule(&rule))));
    }
    if found.len() > 1 {
        found.retain(|(_, reader)| reader.slide(record).iter().any(|(_, fit)| *fit == Fit::Exact));
    }
    Ok(found.pop().filter(|_| found.is_empty()))
}

/// Returns the step that ends a slide's wait. `scan` is the report on a new one.
pub fn next_step(
    view: &dyn StateReader,
    id: &MaterialId,
    scan: Option<ScanReport>,
) -> Result<Option<Command>, StateError> {
    let Some(mut record) = view.get_record::<Materials>(id)?.filter(MaterialRecord::is_scan) else { return Ok(None) };
    // It may be about to take the place of an earlier slide.
    if record.spec.lineage.continues.is_some() {
        return Ok(None);
    }
    let is_new = view.get_record::<PendingIntake>(id)? == Some(true);
    if scan.is_some() {
        record.intake.get_or_insert_default().scan.clone_from(&scan);
    }
    let (case, present) = (record.spec.terms.case.clone(), case_of(view, &record)?);
    if let Some((team, reader)) = rule_for(view, &record)?.filter(|_| is_new) {
        let reading = agreed(view, &team, &reader.slide(&record))?;
        let accession = reading.as_ref().map_or(NEEDS_A_CASE, |reading| &reading.accession).to_owned();
        let others = case_with_number(view, &team, &accession)?.map_or(Ok(Vec::new()), |case| scans_of(view, &case))?;
        if !has_filed_twin(view, &team, &record)? {
            let relation = CaseRelation {
                filed_by: reading.map(|reading| reading.source),
                ..relation_to(&reader, &accession, &others, id, &record)
            };
            let filing = Filing {
                material: id.clone(),
                from: None,
                team,
                accession,
                created_by: BY_RULE.to_owned(),
                scan: Some(scan.unwrap_or_default()),
                relation,
            };
            return Ok(Some(Command::Intake(IntakeCommand::File(Box::new(filing)))));
        }
    }
    let mut relation = CaseRelation::default();
    if let Some((case, present)) = case.as_ref().zip(present) {
        relation =
            relation_to(&NumberReader::of_case(view, &present)?, &present.name, &scans_of(view, case)?, id, &record);
        relation.filed_by = record.relation().and_then(|before| before.filed_by);
    }
    Ok(Some(Command::Intake(IntakeCommand::Settle { material: id.clone(), case, scan: scan.map(Box::new), relation })))
}

/// Whether the same bytes under the same name were filed before, wherever they are now. They have come from another sender
/// or path, or before arrivals were remembered.
pub fn has_filed_twin(view: &dyn StateReader, team: &TeamId, record: &MaterialRecord) -> Result<bool, StateError> {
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

pub fn relation_to(
    reader: &NumberReader,
    case: &str,
    others: &[(MaterialId, MaterialRecord)],
    id: &MaterialId,
    record: &MaterialRecord,
) -> CaseRelation {
    let is_first_scan = |other: &MaterialRecord| {
        matches!(other.content, Some(Content::Slide { .. }))
            && other.relation().map_or(other.sequence < record.sequence, |relation| relation.rescan_of.is_none())
    };
    let own = GlassSlide::of(record, case);
    let earlier = others.iter().rev().find(|(other, theirs)| {
        case != NEEDS_A_CASE && other != id && is_first_scan(theirs) && own.is(&GlassSlide::of(theirs, case))
    });
    CaseRelation {
        filed_by: None,
        rescan_of: earlier.map(|(id, _)| id.clone()),
        is_foreign: reader.contradiction(case, &reader.slide(record)).is_some(),
    }
}

/// Identifies a glass slide within its case.
struct GlassSlide {
    barcodes: BTreeSet<String>,
    name: Option<String>,
}

impl GlassSlide {
    fn of(record: &MaterialRecord, case: &str) -> Self {
        let says_more = |key: &String| key.replace('-', "") != case_key(case).replace('-', "");
        let name = stem(&record.spec.name);
        let name = name
            .strip_suffix(')')
            .and_then(|name| name.rsplit_once('('))
            .filter(|(_, count)| count.parse::<u8>().is_ok())
            .map_or(name, |(name, _)| name);
        let name = case_key(name).split("-rescan").next().map(str::to_owned).filter(says_more);
        Self { barcodes: record.barcodes().map(|(_, code)| case_key(code)).filter(says_more).collect(), name }
    }

    fn is(&self, other: &Self) -> bool {
        if self.barcodes.is_empty() || other.barcodes.is_empty() {
            self.name.is_some() && self.name == other.name
        } else {
            self.barcodes == other.barcodes
        }
    }
}

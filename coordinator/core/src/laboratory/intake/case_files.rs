//! Reads rules and the slides of a case, and shows what intake knows of a slide.

use super::{
    block_and_stain,
    case_check::objections,
    decision::decide,
    numbers::Reading,
    plan::{Rules, TEAM_IS_UNSURE, rule_for},
    sources::{SlideReader, folder_of},
};
use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            cases::{CaseRecord, Cases, MaterialsByCase},
            intake::{IntakeRules, PendingIntake},
            materials::{MaterialRecord, Materials, intake::CaseRelation},
        },
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::cases::spelling::case_key,
    storage::materials::pending_inspections::is_pending,
};
use microtome_proto::{
    CaseId, MaterialId,
    intake::{NEEDS_A_CASE, SLIDES_MAX, SlideIntake},
    search::{FoundMaterial, MaterialKind},
    site::REPLICATED_FROM,
};
use std::collections::BTreeMap;

pub fn rules(view: &dyn StateReader) -> Result<Rules, StateError> {
    view.scan_records::<IntakeRules>(&[], None).collect()
}

/// Newest first.
pub fn scans_of(view: &dyn StateReader, case: &CaseId) -> Result<Vec<(MaterialId, MaterialRecord)>, StateError> {
    files_of(view, case, MaterialRecord::is_scan)
}

pub(crate) fn files_of(
    view: &dyn StateReader,
    case: &CaseId,
    is_wanted: fn(&MaterialRecord) -> bool,
) -> Result<Vec<(MaterialId, MaterialRecord)>, StateError> {
    let mut found = Vec::new();
    for entry in
        view.scan_records::<MaterialsByCase>(&key_encoding::numbered(case.as_str()), None).take(10 * SLIDES_MAX)
    {
        let id = entry?.1;
        found.extend(view.get_record::<Materials>(&id)?.filter(is_wanted).map(|record| (id, record)));
    }
    Ok(found)
}

pub fn is_waiting_list(case: &CaseRecord) -> bool {
    case_key(&case.name) == case_key(NEEDS_A_CASE)
}

pub fn case_of(view: &dyn StateReader, record: &MaterialRecord) -> Result<Option<CaseRecord>, StateError> {
    record.spec.terms.case.as_ref().map_or(Ok(None), |case| view.get_record::<Cases>(case))
}

/// Returns an entry for each id.
pub fn slide_intakes<'a>(
    view: &dyn StateReader,
    ids: impl IntoIterator<Item = &'a MaterialId>,
) -> Result<BTreeMap<String, SlideIntake>, StateError> {
    let mut shown = BTreeMap::new();
    let mut slides = Vec::new();
    for id in ids {
        match view.get_record::<Materials>(id)? {
            Some(record) if record.origin.is_none() => slides.push((id.clone(), record)),
            _ => drop(shown.insert(id.to_string(), SlideIntake::default())),
        }
    }
    let objections = objections(view, &slides)?;
    for (id, record) in &slides {
        let mut intake = describe(view, id, record)?;
        if let Some(objection) = objections.get(id) {
            intake.mismatch = true;
            intake.doubt = Some(objection.to_string());
        }
        shown.insert(id.to_string(), intake);
    }
    Ok(shown)
}

fn describe(view: &dyn StateReader, id: &MaterialId, record: &MaterialRecord) -> Result<SlideIntake, StateError> {
    let CaseRelation { filed_by, rescan_of, .. } = record.relation().cloned().unwrap_or_default();
    let pending = (record.content.is_none() && is_pending(record)) || view.get_record::<PendingIntake>(id)?.is_some();
    let mut intake =
        SlideIntake { pending, scan: record.scan().cloned(), filed_by, rescan_of, ..SlideIntake::default() };

    let Some(case) = case_of(view, record)? else {
        add_block_and_stain(&mut intake, record, &[], "");
        if record.is_scan()
            && record.spec.terms.space.is_none()
            && matches!(rule_for(view, &rules(view)?, record)?, Err(TEAM_IS_UNSURE))
        {
            intake.doubt = Some(TEAM_IS_UNSURE.to_owned());
        }
        return Ok(intake);
    };
    let reader = SlideReader::for_case(view, &case.team, &case.name)?;
    let readings = reader.read(view, record)?;
    add_block_and_stain(&mut intake, record, &readings, &case.name);
    intake.readings = readings.into_iter().map(|reading| reading.number).collect();
    intake.readings.dedup();
    intake.folder = folder_of(record);
    if is_waiting_list(&case) {
        intake.doubt = match decide(view, &reader, record)? {
            Err(doubt) if !record.spec.terms.metadata.contains_key(REPLICATED_FROM) => Some(doubt),
            _ => rule_for(view, &rules(view)?, record)?.err().map(str::to_owned),
        };
    }
    Ok(intake)
}

/// Returns the stain that a case's tray shows to its team if the file has no attribute `stain`.
pub(crate) fn stain_of(
    view: &dyn StateReader,
    record: &MaterialRecord,
    case: Option<&CaseRecord>,
) -> Result<Option<String>, StateError> {
    if record.kind() != MaterialKind::Slide {
        return Ok(None);
    }
    let (common, readings) = guess_stain(view, record, case)?;
    // Only guests are limited to the common stains.
    Ok(common.or_else(|| readings.into_iter().find_map(|reading| reading.number.stain)))
}

/// A guest gets no attribute, so of the tray's stain only what the slide tells by itself. A corrected stain is left out.
pub(crate) fn stain_for_guest(
    view: &dyn StateReader,
    record: &MaterialRecord,
    in_tray: Option<String>,
) -> Result<Option<String>, StateError> {
    if stated_stain(record).is_none() {
        return Ok(in_tray);
    }
    let (guessed, _) = guess_stain(view, record, case_of(view, record)?.as_ref())?;
    Ok(if guessed == in_tray { guessed } else { None })
}

/// Returns the common stain that a slide's announcement, barcode or name gives, and what was read.
fn guess_stain(
    view: &dyn StateReader,
    record: &MaterialRecord,
    case: Option<&CaseRecord>,
) -> Result<(Option<String>, Vec<Reading>), StateError> {
    let readings = match case {
        Some(case) => SlideReader::for_case(view, &case.team, &case.name)?.read(view, record)?,
        None => Vec::new(),
    };
    let words = block_and_stain::name_words(&record.spec.name, case.map_or("", |case| &case.name));
    Ok((block_and_stain::stain(None, &readings, &words), readings))
}

fn stated_stain(record: &MaterialRecord) -> Option<&str> {
    let mut entries = record.spec.terms.metadata.iter();
    let stated = entries.find(|(key, value)| key.eq_ignore_ascii_case("stain") && !value.trim().is_empty());
    stated.map(|(_, value)| value.as_str())
}

fn add_block_and_stain(shown: &mut SlideIntake, record: &MaterialRecord, readings: &[Reading], number: &str) {
    let words = block_and_stain::name_words(&record.spec.name, number);
    shown.block = block_and_stain::block(readings, &words);
    shown.stain = block_and_stain::stain(stated_stain(record), readings, &words);
}

pub(crate) fn intake_of(
    view: &dyn StateReader,
    found: &[FoundMaterial],
) -> Result<BTreeMap<String, SlideIntake>, StateError> {
    slide_intakes(view, found.iter().map(|found| &found.material.id))
}

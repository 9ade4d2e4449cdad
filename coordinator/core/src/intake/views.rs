//! Reads the numbers of slides, and compares them with their cases.

use crate::{
    accounts::records::{CaseRecord, Cases, MaterialsByCase},
    intake::{
        number_pattern::{Fit, NumberPattern},
        records::{CaseRelation, IntakeRules, PendingIntake},
    },
    materials::{
        pending_inspections::is_pending,
        records::{MaterialRecord, Materials},
    },
    search::word_matching::case_key,
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
    },
};
use microtome_proto::{
    CaseId, MaterialId, TeamId,
    intake::{IntakeRule, NEEDS_A_CASE, NameExample, NumberReading, NumberSource, SLIDES_MAX, SlideIntake},
    material::FullMaterial,
    search::FoundMaterial,
};
use std::collections::BTreeMap;

pub(crate) fn rules(view: &dyn StateReader) -> Result<Vec<(TeamId, IntakeRule)>, StateError> {
    view.scan_records::<IntakeRules>(&[], None).collect()
}

/// Newest first.
pub fn scans_of(view: &dyn StateReader, case: &CaseId) -> Result<Vec<(MaterialId, MaterialRecord)>, StateError> {
    let mut found = Vec::new();
    for entry in
        view.scan_records::<MaterialsByCase>(&key_encoding::numbered(case.as_str()), None).take(10 * SLIDES_MAX)
    {
        let id = entry?.1;
        found.extend(view.get_record::<Materials>(&id)?.filter(MaterialRecord::is_scan).map(|record| (id, record)));
    }
    Ok(found)
}

pub fn is_waiting_list(case: &CaseRecord) -> bool {
    case_key(&case.name) == case_key(NEEDS_A_CASE)
}

/// The patterns of a rule.
pub struct NumberReader(Vec<NumberPattern>);

impl NumberReader {
    pub fn of_rule(rule: &IntakeRule) -> Self {
        Self(rule.examples.iter().filter_map(|example| NumberPattern::new(example).ok()).collect())
    }

    /// Without a rule, the case's own number is the example.
    pub fn of_case(view: &dyn StateReader, case: &CaseRecord) -> Result<Self, StateError> {
        let mut rule = view.get_record::<IntakeRules>(&case.team)?.unwrap_or_default();
        if rule.examples.is_empty() {
            rule.examples.push(NameExample {
                text: case.name.clone(),
                accession: case.name.clone(),
                ..NameExample::default()
            });
        }
        Ok(Self::of_rule(&rule))
    }

    pub fn text(&self, source: NumberSource, text: &str) -> Vec<(NumberReading, Fit)> {
        let with = |fit| {
            self.0
                .iter()
                .flat_map(|pattern| pattern.read(source, text, fit))
                .map(|reading| (reading, fit))
                .collect::<Vec<_>>()
        };
        Some(with(Fit::Exact)).filter(|found| !found.is_empty()).unwrap_or_else(|| with(Fit::Similar))
    }

    /// The most reliable source comes first.
    pub fn slide(&self, record: &MaterialRecord) -> Vec<(NumberReading, Fit)> {
        let mut found = Vec::new();
        if let Some(stated) = record.scan().and_then(|scan| scan.accession.as_ref()).filter(|_| !self.0.is_empty()) {
            found = self.text(NumberSource::Dicom, stated);
            // It is an accession number whatever it looks like, unless it is a placeholder such as UNKNOWN or 0.
            if found.is_empty() && stated.contains(|digit| ('1'..='9').contains(&digit)) {
                found.push((
                    NumberReading {
                        source: NumberSource::Dicom,
                        accession: stated.clone(),
                        part: None,
                        block: None,
                        stain: None,
                    },
                    Fit::Similar,
                ));
            }
        }
        found.extend(
            record
                .barcodes()
                .chain([(NumberSource::Name, record.spec.name.as_str())])
                .flat_map(|(source, text)| self.text(source, text)),
        );
        found.dedup();
        found
    }

    /// Returns a reading that the case's name does not have.
    pub fn contradiction(&self, case: &str, readings: &[(NumberReading, Fit)]) -> Option<NumberReading> {
        let own: Vec<_> = self
            .text(NumberSource::Metadata, case)
            .iter()
            .map(|(read, _)| case_key(&read.accession))
            .chain([case_key(case)])
            .collect();
        readings
            .iter()
            .find(|(read, _)| !own.contains(&case_key(&read.accession)) && !own.contains(&case_key(NEEDS_A_CASE)))
            .map(|(read, _)| read.clone())
    }
}

pub fn case_of(view: &dyn StateReader, record: &MaterialRecord) -> Result<Option<CaseRecord>, StateError> {
    record.spec.terms.case.as_ref().map_or(Ok(None), |case| view.get_record::<Cases>(case))
}

pub fn slide_intake(view: &dyn StateReader, id: &MaterialId) -> Result<SlideIntake, StateError> {
    let Some(record) = view.get_record::<Materials>(id)?.filter(|record| record.origin.is_none()) else {
        return Ok(SlideIntake::default());
    };
    let CaseRelation { filed_by, rescan_of, .. } = record.relation().cloned().unwrap_or_default();
    let pending = (record.content.is_none() && is_pending(&record)) || view.get_record::<PendingIntake>(id)?.is_some();
    let mut intake =
        SlideIntake { pending, scan: record.scan().cloned(), filed_by, rescan_of, ..SlideIntake::default() };
    if let Some(case) = case_of(view, &record)? {
        let reader = NumberReader::of_case(view, &case)?;
        let readings = reader.slide(&record);
        intake.mismatch = reader.contradiction(&case.name, &readings).is_some();
        intake.readings = readings.into_iter().map(|(reading, _)| reading).collect();
    }
    Ok(intake)
}

pub(crate) fn intake_of(
    view: &dyn StateReader,
    found: &[FoundMaterial<FullMaterial>],
) -> Result<BTreeMap<String, SlideIntake>, StateError> {
    found.iter().map(|found| Ok((found.material.id.to_string(), slide_intake(view, &found.material.id)?))).collect()
}

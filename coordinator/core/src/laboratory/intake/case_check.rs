//! Compares a slide with the case that it is in, or is to go to.

use super::{
    announcements::slide_key,
    case_files::{case_of, files_of, scans_of},
    numbers::{Fit, Reading},
    patients::Patient,
    rescans::GlassSlide,
    sources::{SlideReader, as_barcodes, statement},
};
use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            cluster::Meta,
            intake::{Announcements, AwaitedKeys},
            materials::{Found, MaterialRecord, Materials, intake::CaseRelation},
        },
        state::{
            reader::{StateReader, TableReader as _},
            since,
        },
    },
    laboratory::cases::{numbers::case_with_number, spelling::case_key},
    storage::trash::kept_cases::kept_files,
};
use microtome_proto::{
    CaseId, MaterialId,
    announcement::{AnnouncedSlide, Announcement},
    case_number::number_key,
    intake::{IntakeSource, NEEDS_A_CASE, NumberReading, SLIDES_MAX},
    material::Content,
    protocol::ONE_TRASH,
};
use std::{
    cell::OnceCell,
    collections::{BTreeMap, BTreeSet},
    fmt,
};

pub enum Objection {
    OtherNumber(Box<Reading>),
    OtherPatient,
}

impl Objection {
    pub fn into_reading(self) -> NumberReading {
        match self {
            Self::OtherNumber(reading) => reading.number,
            Self::OtherPatient => Reading::new(IntakeSource::Patient, "another patient".to_owned(), Fit::Weak).number,
        }
    }
}

impl fmt::Display for Objection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OtherNumber(reading) => f.write_str(&statement(reading)),
            Self::OtherPatient => {
                f.write_str("its Patient ID, that ID's issuer or its date of birth is not the case's")
            }
        }
    }
}

pub struct CaseCheck<'a> {
    view: &'a dyn StateReader,
    reader: &'a SlideReader,
    /// Absent if it has yet to be created.
    case: Option<CaseId>,
    /// The keys of its name, and of the numbers in a name such as `S26-01234 colon`.
    own: Vec<String>,
    /// Its slides belong to any patients, and are never read together.
    is_waiting_list: bool,
    patient: OnceCell<Patient>,
}

impl<'a> CaseCheck<'a> {
    pub fn new(view: &'a dyn StateReader, reader: &'a SlideReader, case: Option<CaseId>, name: &str) -> Self {
        let mut own = vec![number_key(name)];
        own.extend(reader.numbers.read(IntakeSource::Accession, name).iter().map(Reading::key));
        let is_waiting_list = own[0] == number_key(NEEDS_A_CASE);
        Self { view, reader, case, own, is_waiting_list, patient: OnceCell::new() }
    }

    pub fn of_number(view: &'a dyn StateReader, reader: &'a SlideReader, number: &str) -> Result<Self, StateError> {
        Ok(Self::new(view, reader, case_with_number(view, &reader.team, number)?, number))
    }

    /// The slides in the team's "Needs a case" that name this case.
    pub(crate) fn count_waiting(&self) -> Result<u64, StateError> {
        let mut waiting = BTreeSet::new();
        for key in &self.own {
            for entry in self.view.scan_keys::<AwaitedKeys>(&key_encoding::text(key), None).take(SLIDES_MAX) {
                let (_, id) = entry?;
                if let Some(slide) = self.view.get_record::<Materials>(&id)?
                    && case_of(self.view, &slide)?.is_some_and(|list| list.team == self.reader.team)
                {
                    waiting.insert(id);
                }
            }
        }
        Ok(waiting.len() as u64)
    }

    pub fn other_number(&self, readings: Vec<Reading>) -> Option<Reading> {
        if self.is_waiting_list {
            return None;
        }
        readings.into_iter().find(|reading| !self.own.contains(&reading.key()))
    }

    pub fn objection(&self, record: &MaterialRecord) -> Result<Option<Objection>, StateError> {
        if self.is_waiting_list {
            return Ok(None);
        }
        if let Some(reading) = self.other_number(self.reader.read(self.view, record)?) {
            return Ok(Some(Objection::OtherNumber(Box::new(reading))));
        }
        let Some(stated) = self.reader.patient_of(record) else { return Ok(None) };
        if self.patient.get().is_none() {
            let patient = self.find_patient()?;
            self.patient.get_or_init(|| patient);
        }
        Ok(self.patient.get().is_some_and(|own| own.differs_from(&stated)).then_some(Objection::OtherPatient))
    }

    /// The announced one, or else that of the slide that came first.
    fn find_patient(&self) -> Result<Patient, StateError> {
        let announcement = self.announcement()?;
        let mut patient = announcement.patient_id.as_deref().map(Patient::announced).unwrap_or_default();
        let is_collection = self.reader.numbers.is_empty() && announcement.accession.is_empty();
        let mut slides = match &self.case {
            Some(case) if !is_collection => self.dicom_slides(case)?,
            _ => Vec::new(),
        };
        slides.sort_by_key(|(_, slide)| {
            let was_foreign = slide.relation().is_none_or(|relation| relation.is_foreign);
            (!slide.is_scan(), was_foreign, slide.spec.lineage.placed_at.unwrap_or(slide.created_at), slide.sequence)
        });
        for (_, slide) in &slides {
            if let Some(stated) = self.reader.patient_of(slide)
                && self.other_number(self.reader.read(self.view, slide)?).is_none()
            {
                patient.learn(stated);
            }
        }
        Ok(patient)
    }

    /// If it has none, those in the trash: one that is brought back must not meet another patient's.
    fn dicom_slides(&self, case: &CaseId) -> Result<Vec<Found>, StateError> {
        let mut slides = files_of(self.view, case, |file| file.dicom.is_some())?;
        if slides.is_empty() && self.view.get_record::<Meta>(&())?.unwrap_or_default().protocol() >= ONE_TRASH {
            for id in kept_files(self.view, case)? {
                let slide = self.view.get_record::<Materials>(&id)?.filter(|file| file.dicom.is_some());
                slides.extend(slide.map(|slide| (id, slide)));
            }
        }
        Ok(slides)
    }

    fn slides(&self) -> Result<Vec<Found>, StateError> {
        self.case.as_ref().map_or(Ok(Vec::new()), |case| scans_of(self.view, case))
    }

    fn announcement(&self) -> Result<Announcement, StateError> {
        let Some(case) = &self.case else { return Ok(Announcement::default()) };
        Ok(self.view.get_record::<Announcements>(case)?.unwrap_or_default())
    }

    pub fn relation(&self, id: &MaterialId, record: &MaterialRecord) -> Result<CaseRelation, StateError> {
        let announcement_last = self.view.get_record::<Meta>(&())?.unwrap_or_default().announcement_last;
        let mut relation = CaseRelation { announcement_last, ..CaseRelation::default() };
        let readings = self.reader.read(self.view, record)?;
        if self.is_waiting_list {
            if since::has_sure_intake(self.view)? {
                let barcodes =
                    self.reader.texts(record).into_iter().flat_map(|(source, text)| as_barcodes(source, &text));
                relation.awaits =
                    barcodes.map(|barcode| case_key(&barcode)).chain(readings.iter().map(Reading::key)).collect();
            }
            return Ok(relation);
        }
        relation.is_foreign = self.objection(record)?.is_some();
        let mut own = GlassSlide::of(self.reader, record, &self.own);
        own.announced_as = announced_as(self.announcement()?.slides, &readings, &own);
        for (other, theirs) in self.slides()?.into_iter().rev() {
            let is_first_scan = theirs
                .relation()
                .map_or(theirs.sequence < record.sequence, |it| it.rescan_of.is_none() && !it.is_foreign);
            if other != *id
                && is_first_scan
                && matches!(theirs.content, Some(Content::Slide { .. }))
                && own.is(&GlassSlide::of(self.reader, &theirs, &self.own))
            {
                relation.rescan_of = Some(other);
                break;
            }
        }
        relation.announced_as = own.announced_as;
        Ok(relation)
    }
}

/// Finds the announced slide by its barcode or, if no barcode was read, by the part, block and stain in the name.
fn announced_as(mut slides: Vec<AnnouncedSlide>, readings: &[Reading], glass: &GlassSlide) -> Option<String> {
    if let Some(barcode) = readings
        .iter()
        .filter(|reading| reading.fit == Fit::Sure || !glass.has_barcode())
        .find_map(|reading| reading.barcode.as_ref())
    {
        slides.retain(|slide| case_key(&slide.barcode) == *barcode);
        if slides.len() > 1 {
            slides.retain(|slide| glass.has_stain_of(slide));
        }
    } else {
        slides.retain(|slide| !glass.has_barcode() && glass.has_block_of(slide) && glass.has_stain_of(slide));
    }
    if let [only] = &slides[..] { Some(slide_key(only)) } else { None }
}

/// Returns which of these slides name another case or patient than that of their case.
pub fn objections<'r>(
    view: &dyn StateReader,
    slides: impl IntoIterator<Item = &'r Found>,
) -> Result<BTreeMap<MaterialId, Objection>, StateError> {
    let mut by_case = BTreeMap::<_, Vec<_>>::new();
    for slide in slides {
        by_case.entry(&slide.1.spec.terms.case).or_default().push(slide);
    }
    let mut found = BTreeMap::new();
    for (id, slides) in by_case {
        let Some(case) = case_of(view, &slides[0].1)? else { continue };
        let reader = SlideReader::for_case(view, &case.team, &case.name)?;
        let check = CaseCheck::new(view, &reader, id.clone(), &case.name);
        for (material, record) in slides {
            if let Some(objection) = check.objection(record)? {
                found.insert(material.clone(), objection);
            }
        }
    }
    Ok(found)
}

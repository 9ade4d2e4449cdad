//! Hears all that a slide says about its case.

use super::{
    announcements::{barcode_in_team, plain},
    numbers::{Fit, NumberReader, Reading, runs::stem},
    patients::Patient,
    rescans::name_without_scan,
};
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            cases::Cases,
            intake::{AnnouncedBarcodes, Announcements, IntakeRules},
            materials::MaterialRecord,
        },
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::cases::spelling::case_key,
};
use microtome_proto::{
    TeamId,
    case_number::number_key,
    intake::{IntakeRule, IntakeSource, NameExample, NumberSource},
    internal::DicomSeries,
};

/// Scanners count their files too, so a shorter name can equal an announced serial number by chance.
const NAME_AS_BARCODE_LEN_MIN: usize = 8;

/// A team's rule, ready to read slides.
pub struct SlideReader {
    pub(crate) team: TeamId,
    pub numbers: NumberReader,
    ignored: Vec<IntakeSource>,
}

impl SlideReader {
    pub fn new(team: &TeamId, rule: &IntakeRule) -> Self {
        Self {
            team: team.clone(),
            numbers: NumberReader::new(rule),
            ignored: rule.ignored_sources.clone().unwrap_or_default(),
        }
    }

    /// Without examples, the case's own number is the example.
    pub fn for_case(view: &dyn StateReader, team: &TeamId, number: &str) -> Result<Self, StateError> {
        let mut rule = view.get_record::<IntakeRules>(team)?.unwrap_or_default();
        let reader = Self::new(team, &rule);
        if !reader.numbers.is_empty() {
            return Ok(reader);
        }
        rule.examples.push(NameExample {
            text: number.to_owned(),
            accession: number.to_owned(),
            ..NameExample::default()
        });
        Ok(Self::new(team, &rule))
    }

    /// The most reliable source comes first.
    pub(super) fn texts(&self, record: &MaterialRecord) -> Vec<(IntakeSource, String)> {
        let mut texts = Vec::new();
        if let Some(stated) = record.scan().and_then(|scan| scan.accession.clone()) {
            texts.push((IntakeSource::Accession, stated));
        }
        for (kind, code) in record.barcodes() {
            let source = match kind {
                NumberSource::Dicom => IntakeSource::Container,
                NumberSource::Label => IntakeSource::Label,
                _ => IntakeSource::Metadata,
            };
            texts.push((source, code.to_owned()));
        }
        // The DICOM receiver makes its names from the attributes above.
        if !is_received(record) || record.arrival().name != record.spec.name {
            texts.push((IntakeSource::Name, record.spec.name.clone()));
        }
        if let Some(folder) = folder_of(record) {
            texts.extend(folder.rsplit('/').map(|name| (IntakeSource::Folder, name.to_owned())));
        }
        texts.retain(|(source, _)| !self.ignored.contains(source));
        texts
    }

    pub fn read(&self, view: &dyn StateReader, record: &MaterialRecord) -> Result<Vec<Reading>, StateError> {
        self.read_texts(view, self.texts(record))
    }

    pub fn read_name(&self, view: &dyn StateReader, name: &str) -> Result<Vec<Reading>, StateError> {
        if self.ignored.contains(&IntakeSource::Name) {
            return Ok(Vec::new());
        }
        self.read_texts(view, vec![(IntakeSource::Name, name.to_owned())])
    }

    fn read_texts(
        &self,
        view: &dyn StateReader,
        texts: Vec<(IntakeSource, String)>,
    ) -> Result<Vec<Reading>, StateError> {
        let mut found: Vec<Reading> = Vec::new();
        let barcodes = texts.iter().filter(|(source, _)| {
            matches!(source, IntakeSource::Label | IntakeSource::Metadata | IntakeSource::Container)
        });
        let barcodes: Vec<_> = barcodes.map(|(_, text)| plain(text)).collect();
        for (source, text) in texts {
            if let Some(mut announced) = self.look_up(view, source, &text)? {
                let own = plain(announced.barcode.as_deref().unwrap_or_default());
                let is_only_named_so =
                    !barcodes.contains(&own) && barcodes.iter().any(|other| other.len() == own.len());
                if is_only_named_so && found.iter().all(|reading| reading.barcode.is_none()) {
                    announced.fit = Fit::Weak;
                }
                if announced.fit == Fit::Sure || found.iter().all(|reading| reading.barcode.is_none()) {
                    found.push(announced);
                }
                continue;
            }
            let readings = self.numbers.read(source, &text);
            // It is an accession number whatever it looks like, unless it is a placeholder such as UNKNOWN or 0.
            if source == IntakeSource::Accession
                && readings.is_empty()
                && text.contains(|digit| ('1'..='9').contains(&digit))
                && !self.numbers.is_empty()
            {
                found.push(Reading::new(source, text, Fit::Weak));
            }
            found.extend(readings);
        }
        found.dedup();
        Ok(found)
    }

    fn look_up(&self, view: &dyn StateReader, source: IntakeSource, text: &str) -> Result<Option<Reading>, StateError> {
        for barcode in as_barcodes(source, text) {
            let key = barcode_in_team(&self.team, &barcode);
            let Some(id) = view.get_record::<AnnouncedBarcodes>(&key)? else { continue };
            let Some(case) = view.get_record::<Cases>(&id)? else { continue };
            let may_be_chance = source == IntakeSource::Name
                && plain(&barcode).len() < NAME_AS_BARCODE_LEN_MIN
                && !self
                    .numbers
                    .read(source, text)
                    .iter()
                    .any(|it| it.fit == Fit::Sure && it.key() == number_key(&case.name));
            let mut reading = Reading::new(source, case.name, if may_be_chance { Fit::Weak } else { Fit::Sure });
            let mut slides = view.get_record::<Announcements>(&id)?.unwrap_or_default().slides;
            slides.retain(|slide| case_key(&slide.barcode) == key.1);
            if let Some(slide) = slides.pop() {
                reading.number.part = slide.part;
                reading.number.block = slide.block;
                reading.number.stain = if slides.is_empty() { slide.stain } else { None };
            }
            reading.barcode = Some(key.1);
            return Ok(Some(reading));
        }
        Ok(None)
    }

    pub(super) fn patient_of(&self, record: &MaterialRecord) -> Option<Patient> {
        if self.ignored.contains(&IntakeSource::Patient) {
            return None;
        }
        Patient::of(record.dicom.as_ref()?)
    }
}

/// Returns the barcodes that a text may be. Scanners name files after the barcode, and may add the time.
pub(super) fn as_barcodes(source: IntakeSource, text: &str) -> Vec<String> {
    match source {
        IntakeSource::Accession | IntakeSource::Folder => Vec::new(),
        IntakeSource::Name => vec![stem(text).to_owned(), name_without_scan(text).join("-")],
        _ => vec![text.to_owned()],
    }
}

fn path_of(record: &MaterialRecord) -> Option<String> {
    record.arrival().key.or_else(|| record.spec.lineage.path.clone())
}

fn is_received(record: &MaterialRecord) -> bool {
    let has_key_of_series =
        |series: &DicomSeries| path_of(record).is_some_and(|key| key.contains(&format!("/{}-", series.uid)));
    record.dicom.as_deref().is_some_and(has_key_of_series)
}

pub(crate) fn folder_of(record: &MaterialRecord) -> Option<String> {
    if is_received(record) {
        return None;
    }
    Some(path_of(record)?.rsplit_once('/')?.0.to_owned())
}

/// For example "its label gives S26-01234".
pub(super) fn statement(reading: &Reading) -> String {
    let source = match reading.source {
        IntakeSource::Name => "name",
        IntakeSource::Folder => "folder",
        IntakeSource::Label => "label",
        IntakeSource::Metadata => "barcode",
        IntakeSource::Container => "Container Identifier",
        _ => "Accession Number",
    };
    format!("its {source} gives {}", reading.number.accession)
}

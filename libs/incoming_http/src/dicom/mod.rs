//! The part of DICOMweb that coordinators and nodes share.
//!
//! A slide is a series, and each of its levels an instance. A shared case is one study. In other shares, each slide has a
//! study of its own. Coordinators know the studies and series, and only nodes know the instances. A slide that arrived
//! as DICOM keeps its own, unless a policy applies.

pub mod attributes;
mod binary;
mod dataset;
mod multipart;
mod search;

pub use binary::{IMPLEMENTATION_CLASS, file_header, write_item};
pub use dataset::{Dataset, JSON_HEADERS, respond};
pub use multipart::{INSTANCE_TYPE, Multipart, require_accepted};
pub use search::Search;

use attributes as tag;
use attributes::Attribute;
use microtome_proto::{
    Timestamp,
    internal::{Alias, SharedCase, SharedMaterial},
    redaction::Redaction,
};

/// The query with which a coordinator asks a node over TLS for metadata whose URLs suit a client without TLS.
pub const FOR_PLAIN_HTTP: &str = "scheme=http";

/// The numbers that tell a slide's UIDs apart, see [`Alias::uid`].
#[allow(missing_docs, reason = "these are DICOM's names")]
pub mod object {
    pub const STUDY: u16 = 0;
    pub const CASE_STUDY: u16 = 1;
    pub const SERIES: u16 = 2;
    pub const FRAME_OF_REFERENCE: u16 = 3;
    pub const ACQUISITION: u16 = 4;
    pub const SPECIMEN: u16 = 5;
    pub const DIMENSION_ORGANIZATION: u16 = 6;
    pub const LABEL: u16 = 7;
    pub const OVERVIEW: u16 = 8;
    pub const THUMBNAIL: u16 = 9;
    /// Further levels follow.
    pub const FIRST_LEVEL: u16 = 16;
}

/// The study-level attributes in search results for an original DICOM slide.
pub const STUDY_ATTRIBUTES: [Attribute; 12] = [
    tag::StudyDate,
    tag::StudyTime,
    tag::AccessionNumber,
    tag::ReferringPhysicianName,
    tag::StudyDescription,
    tag::PatientName,
    tag::PatientID,
    tag::IssuerOfPatientID,
    tag::PatientBirthDate,
    tag::PatientSex,
    tag::StudyInstanceUID,
    tag::StudyID,
];
/// The series-level attributes in search results.
pub const SERIES_ATTRIBUTES: [Attribute; 7] = [
    tag::SeriesDate,
    tag::SeriesTime,
    tag::Modality,
    tag::SeriesDescription,
    tag::SeriesInstanceUID,
    tag::SeriesNumber,
    tag::ContainerIdentifier,
];

/// The source of a converted slide's UIDs, names and dates.
#[derive(Debug, Clone)]
#[allow(missing_docs, reason = "as in `SharedMaterial`")]
pub struct SlideNames {
    pub alias: Alias,
    pub name: String,
    pub created_at: Timestamp,
    pub case: Option<SharedCase>,
    pub hide: Redaction,
}

impl From<&SharedMaterial> for SlideNames {
    fn from(shared: &SharedMaterial) -> Self {
        Self {
            alias: shared.alias,
            name: shared.name.clone(),
            created_at: shared.created_at,
            case: shared.case.clone(),
            hide: shared.hide,
        }
    }
}

/// Returns whether a text has the form of a UID, and so is safe in a URL or a file's name.
pub fn is_uid(text: &str) -> bool {
    text.len() <= 64 && text.split('.').all(|part| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Returns the UID of a slide's study.
pub fn study_uid(slide: &SlideNames) -> String {
    match slide.case {
        Some(_) => Alias { slide: 0, ..slide.alias }.uid(object::CASE_STUDY),
        None => slide.alias.uid(object::STUDY),
    }
}

/// Returns the attributes of a slide's study. Microtome knows no patient, so each study gets an id of its own.
pub fn study(slide: &SlideNames) -> Dataset {
    let (name, at) = slide.case.as_ref().map_or((&slide.name, slide.created_at), |case| (&case.name, case.created_at));
    let (date, time) = date_and_time(at);
    // Archives merge patients by their id alone, and names such as `HE.svs` recur.
    let patient = format!(
        "{}-{:.20}",
        &name[..name.floor_char_boundary(43)],
        blake3::hash(study_uid(slide).as_bytes()).to_hex().as_str()
    );
    // Cut to its limit, it could be another case's number.
    let accession = slide.case.as_ref().map(|case| dataset::long_string(&case.name)).filter(|name| name.len() <= 16);
    let mut dataset = Dataset::default()
        .with(tag::StudyInstanceUID, study_uid(slide))
        .with(tag::StudyDate, date)
        .with(tag::StudyTime, time)
        .with(tag::StudyDescription, name)
        .with(tag::PatientID, patient)
        .with(tag::AccessionNumber, accession)
        .with(tag::PatientIdentityRemoved, if slide.hide == Redaction::Identifiers { "YES" } else { "NO" });
    if slide.hide == Redaction::Identifiers {
        dataset = dataset.with(tag::DeidentificationMethod, "Only tissue pixels and their geometry are kept");
    }
    let unknown = [tag::StudyID, tag::PatientName, tag::PatientBirthDate, tag::PatientSex, tag::ReferringPhysicianName];
    unknown.into_iter().fold(dataset, |dataset, attribute| dataset.with(attribute, ()))
}

/// Returns the attributes of a slide's study and series.
pub fn series(slide: &SlideNames) -> Dataset {
    let (date, time) = date_and_time(slide.created_at);
    study(slide)
        .with(tag::SeriesInstanceUID, slide.alias.uid(object::SERIES))
        .with(tag::Modality, "SM")
        .with(tag::SeriesDate, date)
        .with(tag::SeriesTime, time)
        .with(tag::SeriesDescription, &slide.name)
        .with(tag::SeriesNumber, 1)
}

/// Formats a time in UTC as DICOM's DA and TM.
pub fn date_and_time(at: Timestamp) -> (String, String) {
    let digits: String = at.to_string().chars().filter(char::is_ascii_digit).collect();
    (digits.get(..8).unwrap_or_default().to_owned(), digits.get(8..14).unwrap_or_default().to_owned())
}

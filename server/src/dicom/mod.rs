//! The part of DICOMweb that coordinators and nodes share.
//!
//! A slide is a series, and each of its levels an instance. A shared case is one study. In other shares, each slide has a
//! study of its own. Coordinators know the studies and series, and only nodes know the instances.

pub mod attributes;
mod dataset;
mod search;

pub use dataset::{Dataset, respond};
pub use search::Search;

use attributes as tag;
use microtome_proto::{
    Timestamp,
    internal::{Alias, SharedMaterial},
    redaction::Redaction,
};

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

/// Returns the UID of a slide's study.
pub fn study_uid(slide: &SharedMaterial) -> String {
    match slide.case {
        Some(_) => Alias { slide: 0, ..slide.alias }.uid(object::CASE_STUDY),
        None => slide.alias.uid(object::STUDY),
    }
}

/// Returns the attributes of a slide's study. Microtome knows no patient, so the study's name stands in for the id.
pub fn study(slide: &SharedMaterial) -> Dataset {
    let (name, at) = slide.case.as_ref().map_or((&slide.name, slide.created_at), |case| (&case.name, case.created_at));
    let (date, time) = date_and_time(at);
    let dataset = Dataset::default()
        .with(tag::StudyInstanceUID, study_uid(slide))
        .with(tag::StudyDate, date)
        .with(tag::StudyTime, time)
        .with(tag::StudyDescription, name)
        .with(tag::PatientID, name)
        .with(tag::AccessionNumber, slide.case.as_ref().map(|case| &case.name))
        .with(tag::PatientIdentityRemoved, if slide.hide == Redaction::Identifiers { "YES" } else { "NO" });
    let unknown = [tag::StudyID, tag::PatientName, tag::PatientBirthDate, tag::PatientSex, tag::ReferringPhysicianName];
    unknown.into_iter().fold(dataset, |dataset, attribute| dataset.with(attribute, ()))
}

/// Returns the attributes of a slide's study and series.
pub fn series(slide: &SharedMaterial) -> Dataset {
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

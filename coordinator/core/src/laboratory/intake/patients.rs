//! Compares what DICOM slides say about their patients.

use super::announcements::plain;
use microtome_proto::internal::DicomSeries;

const PATIENT_ID: &str = "00100020";
const ISSUER_OF_PATIENT_ID: &str = "00100021";
const BIRTH_DATE: &str = "00100030";
/// What scanners without a worklist write, besides zeros.
const PLACEHOLDERS: [&str; 7] = ["", "na", "none", "unknown", "anonymous", "anonymized", "anonymised"];

/// The ID, its issuer and the date of birth, as far as they are known. Two hospitals can issue the same ID.
#[derive(Default)]
pub(super) struct Patient([Option<String>; 3]);

/// Signs count: in Finland and Sweden, one of them tells the century.
fn known(text: &str) -> Option<String> {
    if PLACEHOLDERS.contains(&plain(text).trim_start_matches('0')) { None } else { Some(text.trim().to_uppercase()) }
}

impl Patient {
    pub(super) fn announced(id: &str) -> Self {
        Self([known(id), None, None])
    }

    /// Returns `None` without an ID and a date of birth.
    pub(super) fn of(series: &DicomSeries) -> Option<Self> {
        let fields = [PATIENT_ID, ISSUER_OF_PATIENT_ID, BIRTH_DATE]
            .map(|tag| known(series.study.get(tag)?["Value"][0].as_str()?));
        if fields[0].is_some() || fields[2].is_some() { Some(Self(fields)) } else { None }
    }

    pub(super) fn differs_from(&self, other: &Self) -> bool {
        self.0.iter().zip(&other.0).any(|(own, theirs)| own.is_some() && theirs.is_some() && own != theirs)
    }

    /// Adds what a further slide knows, unless it is of another patient.
    pub(super) fn learn(&mut self, other: Self) {
        if !self.differs_from(&other) {
            for (own, theirs) in self.0.iter_mut().zip(other.0) {
                *own = own.take().or(theirs);
            }
        }
    }
}

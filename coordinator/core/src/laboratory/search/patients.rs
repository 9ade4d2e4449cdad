//! Lets a search find a patient's id. Only the whole id matches, because a part of it is another patient's.

use microtome_proto::{announcement::Announcement, case_number::fold, internal::DicomSeries};

const PATIENT_ID: &str = "00100020";
const MARK_LEN: usize = 16;

/// Returns a text that stands for an id among the searched texts. It has only capitals, so no ordinary word occurs in it.
///
/// Letter case and separators do not count. Nor do leading zeros, which spreadsheets drop.
pub(crate) fn mark_of(id: &str) -> Option<String> {
    let plain: String = fold(id).chars().filter(|letter| letter.is_alphanumeric()).collect();
    let plain = plain.trim_start_matches('0');
    if plain.is_empty() {
        return None;
    }
    let hash = blake3::hash(plain.as_bytes());
    Some(hash.as_bytes()[..MARK_LEN].iter().map(|byte| char::from(b'A' + byte % 26)).collect())
}

pub(crate) fn mark_of_announced(announced: &Announcement) -> Option<String> {
    mark_of(announced.patient_id.as_deref()?)
}

pub(crate) fn id_of_series(series: &DicomSeries) -> Option<&str> {
    series.study.get(PATIENT_ID)?["Value"][0].as_str()
}

pub(super) fn mark_of_series(series: &DicomSeries) -> Option<String> {
    mark_of(id_of_series(series)?)
}

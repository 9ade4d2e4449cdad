//! What the title of a column says about its cells.

const SLIDES: [&str; 7] = ["slide", "file", "image", "scan", "wsi", "svs", "path"];
const SUBJECTS: [&str; 14] = [
    "patient",
    "animal",
    "mouse",
    "rat",
    "subject",
    "donor",
    "participant",
    "case",
    "sample",
    "specimen",
    "block",
    "pid",
    "subjid",
    "usubjid",
];
const IDS: [&str; 8] = ["id", "identifier", "number", "no", "nr", "barcode", "uuid", "name"];

/// Returns the last word of the title, or the one before a word like "id", and whether there is such a word.
fn topic(title: &str) -> (String, bool) {
    let lower = title.to_lowercase();
    let mut words = lower.split(|letter: char| !letter.is_alphanumeric()).filter(|word| !word.is_empty()).rev();
    let last = words.next().unwrap_or_default();
    if IDS.contains(&last) {
        let before = words.find(|word| *word != "submitter").unwrap_or_default();
        return (before.to_owned(), true);
    }
    for id in IDS {
        if let Some(rest) = last.strip_suffix(id)
            && (SLIDES.contains(&rest) || SUBJECTS.contains(&rest))
        {
            return (rest.to_owned(), true);
        }
    }
    (last.to_owned(), false)
}

/// Such as `slide_id` or `File name`, but neither `Slide quality` nor `days_to_scan`.
pub(crate) fn is_of_slides(title: &str) -> bool {
    let words = title.split(|letter: char| !letter.is_alphanumeric()).filter(|word| !word.is_empty()).count();
    let (topic, has_id) = topic(title);
    SLIDES.contains(&topic.as_str()) && words <= 2 + usize::from(has_id)
}

/// Such as `Patient ID` or `mouse`, but not `patient_age`.
pub(crate) fn is_of_subjects(title: &str) -> bool {
    SUBJECTS.contains(&topic(title).0.as_str())
}

pub(crate) fn is_of_ids(title: &str) -> bool {
    topic(title).1 || is_of_subjects(title) || is_of_slides(title)
}

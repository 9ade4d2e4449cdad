//! Version 0.7.0 named the file of a DICOM instance `UID-LENGTH.dcm`.

/// Returns the name that the instance of this name has in a slide that version 0.7.0 has stored.
pub(crate) fn earlier_name(name: &str) -> String {
    name.split('-').take(2).collect::<Vec<_>>().join("-") + ".dcm"
}

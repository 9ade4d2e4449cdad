//! What only the data of versions before 0.9.0 needs.

pub(crate) mod archive_folders;
pub(crate) mod dicom_names;

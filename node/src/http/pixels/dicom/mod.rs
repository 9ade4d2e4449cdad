//! A slide as a DICOM series: its original files, or instances that are made while they are sent.

mod attributes;
pub(super) mod converted;
pub(super) mod downloads;
pub(super) mod series;

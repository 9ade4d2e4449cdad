//! S3 state: checksums of objects, unfinished multipart uploads and folder markers.

pub(crate) mod apply;
pub mod commands;
pub mod places;
pub mod records;

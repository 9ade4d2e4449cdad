//! S3 state: checksums of objects, and unfinished multipart uploads.

pub(crate) mod apply;
pub mod commands;
pub mod records;

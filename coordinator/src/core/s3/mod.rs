//! What S3 needs beyond spaces and shares: checksums of objects, and unfinished multipart uploads.

pub(crate) mod apply;
pub mod commands;
pub mod records;

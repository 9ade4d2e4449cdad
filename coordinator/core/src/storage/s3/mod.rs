//! S3's uploads in parts.

pub(crate) mod places;

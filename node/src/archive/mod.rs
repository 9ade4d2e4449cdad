//! Copies replicas to archives, and reads them back. The leader decides what to archive, and when.
//!
//! An archive has one folder per material: the plain `file`, its `leaves`, previews as `NAME.jpg`, and `manifest.json`.
//! The manifest is written last, after the file and the leaves have been read back and verified.

mod active_writes;
mod config;
mod store;
mod write;

pub(crate) use active_writes::ArchiveWrites;
pub use config::{ArchiveLocation, S3Bucket};
pub(crate) use store::{ArchiveError, Archives};

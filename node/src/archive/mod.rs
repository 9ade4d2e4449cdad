//! Copies replicas to archives, and reads them back. The leader decides what to archive, and when.
//!
//! An archive has one folder per material: the plain `file`, its `leaves`, previews as `NAME.jpg`, and `manifest.json`.
//! The manifest is written last, after the file and the leaves have been read back and verified.

mod config;
mod store;
mod transfers;
mod write;

pub use config::{ArchiveLocation, S3Bucket};
pub(crate) use store::{ArchiveError, Archives};
pub(crate) use transfers::ArchiveWrites;

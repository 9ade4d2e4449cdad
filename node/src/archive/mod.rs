//! Copies replicas to archives, keeps the copies in order, and reads them back. The leader decides what to do, and when.
//!
//! An archive has one or two locations. Each has one folder per material: the `file`, its `leaves`, previews as
//! `NAME.jpg`, and `manifest.json`. The manifest is written last, after the file and the leaves have been read back and
//! verified. The name of an encrypted object ends in `.age`.

mod active_jobs;
pub mod age;
mod config;
mod error;
mod job;
mod location;
mod manifest;
mod object_source;
mod probe;
mod store;
mod upload;

pub(crate) use active_jobs::ArchiveJobs;
pub use config::ArchiveConfig;
pub(crate) use error::ArchiveError;
pub(crate) use store::{Archives, is_second_copy};

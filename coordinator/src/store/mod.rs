//! The coordinator's on-disk storage.
//!
//! - [`folder`]: lock and identity of the data folder.
//! - [`log`]: vote and log, durable once acknowledged.
//! - [`snapshot_folder`]: snapshots of the state.
//! - [`state`]: the applied state, which is the newest snapshot and the changes since.
//! - [`saved_state`]: those changes in sled, so that a start need not apply the log again.
//!
//! Everything that is read from the disk is verified with a checksum first.
//!
//! This module deals only in indexes, keys and bytes. It must not interpret them.
//!
//! A snapshot writes all records, so large states take fewer: one per 5,000 to 50,000 log entries. The log is kept back
//! to the previous snapshot, and is purged only after the snapshot that covers it is durable.

pub(crate) mod digest;
mod error;
pub(crate) mod folder;
mod gradual_removal;
pub(crate) mod log;
mod log_cache;
mod log_end;
pub(crate) mod log_record;
pub(crate) mod log_segments;
mod long_read;
pub(crate) mod saved_state;
pub(crate) mod snapshot_folder;
pub(crate) mod snapshot_format;
mod snapshot_index;
pub(crate) mod state;

pub use error::StoreError;

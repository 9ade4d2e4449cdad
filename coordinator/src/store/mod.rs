//! The coordinator's on-disk storage.
//!
//! - [`folder`]: lock and identity of the data folder.
//! - [`log`]: vote and log, durable once acknowledged.
//! - [`snapshot_folder`]: snapshots of the state.
//! - [`state`]: the applied state, rebuilt from the log and a snapshot if it cannot be trusted.
//!
//! This module deals only in indexes, keys and bytes. It must not interpret them.
//!
//! A snapshot writes all records, so large states take fewer: one per 5,000 to 50,000 log entries. The log is kept back
//! to the previous snapshot.

mod change_tracker;
pub(crate) mod consistent_scan;
mod digest;
mod error;
pub(crate) mod folder;
mod force_flush;
pub(crate) mod log;
mod log_cache;
mod log_database;
pub(crate) mod snapshot_folder;
pub(crate) mod snapshot_format;
pub(crate) mod state;
mod verify_on_open;
mod write_buffer;

pub use error::StoreError;

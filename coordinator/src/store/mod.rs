//! The coordinator's on-disk storage.
//!
//! - [`folder`]: lock and identity of the data folder.
//! - [`log`]: vote and log, durable once acknowledged.
//! - [`snapshots`]: snapshots of the state.
//! - [`state`]: the applied state, rebuilt from the log and a snapshot if it cannot be trusted.
//!
//! This module deals only in indexes, keys and bytes. It must not interpret them.

pub(crate) mod consistent_scan;
mod digest;
mod error;
pub(crate) mod folder;
pub(crate) mod log;
mod log_database;
mod resync;
pub(crate) mod snapshot;
pub(crate) mod snapshots;
pub(crate) mod state;
mod tail;
mod verify;

pub use error::StoreError;

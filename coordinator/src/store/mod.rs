//! The coordinator's on-disk storage.
//!
//! - [`folder`]: lock and identity of the data folder.
//! - [`log`]: vote and log, durable once acknowledged.
//! - [`snapshots`]: snapshots of the state.
//! - [`state`]: the applied state, rebuilt from the log and a snapshot if it cannot be trusted.
//!
//! This module deals only in indexes, keys and bytes. It must not interpret them.

mod database;
mod error;
mod examine;
pub(crate) mod folder;
mod ledger;
pub(crate) mod log;
mod renew;
pub(crate) mod snapshot;
pub(crate) mod snapshots;
pub(crate) mod state;
mod tail;
pub(crate) mod walk;

pub use error::StoreError;

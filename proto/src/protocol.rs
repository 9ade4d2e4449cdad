//! Versions of the protocol between servers, which covers internal requests and log entries.
//!
//! A release raises the version by one if it sends or writes something that the previous release does not understand.
//! Adjacent versions are compatible, and so are all that this release supports, which allows rolling upgrades. New kinds
//! of log entries are not written until all coordinators support them.

pub use crate::compat::protocol::*;

/// The protocol of version 0.1.0. Assumed for servers that do not report one.
pub const FIRST: u32 = 1;
/// Adds concatenated uploads.
pub const CONCATENATION: u32 = 3;
/// Adds users, spaces, cases and expiry.
pub const ACCOUNTS_AND_SPACES: u32 = 4;
/// Adds installed pipelines, paused and split runs, batches, schedules and notifications.
pub const PIPELINES: u32 = 5;
/// Gives consecutive materials ids that sort together.
pub const CLUSTERED_IDS: u32 = 6;
/// Adds random material ids, records of deleted materials, recovery of unknown replicas, node maintenance,
/// archives, holds, alerts and shares.
pub const RECOVERY: u32 = 7;
/// Adds grants with parents, results that follow their sources, and the hash chain of the audit log.
pub const GRANTS: u32 = 8;
/// Adds lasting identities, remembered arrivals, several changes in one log entry, and credentials of nodes.
pub const ARRIVALS: u32 = 9;
/// Adds deletions that can be undone, holds on cases and spaces, a record for every space, and conditions on versions.
pub const UNDO: u32 = 10;

/// The protocol of version 0.6.0, the oldest from which a cluster can be upgraded.
pub const OLDEST_SUPPORTED: u32 = CLUSTERED_IDS;
/// The protocol of this release. In addition to the changes above, 2 added node removal, rebalancing and damaged
/// replicas, and 4 added teams and the audit log.
pub const PROTOCOL: u32 = UNDO;

/// Returns the version assumed for a server that does not report one.
pub const fn default_version() -> u32 {
    FIRST
}

/// Whether two protocol versions are compatible.
pub const fn work_together(one: u32, other: u32) -> bool {
    one.abs_diff(other) <= 1 || matches!((one, other), (OLDEST_SUPPORTED..=PROTOCOL, OLDEST_SUPPORTED..=PROTOCOL))
}

/// Returns the version with which a server introduces itself, because the oldest supported release accepts only an
/// adjacent one. Heartbeats and a coordinator's status have the true version.
pub const fn for_handshake(own: u32) -> u32 {
    if own == PROTOCOL { OLDEST_SUPPORTED + 1 } else { own }
}

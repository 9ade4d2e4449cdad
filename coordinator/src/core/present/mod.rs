//! Builds API responses from the cluster state and the leader's observations.
//!
//! Lists are paginated and cost one page of work. A cursor is the last returned key in hexadecimal, opaque to clients,
//! so it stays valid while entries are added and removed.

mod accounts;
mod balance;
mod cluster;
mod listing;
mod materials;
mod nodes;
mod page;
mod pipelines;
mod runs;
mod spaces;
mod users;

pub use cluster::Overview;
pub use page::PresentError;
pub use spaces::files_cursor_after;
pub use users::UnusedAccounts;

use super::{
    observations::{HeartbeatTimeouts, Observations},
    state_reader::StateReader,
};

/// Cluster state, heartbeat data and clock at one moment.
#[derive(Clone, Copy)]
pub struct ClusterSnapshot<'a> {
    pub view: &'a dyn StateReader,
    pub observations: &'a Observations,
    /// The current time on the leader's monotonic clock.
    pub now_ms: u64,
    pub timing: &'a HeartbeatTimeouts,
}

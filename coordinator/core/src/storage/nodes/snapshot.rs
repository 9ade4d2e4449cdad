//! Builds API responses from the cluster state and the leader's observations.
//!
//! Lists are paginated and cost one page of work. A cursor is the last returned key in hexadecimal, opaque to clients,
//! so it stays valid while entries are added and removed.

use super::{
    nodes::observations::{HeartbeatTimeouts, Observations},
    state::reader::StateReader,
};
use crate::{nodes::status::NodeStatuses, plan_context::PlannerLimits, state::reader::StateError};

/// Cluster state, heartbeat data and clock at one moment.
#[derive(Clone, Copy)]
pub struct ClusterSnapshot<'a> {
    pub view: &'a dyn StateReader,
    pub observations: &'a Observations,
    /// The current time on the leader's monotonic clock.
    pub now_ms: u64,
    pub timing: &'a HeartbeatTimeouts,
    pub limits: &'a PlannerLimits,
}

impl<'a> ClusterSnapshot<'a> {
    pub fn statuses(&self) -> Result<NodeStatuses<'a>, StateError> {
        NodeStatuses::all(self.view, self.observations, self.now_ms, self.timing)
    }
}

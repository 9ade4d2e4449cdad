//! The cluster state with the leader's observations, at one moment.

use super::{
    observations::{HeartbeatTimeouts, Observations},
    plan_context::PlannerLimits,
    status::NodeStatuses,
};
use crate::data::{
    encoding::stored_records::StateError, records::materials::MaterialRecord, state::reader::StateReader,
};
use microtome_proto::NodeId;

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

impl ClusterSnapshot<'_> {
    pub(crate) fn holder_statuses<'m>(
        &self,
        records: impl IntoIterator<Item = &'m MaterialRecord>,
    ) -> Result<NodeStatuses<'_>, StateError> {
        let nodes: Vec<&NodeId> = records.into_iter().flat_map(|record| self.observations.nodes_for(record)).collect();
        NodeStatuses::of(self.view, self.observations, self.now_ms, self.timing, nodes)
    }
}

//! The inputs and limits of one planning round.

use super::{
    observations::{HeartbeatTimeouts, Observations},
    snapshot::ClusterSnapshot,
    status::NodeStatuses,
};
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::cluster::Meta,
        state::reader::{StateReader, TableReader as _},
    },
    storage::cluster::lookup::awaits_review,
};
use microtome_proto::Timestamp;

/// Limits and delays of the planner.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PlannerLimits {
    /// Concurrent clones in the cluster.
    pub copies_max: usize,
    /// Concurrent clones to one node.
    pub copies_per_node_max: usize,
    /// Concurrent rebalancing moves per node, in each direction.
    pub moves_per_node_max: usize,
    /// Concurrent runs on a node that reports no limit.
    pub runs_per_node_max: usize,
    /// Concurrent runs per user in the cluster. 0 means unlimited.
    pub runs_per_user_max: usize,
    /// How long a run waits for a slot on a node with its inputs before it may run on another node.
    pub copy_inputs_after_ms: u64,
    /// Waiting runs examined per round.
    pub waiting_runs_max: usize,
    /// Commands of one kind in one round.
    pub commands_max: usize,
    /// Materials that a survey of all of them reads per round.
    pub surveyed_max: usize,
    /// Materials examined per round because their nodes have changed, and as many because their timers have expired.
    pub examined_max: usize,
    /// Expired materials examined per round.
    pub expiry_checks_max: usize,
    /// How long a node is skipped for a replica or run that failed on it.
    pub failure_pause_ms: u64,
    /// How long all holders must be up before surplus replicas are deleted. Prevents churn from a flapping node.
    pub trim_after_ms: u64,
    /// How long the trash is to keep files.
    pub keep_deleted_s: u64,
}

impl Default for PlannerLimits {
    fn default() -> Self {
        Self {
            copies_max: 256,
            copies_per_node_max: 8,
            moves_per_node_max: 2,
            runs_per_node_max: 2,
            runs_per_user_max: 0,
            copy_inputs_after_ms: 60_000,
            waiting_runs_max: 1_000,
            commands_max: 1_000,
            surveyed_max: 10_000,
            examined_max: 10_000,
            expiry_checks_max: 1_000,
            failure_pause_ms: 60_000,
            trim_after_ms: 5_000,
            keep_deleted_s: microtome_proto::limits::TRASH_KEPT_S,
        }
    }
}

/// The inputs of a planning round.
pub(crate) struct PlanContext<'a> {
    pub(crate) view: &'a dyn StateReader,
    pub(crate) observations: &'a Observations,
    pub(crate) statuses: &'a NodeStatuses<'a>,
    pub(crate) now_ms: u64,
    /// Wall-clock time, for expiry.
    pub(crate) at: Timestamp,
    pub(crate) timing: &'a HeartbeatTimeouts,
    pub(crate) limits: &'a PlannerLimits,
    /// Whether rebalancing is in progress.
    pub(crate) is_rebalancing: bool,
    /// See [`MetaRecord::awaits_review`](crate::data::records::cluster::MetaRecord::awaits_review).
    pub(crate) awaits_review: bool,
}

impl<'a> PlanContext<'a> {
    /// Lets a preview or an explanation ask the planner.
    pub(crate) fn of(snapshot: &ClusterSnapshot<'a>, statuses: &'a NodeStatuses<'a>) -> Result<Self, StateError> {
        let ClusterSnapshot { view, observations, now_ms, timing, limits } = *snapshot;
        let at = observations.wall_clock_at(now_ms).unwrap_or(Timestamp::from_millis(0));
        let is_rebalancing = view.get_record::<Meta>(&())?.is_some_and(|meta| meta.rebalancing_since.is_some());
        Ok(Self {
            view,
            observations,
            statuses,
            now_ms,
            at,
            timing,
            limits,
            is_rebalancing,
            awaits_review: awaits_review(view)?,
        })
    }
}

//! Plans the leader's automatic work: creating missing replicas, deleting surplus ones, abandoning those on dead nodes,
//! rebalancing, placing concatenations, and assigning and requeueing runs.
//!
//! Each round plans from the current state and observations, so a rejected or lost command is planned again and an
//! applied one is not. The [`PlannerCache`] only saves reads: the cost of a round depends on changes and work in
//! progress, not on the amount stored.

use super::{
    accounts::case_deletion,
    cluster::records::Meta,
    command::Command,
    concatenation,
    listing::records::ScopesBuilt,
    nodes::{
        maintenance,
        observations::{HeartbeatTimeouts, Observations},
        status::NodeStatuses,
    },
    rebalancing,
    replicas::{self, damage, planner_cache::PlannerCache},
    retention, runs,
    state::reader::{StateError, StateReader, TableReader as _},
};
use microtome_proto::{MaterialId, Timestamp};
use std::{collections::BTreeSet, mem};

/// Records per command when backfilling the listing index. All coordinators block while it is applied.
const BACKFILL_BATCH: usize = 2_000;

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
    /// Expired materials examined per round.
    pub expiry_checks_max: usize,
    /// How long a node is skipped for a replica or run that failed on it.
    pub failure_pause_ms: u64,
    /// How long all holders must be up before surplus replicas are deleted. Prevents churn from a flapping node.
    pub trim_after_ms: u64,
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
            expiry_checks_max: 1_000,
            failure_pause_ms: 60_000,
            trim_after_ms: 5_000,
        }
    }
}

/// Returns the commands to propose, in order. `now_ms` is monotonic and `at` is wall-clock time.
///
/// The cache must know all changes up to `view`. An empty cache gives the same plan after scanning all unhealthy
/// materials.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn plan(
    view: &dyn StateReader,
    cache: &mut PlannerCache,
    observations: &Observations,
    (now_ms, at): (u64, Timestamp),
    timing: &HeartbeatTimeouts,
    limits: &PlannerLimits,
) -> Result<Vec<Command>, StateError> {
    let statuses = NodeStatuses::all(view, observations, now_ms, timing)?;
    let meta = view.get_record::<Meta>(&())?.unwrap_or_default();
    let is_rebalancing = meta.rebalancing_since.is_some();
    let ctx = PlanContext { view, observations, statuses: &statuses, now_ms, at, timing, limits, is_rebalancing };
    // On error the cache stays empty, so the next round examines everything again.
    let mut working = mem::take(cache);
    let mut commands = plan_all(&ctx, &mut working)?;
    if meta.scopes_built != ScopesBuilt::Everything {
        commands.push(Command::IndexScopes { records: BACKFILL_BATCH });
    }
    // Hold back commands until all coordinators support them.
    commands.retain(|command| command.protocol() <= meta.protocol());
    *cache = working;
    Ok(commands)
}

fn plan_all(ctx: &PlanContext<'_>, cache: &mut PlannerCache) -> Result<Vec<Command>, StateError> {
    let mut commands = damage::plan(ctx)?;
    let mut copies = replicas::plan::plan(ctx, cache)?;
    // Newly reported damage changes the replica count, so delete no replica of that material in this round.
    let damaged: BTreeSet<_> = commands.iter().filter_map(damaged).collect();
    copies.retain(|command| !matches!(command, Command::DropReplica { material, .. } if damaged.contains(material)));
    commands.extend(case_deletion::plan(ctx)?);
    commands.append(&mut copies);
    commands.extend(concatenation::plan::plan(ctx)?);
    // Missing replicas take priority, and adding them would invalidate the fill levels.
    if ctx.is_rebalancing && !commands.iter().any(|command| matches!(command, Command::AddReplica { .. })) {
        commands.extend(rebalancing::plan::plan(ctx)?);
    }
    commands.extend(runs::plan::plan(ctx)?);
    commands.extend(retention::plan::plan(ctx)?);
    commands.extend(maintenance::plan(ctx));
    Ok(commands)
}

/// Returns the material that a command marks as damaged.
fn damaged(command: &Command) -> Option<&MaterialId> {
    match command {
        Command::ReplicaDamaged { material, .. } => Some(material),
        _ => None,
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
}

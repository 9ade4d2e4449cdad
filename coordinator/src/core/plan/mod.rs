//! Plans the leader's automatic work: creating missing replicas, deleting surplus ones, abandoning those on dead nodes,
//! rebalancing, placing concatenations, and assigning and requeueing runs.
//!
//! Each round plans from the current state and observations, so a rejected or lost command is planned again and an
//! applied one is not. The [`PlannerCache`] only saves reads: the cost of a round depends on changes and work in
//! progress, not on the amount stored.

mod agenda;
mod balance;
mod cases;
mod copies;
mod damage;
mod ends;
mod examine;
mod healing;
mod joins;
mod maintenance;
mod runs;

pub use agenda::{Agenda, Touched};

use super::{
    command::Command,
    observed::{Observed, Timing},
    roster::Roster,
    tables::{Meta, ScopesBuilt},
    view::{Typed, View, ViewError},
};
use microtome_proto::{MaterialId, Timestamp};
use std::{collections::BTreeSet, mem};

/// Records per command when backfilling the listing index. All coordinators block while it is applied.
const INDEXED_AT_ONCE: usize = 2_000;

/// Limits and delays of the planner.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Knobs {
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
    pub ends_max: usize,
    /// How long a node is skipped for a replica or run that failed on it.
    pub failure_pause_ms: u64,
    /// How long all holders must be up before surplus replicas are deleted. Prevents churn from a flapping node.
    pub trim_after_ms: u64,
}

impl Default for Knobs {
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
            ends_max: 1_000,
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
    view: &dyn View,
    agenda: &mut Agenda,
    observed: &Observed,
    (now_ms, at): (u64, Timestamp),
    timing: &Timing,
    knobs: &Knobs,
) -> Result<Vec<Command>, ViewError> {
    let roster = Roster::all(view, observed, now_ms, timing)?;
    let meta = view.get_record::<Meta>(&())?.unwrap_or_default();
    let rebalances = meta.rebalancing_since.is_some();
    let scene = Scene { view, observed, roster: &roster, now_ms, at, timing, knobs, rebalances };
    // On error the cache stays empty, so the next round examines everything again.
    let mut remembered = mem::take(agenda);
    let mut commands = plan_all(&scene, &mut remembered)?;
    if meta.scopes_built != ScopesBuilt::Everything {
        commands.push(Command::IndexScopes { records: INDEXED_AT_ONCE });
    }
    // Hold back commands until all coordinators support them.
    commands.retain(|command| command.protocol() <= meta.protocol());
    *agenda = remembered;
    Ok(commands)
}

fn plan_all(scene: &Scene<'_>, agenda: &mut Agenda) -> Result<Vec<Command>, ViewError> {
    let mut commands = damage::plan(scene)?;
    let mut copies = copies::plan(scene, agenda)?;
    // Newly reported damage changes the replica count, so delete no replica of that material in this round.
    let damaged: BTreeSet<_> = commands.iter().filter_map(damaged).collect();
    copies.retain(|command| !matches!(command, Command::DropReplica { material, .. } if damaged.contains(material)));
    commands.extend(cases::plan(scene)?);
    commands.append(&mut copies);
    commands.extend(joins::plan(scene)?);
    // Missing replicas take priority, and adding them would invalidate the fill levels.
    if scene.rebalances && !commands.iter().any(|command| matches!(command, Command::AddReplica { .. })) {
        commands.extend(balance::plan(scene)?);
    }
    commands.extend(runs::plan(scene)?);
    commands.extend(ends::plan(scene)?);
    commands.extend(maintenance::plan(scene));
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
struct Scene<'a> {
    view: &'a dyn View,
    observed: &'a Observed,
    roster: &'a Roster<'a>,
    now_ms: u64,
    /// Wall-clock time, for expiry.
    at: Timestamp,
    timing: &'a Timing,
    knobs: &'a Knobs,
    /// Whether rebalancing is in progress.
    rebalances: bool,
}

//! Plans the leader's automatic work: creating missing replicas, deleting surplus ones, abandoning those on dead nodes,
//! rebalancing, placing concatenations, and assigning and requeueing runs.
//!
//! Each round plans from the current state and observations, so a rejected or lost command is planned again and an
//! applied one is not. The [`PlannerCache`] only saves reads: the cost of a round depends on changes and work in
//! progress, not on the amount stored.

use crate::{
    compute::runs,
    data::{
        commands::command::Command,
        encoding::stored_records::StateError,
        records::{cluster::Meta, listing::ScopesBuilt},
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::{annotations, cases},
    safekeeping::{holds, recovery::described_cases, retention},
    storage::{
        cluster::role::is_standby,
        concatenation,
        nodes::{
            disks, maintenance_expiry,
            observations::{HeartbeatTimeouts, Observations},
            plan_context::{PlanContext, PlannerLimits},
            status::NodeStatuses,
        },
        placement::room::Room,
        rebalancing,
        replicas::{self, damage, planner_cache::PlannerCache},
        second_copies, trash,
    },
};
use microtome_proto::{MaterialId, Timestamp};
use std::{collections::BTreeSet, mem};

/// Records per command when backfilling the listing index. All coordinators block while it is applied.
const BACKFILL_BATCH: usize = 2_000;

/// Returns the commands to propose, in order. `now_ms` is monotonic and `at` is wall-clock time.
///
/// The cache must know all changes up to `view`. An empty cache gives the same plan once it has surveyed all
/// materials.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn plan(
    view: &dyn StateReader,
    cache: &mut PlannerCache,
    observations: &Observations,
    now_ms: u64,
    at: Timestamp,
    timing: &HeartbeatTimeouts,
    limits: &PlannerLimits,
) -> Result<Vec<Command>, StateError> {
    let statuses = NodeStatuses::all(view, observations, now_ms, timing)?;
    let meta = view.get_record::<Meta>(&())?.unwrap_or_default();
    let is_rebalancing = meta.rebalancing_since.is_some();
    let ctx = PlanContext {
        view,
        observations,
        statuses: &statuses,
        now_ms,
        at,
        timing,
        limits,
        is_rebalancing,
        awaits_review: meta.awaits_review(),
    };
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
    let mut room = Room::load(ctx.view, ctx.statuses)?;
    // Before the clones, so that uploads get the room.
    let second_copies = second_copies::plan::plan(ctx, &mut room)?;
    commands.extend(second_copies.commands);
    let mut copies = replicas::plan::plan(ctx, &mut room, cache, second_copies.lacking_room)?;
    // Newly reported damage changes the replica count, so delete no replica of that material in this round.
    let damaged: BTreeSet<_> = commands.iter().filter_map(damaged).collect();
    copies.retain(|command| !matches!(command, Command::DropReplica { material, .. } if damaged.contains(material)));
    let is_in_charge = !is_standby(ctx.view)?;
    if is_in_charge && !ctx.awaits_review {
        commands.extend(cases::plan::plan(ctx)?);
    }
    commands.append(&mut copies);
    commands.extend(concatenation::plan::plan(ctx, &mut room)?);
    // Other clones take priority, and change the fill levels.
    let starts_clones =
        commands.iter().any(|command| matches!(command, Command::AddReplica { .. } | Command::MoveReplica { .. }));
    if ctx.is_rebalancing && !starts_clones && !cache.has_clones_in_line() && !cache.backlog.may_hide_losses() {
        commands.extend(rebalancing::plan::plan(ctx, &mut room)?);
    }
    if is_in_charge {
        // A node that lacks room for a run's inputs asks for it.
        room.count_trash_as_free(ctx.view)?;
        commands.extend(runs::plan::plan(ctx, &mut room)?);
        commands.extend(holds::places::plan(ctx.view)?);
    }
    commands.extend(replicas::cut_uploads::plan(ctx)?);
    commands.extend(trash::plan::plan(ctx)?);
    commands.extend(retention::plan::plan(ctx)?);
    commands.extend(annotations::cleanup::plan(ctx.view)?);
    commands.extend(described_cases::plan(ctx));
    commands.extend(maintenance_expiry::plan(ctx));
    commands.extend(disks::plan(ctx));
    Ok(commands)
}

/// Returns the material that a command marks as damaged.
fn damaged(command: &Command) -> Option<&MaterialId> {
    match command {
        Command::ReplicaDamaged { material, .. } => Some(material),
        _ => None,
    }
}

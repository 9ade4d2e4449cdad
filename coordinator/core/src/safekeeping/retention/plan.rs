//! Plans expiry and records the reads that prevent it, see [`idle_expiry`](crate::safekeeping::retention::idle_expiry).

use super::{
    idle_expiry::{ExpiryCheck, extends_lifetime},
    lifetime::Lifetime,
    place_periods,
};
use crate::{
    compute::runs::files_in_use::used_by_runs,
    data::{
        commands::{command::Command, retention::RetentionCommand},
        encoding::stored_records::StateError,
        records::{
            cluster::Meta,
            materials::Materials,
            retention::{ExpiringWithPlace, MaterialsByExpiry},
        },
        state::reader::{StateReader, TableReader as _},
    },
    storage::{cluster::role::is_standby, nodes::plan_context::PlanContext},
};
use microtome_proto::{MaterialId, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) fn plan(ctx: &PlanContext<'_>) -> Result<Vec<Command>, StateError> {
    let mut commands = Vec::from_iter(place_periods::plan(ctx.view)?);
    let reads = reads(ctx)?;
    if !reads.is_empty() {
        commands.push(Command::Retention(RetentionCommand::RecordReads { reads }));
    }
    let due = expired(ctx)?;
    if !due.is_empty() {
        commands.push(Command::Retention(RetentionCommand::Expire { due }));
    }
    Ok(commands)
}

/// Returns the latest reported read of each material that the state does not cover yet.
fn reads(ctx: &PlanContext<'_>) -> Result<Vec<(MaterialId, Timestamp)>, StateError> {
    let mut latest = BTreeMap::<&MaterialId, Timestamp>::new();
    let reported = ctx.statuses.iter().filter_map(|(_, status)| status.observation?.uses.as_ref());
    for (material, &read_at) in reported.flat_map(|reported| &reported.pending) {
        let newest = latest.entry(material).or_insert(read_at);
        *newest = read_at.max(*newest);
    }
    let mut reads = Vec::new();
    for (material, read_at) in latest {
        if reads.len() >= ctx.limits.commands_max {
            break;
        }
        if extends_lifetime(ctx.view, material, read_at)? {
            reads.push((material.clone(), read_at));
        }
    }
    Ok(reads)
}

/// Returns the materials that are due and not in use.
fn expired(ctx: &PlanContext<'_>) -> Result<Vec<(MaterialId, Timestamp)>, StateError> {
    let meta = ctx.view.get_record::<Meta>(&())?.unwrap_or_default();
    if meta.suspends_expiry(ctx.at) {
        return Ok(Vec::new());
    }
    let due = due_this_round(ctx)?;
    let in_use = if due.is_empty() { Default::default() } else { used_by_runs(ctx.view)? };
    // Only a heartbeat can show that the state has gone back, and an archived material has no holder to wait for.
    let has_heard_a_node =
        ctx.statuses.iter().any(|(_, status)| status.observation.is_some_and(|it| it.uses.is_some()));
    let is_standby = is_standby(ctx.view)?;
    let mut expired = Vec::new();
    for (deadline, material) in due {
        if in_use.contains(&material) {
            continue;
        }
        let Some(record) = ctx.view.get_record::<Materials>(&material)? else { continue };
        if is_standby && record.is_mirrored() {
            continue;
        }
        let check = ExpiryCheck {
            material: &material,
            record: &record,
            lifetime: Lifetime::of(ctx.view, &record)?,
            deadline,
            at: ctx.at,
            leader_for_ms: ctx.observations.leader_for_ms(ctx.now_ms),
            unseen_node_wait_ms: ctx.timing.repair_after_ms,
            report_delay_ms: ctx.timing.unreachable_after_ms,
        };
        let mut holders = record.replicas.iter().filter_map(|replica| ctx.statuses.get(&replica.node));
        if (has_heard_a_node || !record.is_archived())
            && check.is_due_despite(meta.restored_at)
            && holders.all(|status| check.can_expire(status))
        {
            expired.push((material, deadline));
        }
    }
    Ok(expired)
}

/// Returns the due materials for this round. If there are too many they rotate, so that those in use cannot block the
/// rest.
fn due_this_round(ctx: &PlanContext<'_>) -> Result<Vec<(Timestamp, MaterialId)>, StateError> {
    let due = due_at(ctx.view, ctx.at)?;
    let count = due.len();
    let limit = ctx.limits.expiry_checks_max;
    if count <= limit {
        return Ok(Vec::from_iter(due));
    }
    let first = ctx.observations.rounds() % count as u64 * limit as u64 % count as u64;
    Ok(due.iter().cycle().skip(first as usize).take(limit).cloned().collect())
}

/// Returns the materials whose end has come, the earliest first.
pub(crate) fn due_at(view: &dyn StateReader, at: Timestamp) -> Result<BTreeSet<(Timestamp, MaterialId)>, StateError> {
    let is_due = |key: &Result<(Timestamp, MaterialId), StateError>| !key.as_ref().is_ok_and(|(end, _)| *end > at);
    let own = view.scan_keys::<MaterialsByExpiry>(&[], None).take_while(is_due);
    own.chain(view.scan_keys::<ExpiringWithPlace>(&[], None).take_while(is_due)).collect()
}

//! Applies expiry, recorded reads and upload check results.

use crate::{
    changes::{
        old_data::{hidden, two_trashes},
        removal::{Deleter, remove},
        writing::material::{discard, store_change, store_material},
    },
    compute::runs::files_in_use::used_by_runs,
    data::{
        commands::{
            apply_error::{self, ApplyError, ApplyResult},
            outcome::Outcome,
            retention::RetentionCommand,
        },
        records::{
            materials::{MaterialRecord, Materials, state::FileState},
            notifications::NotificationSubject,
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::notifications,
    safekeeping::{
        audit::{events::AuditEvent, log::append_automatic},
        retention::{lifetime::Lifetime, place_periods},
    },
    storage::{
        cluster::{id_allocation::meta, role::is_standby},
        materials::{changes::update, lookup::require_material},
        replicas::changes::require_assignment,
    },
};
use microtome_proto::{
    Code, Generation, MaterialId, NodeId, Timestamp, deletion::DeletionKind, material::ReplicaState,
};

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &RetentionCommand) -> ApplyResult {
    match command {
        RetentionCommand::Expire { due } => expire(txn, at, due),
        RetentionCommand::RecordReads { reads } => record_reads(txn, at, reads),
        RetentionCommand::Set { material, name, population, expires_at, idle_s } => {
            store_change(update(txn, material, name.as_deref(), *population)?, txn, at)?;
            let before = require_material(txn, material)?;
            let mut after = before.clone();
            after.spec.terms.expires_at = expires_at.unwrap_or(before.spec.terms.expires_at);
            after.spec.terms.idle_s = idle_s.unwrap_or(before.spec.terms.idle_s);
            if since::has_one_trash(txn)? {
                if let Some(date) = expires_at {
                    after.spec.lineage.ignores_period = date.is_none();
                    after.own_period_since = Some(at);
                }
                if let Some(seconds) = idle_s {
                    after.spec.lineage.ignores_idle_period = seconds.is_none();
                }
            }
            store_material(txn, at, material, Some(&before), after)?;
            Ok(Outcome::Done)
        }
        RetentionCommand::FollowPlace { material } => follow_place(txn, at, material).map(|()| Outcome::Done),
        RetentionCommand::IndexPeriods { records } => {
            place_periods::catch_up(txn, *records)?;
            Ok(Outcome::Done)
        }
        RetentionCommand::RejectUpload { material, node, generation, reason } => {
            reject_upload(txn, at, material, node, *generation, reason.as_deref())
        }
        RetentionCommand::Check { material, node, generation, result } => {
            let before = require_material(txn, material)?;
            let state = require_assignment(&before, material, node, *generation)?.state;
            // A file that is refilled keeps the result of its first check.
            if (state == ReplicaState::Receiving && before.blake3.is_some()) || is_standby(txn)? {
                return Ok(Outcome::Done);
            }
            let after = MaterialRecord { check: Some(result.clone()), ..before.clone() };
            store_material(txn, at, material, Some(&before), after)?;
            Ok(Outcome::Done)
        }
    }
}

pub(crate) fn follow_place(txn: &mut StateTransaction<'_>, at: Timestamp, id: &MaterialId) -> Result<(), ApplyError> {
    let before = require_material(txn, id)?;
    let mut after = before.clone();
    after.follow_place(at);
    store_material(txn, at, id, Some(&before), after)
}

/// Skips the materials that were extended or read since the command was planned. Does nothing after a recent restore,
/// which may also have been detected since.
fn expire(txn: &mut StateTransaction<'_>, at: Timestamp, due: &[(MaterialId, Timestamp)]) -> ApplyResult {
    if meta(txn)?.suspends_expiry(at) {
        return Ok(Outcome::Done);
    }
    let in_use = used_by_runs(txn)?;
    for (id, deadline) in due.iter().filter(|(id, deadline)| !in_use.contains(id) && *deadline <= at) {
        if !since::has_one_trash(txn)? {
            two_trashes::expire(txn, at, id, *deadline)?;
        } else if let Some(file) = txn.get_record::<Materials>(id)?
            && file.expiry_in(txn)? == Some(*deadline)
        {
            end_state(txn, at, id, file)?;
        }
    }
    Ok(Outcome::Done)
}

fn end_state(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    file: MaterialRecord,
) -> Result<(), ApplyError> {
    let event = match file.state {
        FileState::Live => {
            let detail = format!("{}, {} bytes, created {}", file.spec.name, file.size, file.created_at);
            let fate = remove_expired(txn, at, id, file)?;
            AuditEvent::new("expire_material", id).with(format!("{detail}, {fate}"))
        }
        FileState::Removed(_) => {
            discard(txn, at, id)?;
            AuditEvent::new("delete_material", id).with("for good, at the end of its time in the trash")
        }
        FileState::Hidden(_) => return Ok(hidden::move_over(txn, at, id)?),
        FileState::Receiving | FileState::Arrived { .. } | FileState::Gone { .. } => return Ok(()),
    };
    Ok(append_automatic(txn, at, event)?)
}

/// Returns the deletion that has it now, or "for good".
fn remove_expired(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    mut file: MaterialRecord,
) -> Result<String, ApplyError> {
    let mut kind = DeletionKind::Expired;
    if file.has_lost_its_key() {
        // Its date only stood for the end of its hold, and must not return with it.
        kind = DeletionKind::Overwritten;
        let mut undated = file.clone();
        undated.spec.terms.expires_at = None;
        store_material(txn, at, id, Some(&file), undated)?;
        file = require_material(txn, id)?;
    }
    if let Some(deletion) = remove(txn, Deleter::automatic(at), kind, id, &file)? {
        return Ok(deletion.to_string());
    }
    discard(txn, at, id)?;
    Ok("for good".to_owned())
}

fn record_reads(txn: &mut StateTransaction<'_>, at: Timestamp, reads: &[(MaterialId, Timestamp)]) -> ApplyResult {
    for (material, read_at) in reads {
        let Some(before) = txn.get_record::<Materials>(material)? else { continue };
        // Clamp times in the future, which come from clock skew.
        let read_at = (*read_at).min(at);
        if !before.is_deleted() && !Lifetime::of(txn, &before)?.covers(read_at) {
            let after = MaterialRecord { used_at: before.used_at.max(Some(read_at)), ..before.clone() };
            store_material(txn, at, material, Some(&before), after)?;
        }
    }
    Ok(Outcome::Done)
}

/// Rejects an upload. Only possible before its first replica is verified.
fn reject_upload(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    material: &MaterialId,
    node: &NodeId,
    generation: Generation,
    reason: Option<&str>,
) -> Result<Outcome, ApplyError> {
    let before = require_material(txn, material)?;
    require_assignment(&before, material, node, generation)?;
    if before.is_complete() {
        return apply_error::reject(Code::StaleGeneration, format!("{material} already has a verified replica"));
    }
    if before.awaits_second_copy && before.uploaded_to().is_none_or(|replica| replica.node != *node) {
        return apply_error::reject(Code::StaleGeneration, format!("{material} is not being sent to {node}"));
    }
    let mut after = before.ended(at);
    after.replicas.retain(|replica| replica.node != *node);
    if let (Some(to), Some(reason)) = (after.spec.notify.take(), reason) {
        let subject = NotificationSubject::File {
            name: after.spec.name.clone(),
            size: after.size,
            refused: Some(reason.to_owned()),
        };
        notifications::enqueue(txn, at, &[to], &subject)?;
    }
    store_material(txn, at, material, Some(&before), after)?;
    Ok(Outcome::Done)
}

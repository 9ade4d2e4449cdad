//! Applies expiry, recorded reads and upload check results.

use super::{commands::RetentionCommand, idle_expiry::used_by_runs};
use crate::{
    apply_error::{ApplyError, ApplyResult},
    audit::{events::AuditEvent, log::append_automatic},
    cluster::id_allocation::meta,
    deletions::apply::{keep_overwritten, keep_trashed},
    materials::{
        apply::update,
        records::{MaterialRecord, Materials},
        spec::MaterialSpec,
        write_record::{discard, require_material, store_material},
    },
    notifications::{self, NotificationSubject},
    outcome::Outcome,
    replicas::apply::require_assignment,
    spaces::admit_and_publish::OVERWRITE_GRACE_MS,
    standby::records::is_standby,
    state::{reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::{Code, Generation, MaterialId, NodeId, Timestamp, material::ReplicaState};

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &RetentionCommand) -> ApplyResult {
    match command {
        RetentionCommand::Expire { due } => expire(txn, at, due),
        RetentionCommand::RecordReads { reads } => record_reads(txn, at, reads),
        RetentionCommand::Set { material, name, population, expires_at, idle_s } => {
            update(txn, at, material, name.as_deref(), *population)?;
            let before = require_material(txn, material)?;
            let mut after = before.clone();
            after.spec.terms.expires_at = expires_at.unwrap_or(before.spec.terms.expires_at);
            after.spec.terms.idle_s = idle_s.unwrap_or(before.spec.terms.idle_s);
            store_material(txn, at, material, Some(&before), after)?;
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

/// Deletes expired materials. Skips those extended or read since the command was planned. Deletes nothing after a
/// recent restore, which may also have been detected since.
fn expire(txn: &mut StateTransaction<'_>, at: Timestamp, due: &[(MaterialId, Timestamp)]) -> ApplyResult {
    if meta(txn)?.suspends_expiry(at) {
        return Ok(Outcome::Done);
    }
    let in_use = used_by_runs(txn)?;
    for (material, deadline) in due.iter().filter(|(material, _)| !in_use.contains(material)) {
        let record = txn.get_record::<Materials>(material)?;
        if let Some(record) = record.filter(|record| record.expiry() == Some(*deadline) && *deadline <= at) {
            if keep_after_hold(txn, at, material, &record)? || keep_trashed(txn, at, material, &record)? {
                continue;
            }
            discard(txn, at, material)?;
            let MaterialRecord { spec: MaterialSpec { name, .. }, size, created_at, .. } = record;
            let detail = format!("{name}, {size} bytes, created {created_at}");
            append_automatic(txn, at, AuditEvent::new("expire_material", material).with(detail))?;
        }
    }
    Ok(Outcome::Done)
}

/// Moves an overwritten file that has outlasted its key to the trash. Returns whether the trash takes it.
fn keep_after_hold(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<bool, ApplyError> {
    let end_of_grace = record.left_key_at.map(|left_at| left_at.plus_millis(OVERWRITE_GRACE_MS));
    if !record.is_overwritten() || record.spec.terms.expires_at != end_of_grace || meta(txn)?.keep_deleted_s.is_none() {
        return Ok(false);
    }
    let mut lasting = record.clone();
    lasting.spec.terms.expires_at = None;
    store_material(txn, at, id, Some(record), lasting)?;
    keep_overwritten(txn, at, "", id, &require_material(txn, id)?)
}

fn record_reads(txn: &mut StateTransaction<'_>, at: Timestamp, reads: &[(MaterialId, Timestamp)]) -> ApplyResult {
    for (material, read_at) in reads {
        let Some(before) = txn.get_record::<Materials>(material)? else { continue };
        // Clamp times in the future, which come from clock skew.
        let read_at = (*read_at).min(at);
        if !before.is_deleted() && !before.covers(read_at) {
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
        return crate::apply_error::reject(Code::StaleGeneration, format!("{material} already has a verified replica"));
    }
    let mut after = MaterialRecord { deleted_at: Some(at), ..before.clone() };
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

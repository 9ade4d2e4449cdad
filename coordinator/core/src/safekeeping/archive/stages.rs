//! Applies the steps of archiving, and records when materials are used.

use super::{commands::ArchiveCommand, tasks::ArchiveTasks};
use crate::materials::change::Change;
use crate::materials::write_record::store_change;
use crate::{
    apply_error::{ApplyError, ApplyResult, reject},
    archive::health::{ArchiveHealth, ArchiveHealthRecord, DamagedCopies, DamagedCopy},
    audit::{events::AuditEvent, log::append_automatic},
    cluster::id_allocation::meta,
    materials::{
        records::{ArchiveRecord, ArchiveStage, MaterialRecord, Materials},
        write_record::{require_complete, require_material, require_stored, store_material},
    },
    old_data::since,
    outcome::Outcome,
    retention::idle_expiry::used_by_runs,
    state::{
        reader::{StateError, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{Code, MaterialId, Timestamp};

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &ArchiveCommand) -> ApplyResult {
    match command {
        ArchiveCommand::Start { material, archive } => {
            return store_change(start(txn, at, material, archive)?, txn, at);
        }
        ArchiveCommand::Verified { material, archive } => {
            return store_change(mark_verified(txn, at, material, archive)?, txn, at);
        }
        ArchiveCommand::Restore { material } => {
            require_material(txn, material)?;
            keep_on_nodes(txn, at, material)?;
        }
        ArchiveCommand::Deleted { material } => txn.remove::<ArchiveTasks>(material),
        ArchiveCommand::Described { material, version } => {
            let record = require_stored(txn, material)?;
            if record.description_version == *version && !matches!(record.archive_stage(), ArchiveStage::Copying { .. })
            {
                txn.remove::<ArchiveTasks>(material);
            }
        }
        ArchiveCommand::SetDamage { material, cause } => {
            match require_stored(txn, material)?.archive.zip(cause.clone()) {
                Some((copy, cause)) => {
                    txn.put::<DamagedCopies>(material, &DamagedCopy { archive: copy.name, cause })?;
                }
                None => txn.remove::<DamagedCopies>(material),
            }
        }
        ArchiveCommand::SetUsedLocations { archive, count } => {
            change_health(txn, archive, |health| health.used_locations = *count)?;
        }
        ArchiveCommand::SetScrub { archive, scrub } => {
            change_health(txn, archive, |health| health.scrub = scrub.clone())?;
        }
        ArchiveCommand::Compared { archive, restored_at, unknown } => change_health(txn, archive, |health| {
            (health.compared_after, health.unknown) = (Some(*restored_at), unknown.clone());
            // The copies of materials that were deleted after the backup are gone, which a new scrub finds.
            (health.scrub.started_at, health.scrub.cursor) = (None, None);
        })?,
    }
    Ok(Outcome::Done)
}

fn change_health(
    txn: &mut StateTransaction<'_>,
    archive: &String,
    change: impl FnOnce(&mut ArchiveHealthRecord),
) -> Result<(), StateError> {
    let mut health = txn.get_record::<ArchiveHealth>(archive)?.unwrap_or_default();
    change(&mut health);
    txn.put::<ArchiveHealth>(archive, &health)
}

fn start(txn: &StateTransaction<'_>, at: Timestamp, id: &MaterialId, archive: &str) -> Result<Change, ApplyError> {
    let before = require_complete(txn, id)?;
    if before.archive_stage() != ArchiveStage::OnNodes {
        return Ok(Change::none(Outcome::Done));
    }
    if before.is_only_in_source() {
        return reject(
            Code::Conflict,
            format!("{id} lies only in a source: first give it a replica with 'microtome materials population'"),
        );
    }
    if used_by_runs(txn)?.contains(id) {
        return reject(Code::Conflict, format!("a run uses {id}: wait until it has ended"));
    }
    let mut after = before.clone();
    let stage = ArchiveStage::Copying { since: at };
    let earlier = after.archive.take().filter(|copy| copy.is_verified);
    let is_verified = earlier.is_some();
    let name = earlier.map_or_else(|| archive.to_owned(), |copy| copy.name);
    after.archive = Some(ArchiveRecord { name, stage, is_verified });
    Ok(Change::of(id, before, after, Outcome::Done))
}

fn mark_verified(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    archive: &str,
) -> Result<Change, ApplyError> {
    let before = require_stored(txn, id)?;
    let mut after = before.clone();
    let Some(copy) = after.archive.as_mut().filter(|copy| copy.name == archive) else {
        return reject(Code::Conflict, format!("{id} is not being copied to the archive '{archive}'"));
    };
    copy.is_verified = true;
    if matches!(copy.stage, ArchiveStage::Copying { .. }) {
        copy.stage = ArchiveStage::Archived;
        append_automatic(
            txn,
            at,
            AuditEvent::new("archive_material", id).with(format!("{}, to {archive}", before.spec.name)),
        )?;
    }
    Ok(Change::of(id, before, after, Outcome::Done))
}

/// Records that a material is needed now, which restores it or cancels archiving.
pub(crate) fn keep_on_nodes(txn: &mut StateTransaction<'_>, at: Timestamp, id: &MaterialId) -> Result<(), ApplyError> {
    // Version 0.6.0 applies the submission of a run without this change.
    if meta(txn)?.protocol() < since::ARCHIVES {
        return Ok(());
    }
    let Some(before) = txn.get_record::<Materials>(id)? else { return Ok(()) };
    let archive = before.archive.clone().map(|copy| ArchiveRecord { stage: ArchiveStage::OnNodes, ..copy });
    store_material(txn, at, id, Some(&before), MaterialRecord { archive, accessed_at: Some(at), ..before.clone() })
}

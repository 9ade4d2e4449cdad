//! Takes a material from the nodes to an archive, stage by stage.

use crate::{
    compute::{finished_files::require_complete, runs::files_in_use::used_by_runs},
    data::{
        commands::{
            apply_error::{ApplyError, reject},
            outcome::Outcome,
        },
        records::materials::{ArchiveRecord, ArchiveStage},
        state::transaction::StateTransaction,
    },
    safekeeping::audit::{events::AuditEvent, log::append_automatic},
    storage::materials::{change::Change, lookup::require_stored},
};
use microtome_proto::{Code, MaterialId, Timestamp};

pub(crate) fn start(
    txn: &StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    archive: &str,
) -> Result<Change, ApplyError> {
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

pub(crate) fn mark_verified(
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

//! Tombstones of deleted materials. A replica that reappears is deleted only if it matches one.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            materials::MaterialRecord,
            tombstones::{DeletedByAge, DeletedMaterials, DeletedRecord},
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{MaterialId, Timestamp};

/// How long a tombstone is kept. A replica that reappears later is kept and listed as unknown.
pub const DELETED_KEPT_MS: u64 = 180 * 86_400_000;

/// Number of expired tombstones removed per new one. Keeps both the table and the work per command small.
const PRUNE_BATCH: usize = 4;

/// Writes a tombstone if this change deletes the material.
pub(crate) fn record_deletion(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    after: &MaterialRecord,
) -> Result<(), StateError> {
    let is_new = after.is_deleted_for_good() && before.is_none_or(|before| !before.is_deleted_for_good());
    // Older coordinators write no tombstones, and all must reach the same state.
    if !is_new || meta(txn)?.protocol() < since::TOMBSTONES {
        return Ok(());
    }
    prune(txn, at)?;
    let mut deleted = DeletedRecord::new(at, after);
    deleted.generation =
        deleted.generation.max(before.map_or(deleted.generation, |before| DeletedRecord::new(at, before).generation));
    put(txn, id, &deleted)
}

/// Writes a tombstone.
pub(crate) fn put(txn: &mut StateTransaction<'_>, id: &MaterialId, deleted: &DeletedRecord) -> Result<(), StateError> {
    remove(txn, id)?;
    txn.put::<DeletedMaterials>(id, deleted)?;
    txn.put::<DeletedByAge>(&(deleted.deleted_at, id.clone()), &())
}

/// Removes a tombstone.
pub(crate) fn remove(txn: &mut StateTransaction<'_>, id: &MaterialId) -> Result<(), StateError> {
    if let Some(deleted) = txn.get_record::<DeletedMaterials>(id)? {
        txn.remove::<DeletedByAge>(&(deleted.deleted_at, id.clone()));
        txn.remove::<DeletedMaterials>(id);
    }
    Ok(())
}

fn prune(txn: &mut StateTransaction<'_>, at: Timestamp) -> Result<(), StateError> {
    let oldest = txn.scan_keys::<DeletedByAge>(&[], None).take(PRUNE_BATCH).collect::<Result<Vec<_>, _>>()?;
    for (deleted_at, id) in oldest.into_iter().filter(|(deleted_at, _)| deleted_at.plus_millis(DELETED_KEPT_MS) < at) {
        txn.remove::<DeletedByAge>(&(deleted_at, id.clone()));
        txn.remove::<DeletedMaterials>(&id);
    }
    Ok(())
}

//! Keeps tombstones of deleted materials for [`DELETED_KEPT_MS`].

use super::meta;
use crate::core::{
    draft::Draft,
    tables::{DELETED_KEPT_MS, DeletedByAge, DeletedMaterials, DeletedRecord, MaterialRecord},
    view::{Typed as _, ViewError},
};
use microtome_proto::{MaterialId, Timestamp, protocol};

/// Number of expired tombstones removed per new one. Keeps both the table and the work per command small.
const FORGOTTEN_AT_ONCE: usize = 4;

/// Writes a tombstone if this change deletes the material.
pub(super) fn remember(
    draft: &mut Draft<'_>,
    at: Timestamp,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    after: &MaterialRecord,
) -> Result<(), ViewError> {
    let is_new = after.is_deleted() && before.is_none_or(|before| !before.is_deleted());
    // Older coordinators write no tombstones, and all must reach the same state.
    if !is_new || meta(draft)?.protocol() < protocol::RECOVERY {
        return Ok(());
    }
    forget_old(draft, at)?;
    let mut deleted = DeletedRecord::new(at, after);
    deleted.generation =
        deleted.generation.max(before.map_or(deleted.generation, |before| DeletedRecord::new(at, before).generation));
    put(draft, id, &deleted)
}

/// Writes a tombstone.
pub(super) fn put(draft: &mut Draft<'_>, id: &MaterialId, deleted: &DeletedRecord) -> Result<(), ViewError> {
    forget(draft, id)?;
    draft.put::<DeletedMaterials>(id, deleted)?;
    draft.put::<DeletedByAge>(&(deleted.deleted_at, id.clone()), &())
}

/// Removes a tombstone.
pub(super) fn forget(draft: &mut Draft<'_>, id: &MaterialId) -> Result<(), ViewError> {
    if let Some(deleted) = draft.get_record::<DeletedMaterials>(id)? {
        draft.remove::<DeletedByAge>(&(deleted.deleted_at, id.clone()));
        draft.remove::<DeletedMaterials>(id);
    }
    Ok(())
}

fn forget_old(draft: &mut Draft<'_>, at: Timestamp) -> Result<(), ViewError> {
    let oldest = draft.scan_keys::<DeletedByAge>(&[], None).take(FORGOTTEN_AT_ONCE).collect::<Result<Vec<_>, _>>()?;
    for (deleted_at, id) in oldest.into_iter().filter(|(deleted_at, _)| deleted_at.plus_millis(DELETED_KEPT_MS) < at) {
        draft.remove::<DeletedByAge>(&(deleted_at, id.clone()));
        draft.remove::<DeletedMaterials>(&id);
    }
    Ok(())
}

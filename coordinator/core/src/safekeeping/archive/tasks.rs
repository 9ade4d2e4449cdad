//! The queue of archived copies to write, to describe anew and to delete.

use crate::data::{
    encoding::stored_records::StateError,
    records::{
        archives::{ArchiveTask, ArchiveTasks, DamagedCopies},
        materials::{ArchiveStage, MaterialRecord},
    },
    state::{since, transaction::StateTransaction},
};
use microtome_proto::{MaterialId, Timestamp, internal::ARCHIVE_LEASE_MS};

/// Updates the queue for a changed material.
pub(crate) fn update(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    after: &MaterialRecord,
) -> Result<(), StateError> {
    let Some(copy) = after.archive.as_ref().filter(|_| !before.is_some_and(MaterialRecord::is_deleted_for_good)) else {
        return Ok(());
    };
    let delete_at = match (after.is_deleted_for_good(), copy.stage) {
        (true, ArchiveStage::Archived) => Some(at),
        // A node may still be writing.
        (true, _) => Some(at.plus_millis(2 * ARCHIVE_LEASE_MS)),
        (false, ArchiveStage::Copying { .. }) => None,
        (false, _) if copy.is_verified && since::has_grants(txn)? => {
            // The task of a write stays too, because the description may have changed in the meantime.
            if before.is_some_and(|before| {
                before.verified_archive().is_some() && before.description_version == after.description_version
            }) {
                return Ok(());
            }
            None
        }
        (false, _) => {
            txn.remove::<ArchiveTasks>(id);
            return Ok(());
        }
    };
    if after.is_deleted_for_good() && since::has_grants(txn)? {
        txn.remove::<DamagedCopies>(id);
    }
    txn.put::<ArchiveTasks>(id, &ArchiveTask { archive: copy.name.clone(), delete_at })
}

//! Tombstones of deleted materials. A replica that reappears is deleted only if it matches one.

use super::records::MaterialRecord;
use crate::{
    cluster::id_allocation::meta,
    old_data::since,
    state::{
        key_encoding,
        reader::{StateError, TableReader as _},
        tables::table,
        transaction::StateTransaction,
    },
};
use microtome_proto::{Generation, MaterialId, Timestamp};
use serde::{Deserialize, Serialize};

/// How long a tombstone is kept. A replica that reappears later is kept and listed as unknown.
pub const DELETED_KEPT_MS: u64 = 180 * 86_400_000;

/// A deleted material.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedRecord {
    /// When it was deleted.
    pub deleted_at: Timestamp,
    /// The hash, if it was known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blake3: Option<String>,
    /// The highest generation of its replicas.
    pub generation: Generation,
}

impl DeletedRecord {
    /// Creates the tombstone for a material.
    pub(crate) fn new(deleted_at: Timestamp, record: &MaterialRecord) -> Self {
        let generations = record.replicas.iter().map(|replica| replica.generation);
        Self {
            deleted_at,
            // Ignore the expected hash: the upload may have completed after this state was backed up.
            blake3: record.blake3.clone(),
            generation: generations.max().unwrap_or(Generation(0)),
        }
    }

    /// Returns whether a replica belongs to this exact material. Without a hash, the id must be random, and thus never
    /// reused, and the replica no newer than the last assignment.
    pub fn covers(&self, id: &MaterialId, blake3: &str, generation: Generation) -> bool {
        match &self.blake3 {
            Some(deleted) => deleted == blake3,
            None => id.is_random() && generation <= self.generation,
        }
    }

    /// Returns whether a replica that is not [covered](Self::covers) belongs to another material. Otherwise it is newer
    /// than this state.
    pub fn is_different_material(&self, id: &MaterialId) -> bool {
        self.blake3.is_some() || !id.is_random()
    }
}

table!(
    /// Deleted materials, for [`DELETED_KEPT_MS`].
    DeletedMaterials, b'X', MaterialId => DeletedRecord,
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    deleted_with: Nothing("it is pruned by age"),
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);
table!(
    /// Index: deleted materials by the time of their deletion.
    DeletedByAge, b'g', (Timestamp, MaterialId) => (),
    |key| [key_encoding::time(key.0), key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (at, rest) = key_encoding::take_time(bytes)?;
        Some((at, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: DeletedMaterials,
);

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

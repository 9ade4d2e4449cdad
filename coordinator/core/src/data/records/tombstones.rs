//! What is remembered of a material that was deleted for good.

use crate::data::{
    encoding::{key_encoding, tables::table},
    records::materials::MaterialRecord,
};
use microtome_proto::{Generation, MaterialId, Timestamp};
use serde::{Deserialize, Serialize};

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
    /// Deleted materials, for [`DELETED_KEPT_MS`](crate::storage::materials::tombstones::DELETED_KEPT_MS).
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

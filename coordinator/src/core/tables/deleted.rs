//! Tombstones of deleted materials. A replica that reappears is deleted only if it matches one.

use super::MaterialRecord;
use crate::core::{keys, view::Table};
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
    pub fn is_of_another(&self, id: &MaterialId) -> bool {
        self.blake3.is_some() || !id.is_random()
    }
}

table!(
    /// Deleted materials, for [`DELETED_KEPT_MS`].
    DeletedMaterials, b'X', MaterialId => DeletedRecord,
    |id| keys::material(id), |bytes| keys::whole(keys::take_material(bytes))
);
table!(
    /// Index: deleted materials by the time of their deletion.
    DeletedByAge, b'g', (Timestamp, MaterialId) => (),
    |key| [keys::time(key.0), keys::material(&key.1)].concat(),
    |bytes| {
        let (at, rest) = keys::take_time(bytes)?;
        Some((at, keys::whole(keys::take_material(rest))?))
    }
);

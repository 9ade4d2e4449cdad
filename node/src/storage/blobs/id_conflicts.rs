//! Replicas whose id belongs to another material. Older versions could issue an id twice after the cluster state was
//! restored. Such a replica moves to a new id that is derived from the replica alone, so that all nodes choose the same
//! one.

use super::{Blob, DiskBlobs, Manifest, write_manifest};
use crate::storage::disk;
use microtome_proto::{MaterialId, Timestamp};
use std::{io, sync::Arc};

impl Manifest {
    pub(super) fn with_id(mut self, id: MaterialId) -> Self {
        self.replica.material = id;
        self
    }

    /// The id to use if the replica's id belongs to another material.
    pub(super) fn fallback_id(&self) -> MaterialId {
        let hash = blake3::hash(format!("{} {}", self.replica.material, self.blake3).as_bytes());
        let bits = hash.as_bytes().iter().take(10).fold(0, |bits: u128, byte| bits << 8 | u128::from(*byte));
        MaterialId::from_random(Timestamp::from_millis(0), bits)
    }
}

impl DiskBlobs {
    /// Moves a replica to its fallback id if its hash is still `blake3`: it may have been replaced since the inventory.
    /// Returns the new id, or `None` if there is no such replica. Blocks.
    pub(crate) fn rename_misnamed(&self, id: &MaterialId, blake3: &str) -> io::Result<Option<MaterialId>> {
        let _moving = self.lock_for_change(id)?;
        let matching = self.get(id).filter(|blob| blob.manifest().blake3 == blake3);
        matching.map(|blob| self.move_misnamed(&blob)).transpose()
    }

    /// Moves a replica to its fallback id. The caller must hold `moving`.
    pub(super) fn move_misnamed(&self, blob: &Arc<Blob>) -> io::Result<MaterialId> {
        let new_id = blob.manifest().fallback_id();
        let to = self.layout.material(&new_id);
        // An earlier attempt may have failed after the move.
        let exists = blob.folder().try_exists()?;
        let duplicate = self.get(&new_id);
        if duplicate.as_ref().is_some_and(|duplicate| !duplicate.is_damaged()) {
            if exists {
                disk::to_trash(&self.layout, blob.folder())?;
            }
        } else {
            if exists {
                if to.try_exists()? {
                    disk::quarantine(&self.layout, &to, "replaced by another replica of the same file")?;
                }
                blob.flush_damage_list();
                // `scan` handles a crash between the rename and the manifest update.
                disk::rename(blob.folder(), &to)?;
            }
            let manifest = blob.full_manifest().with_id(new_id.clone());
            write_manifest(&to, &manifest)?;
            self.insert(manifest, &to)?;
            if let Some(damaged) = duplicate {
                damaged.close();
            }
        }
        self.replicas.write().remove(&blob.manifest().replica.material);
        blob.close();
        tracing::warn!(material = %blob.manifest().replica.material, kept_as = %new_id, "renamed replica whose id belongs to another material");
        Ok(new_id)
    }
}

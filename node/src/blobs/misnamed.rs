//! Replicas whose id belongs to another material. Older versions could issue an id twice after the cluster state was
//! restored. Such a replica moves to a new id that is derived from the replica alone, so that all nodes choose the same
//! one.

use super::{Blob, Blobs, Manifest, write_manifest};
use crate::disk;
use microtome_proto::{MaterialId, Timestamp};
use std::{io, sync::Arc};

impl Manifest {
    /// The id to use if the replica's id belongs to another material.
    pub(super) fn own_id(&self) -> MaterialId {
        let hash = blake3::hash(format!("{} {}", self.material, self.blake3).as_bytes());
        let bits = hash.as_bytes().iter().take(10).fold(0, |bits: u128, byte| bits << 8 | u128::from(*byte));
        MaterialId::from_random(Timestamp::from_millis(0), bits)
    }
}

impl Blobs {
    /// Moves a replica to its fallback id if its hash is still `blake3`: it may have been replaced since the inventory.
    /// Returns the new id, or `None` if there is no such replica. Blocks.
    pub(crate) fn rename_misnamed(&self, id: &MaterialId, blake3: &str) -> io::Result<Option<MaterialId>> {
        let _moving = self.moving.lock();
        let judged = self.get(id).filter(|blob| blob.manifest().blake3 == blake3);
        judged.map(|blob| self.move_misnamed(&blob)).transpose()
    }

    /// Moves a replica to its fallback id. The caller must hold `moving`.
    pub(super) fn move_misnamed(&self, blob: &Arc<Blob>) -> io::Result<MaterialId> {
        let own = blob.manifest().own_id();
        let to = self.layout.material(&own);
        // An earlier attempt may have failed after the move.
        let is_here = blob.folder().try_exists()?;
        let same = self.get(&own);
        if same.as_ref().is_some_and(|same| !same.is_damaged()) {
            if is_here {
                disk::to_trash(&self.layout, blob.folder())?;
            }
        } else {
            if is_here {
                if to.try_exists()? {
                    disk::set_aside(&self.layout, &to, "replaced by another replica of the same file")?;
                }
                blob.note_again();
                // `scan` handles a crash between the rename and the manifest update.
                disk::rename(blob.folder(), &to)?;
            }
            let manifest = Manifest { material: own.clone(), ..blob.whole_manifest() };
            write_manifest(&to, &manifest)?;
            self.insert(manifest, &to)?;
            if let Some(damaged) = same {
                damaged.close();
            }
        }
        self.held.write().remove(&blob.manifest().material);
        blob.close();
        tracing::warn!(material = %blob.manifest().material, kept_as = %own, "renamed replica whose id belongs to another material");
        Ok(own)
    }
}

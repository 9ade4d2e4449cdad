//! Makes the bytes of one replica a replica of another material with the same hash.

use super::{Blob, DiskBlobs, FILE, LEAVES, Manifest, ReplicaSpec, SPINE, imported};
use microtome_proto::internal::LostMaterial;
use std::{
    fs::{self, File},
    io,
    sync::Arc,
};

impl DiskBlobs {
    /// Replaces what this disk has of the lost material. No transfer of that may be in progress. Blocks.
    pub(crate) fn publish_twin(&self, blob: &Blob, lost: LostMaterial) -> io::Result<Arc<Blob>> {
        let folder = self.layout.incoming_of(&lost.material);
        // There is usually none.
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir(&folder)?;
        let source = self.lock_for_change(&blob.manifest().replica.material)?;
        for name in [FILE, LEAVES, SPINE, imported::MARKER] {
            let from = blob.folder().join(name);
            let to = folder.join(name);
            if (name == FILE || from.try_exists()?) && fs::hard_link(&from, &to).is_err() {
                fs::copy(&from, &to)?;
                File::open(&to)?.sync_all()?;
            }
        }
        drop(source);
        let replica = ReplicaSpec {
            material: lost.material,
            generation: blob.manifest().replica.generation,
            name: lost.description.name.clone(),
            media_type: lost.description.media_type.clone(),
            concat: None,
            owner: lost.description.owner.clone(),
            metadata: None,
            description: Some(lost.description),
        };
        self.publish(&folder, &Manifest { replica, ..blob.manifest().clone() })
    }
}

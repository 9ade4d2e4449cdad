//! Finds the files of replicas that were deleted or cut short while the node runs. It reads no data, so it can run far
//! more often than the scrub.

use super::{Blob, DiskBlobs, FILE, LEAVES, MANIFEST, write_manifest};
use crate::storage::disk::is_lost;
use microtome_proto::MaterialId;
use std::{fs, io};

impl DiskBlobs {
    /// Records a replica's missing data as damage, which is then repaired, and rewrites a missing manifest. Blocks.
    pub(crate) fn check_files(&self, id: &MaterialId) -> io::Result<()> {
        let Some(blob) = self.get(id).filter(|blob| !blob.is_damaged()) else { return Ok(()) };
        let lacks_leaves = || Ok::<_, io::Error>(blob.len() > 0 && len_of(&blob, LEAVES)? == 0);
        if len_of(&blob, FILE)? >= blob.len() && !lacks_leaves()? && len_of(&blob, MANIFEST)? > 0 {
            return Ok(());
        }
        // The node itself may have been moving the folder.
        let _moving = self.lock_for_change(id)?;
        if !self.holds(&blob) {
            return Ok(());
        }
        blob.record_truncation(len_of(&blob, FILE)?);
        if lacks_leaves()? {
            blob.record_damage(0..1);
        }
        if len_of(&blob, MANIFEST)? == 0 && !blob.is_damaged() {
            write_manifest(blob.folder(), &blob.full_manifest())?;
        }
        Ok(())
    }
}

/// Returns 0 for a file that is lost.
fn len_of(blob: &Blob, name: &str) -> io::Result<u64> {
    match fs::metadata(blob.folder().join(name)) {
        Err(error) if is_lost(&error) => Ok(0),
        metadata => Ok(metadata?.len()),
    }
}

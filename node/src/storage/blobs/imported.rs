//! Replicas that were imported by hard link and share their file with its original path.
//!
//! A change of the original looks like damage. A repair in place would undo that change, so the replica first gets a
//! private file. Links made by exports and runs are not treated this way: they should receive the repair.

use super::{Blob, FILE};
use crate::storage::disk;
use std::{
    fs::{self, File},
    io::{self, Read as _},
    os::unix::fs::MetadataExt as _,
    path::Path,
};

/// An empty file that marks such a replica.
pub(super) const MARKER: &str = "imported";
/// The private file while it is being written.
const PRIVATE_FILE: &str = "file.private";

/// Durably marks the replica in `folder` as imported by link. Blocks.
pub(crate) fn mark_imported(folder: &Path) -> io::Result<()> {
    disk::write(&folder.join(MARKER), &[])
}

impl Blob {
    /// Whether a change of the original, and not the disk, may be the cause of damage. Blocks.
    pub(super) fn is_imported(&self) -> bool {
        self.folder.join(MARKER).exists() && fs::metadata(self.folder.join(FILE)).is_ok_and(|file| file.nlink() > 1)
    }

    /// Replaces a file that is still shared with its original by a copy. Blocks.
    pub(super) fn detach_from_original(&self) -> io::Result<()> {
        let [marker, path, private] = [MARKER, FILE, PRIVATE_FILE].map(|name| self.folder.join(name));
        if !marker.try_exists()? {
            return Ok(());
        }
        let shared = File::open(&path)?;
        if shared.metadata()?.nlink() > 1 {
            let copied = File::create(&private).and_then(|mut copy| {
                io::copy(&mut shared.take(self.len()), &mut copy)?;
                copy.sync_all()
            });
            let replaced = copied.and_then(|()| disk::rename(&private, &path));
            self.close();
            replaced.inspect_err(|_| drop(fs::remove_file(&private)))?;
        }
        fs::remove_file(marker)
    }
}

//! Reads a whole replica from its disk, before another copy is given up for it. Everything here blocks.

use super::{Blob, DiskVerifier, FILE, LEAVES, RepairPiece};
use std::{fs::File, io, os::unix::fs::FileExt as _, sync::Arc};
use tokio_util::sync::CancellationToken;

/// Groups per read (1 MiB).
const GROUPS_PER_READ: u64 = 64;

impl Blob {
    /// Succeeds if every byte on the disk is right, perhaps after a repair. Damage that remains is recorded.
    pub(crate) fn verify(self: &Arc<Self>, stop: &CancellationToken) -> io::Result<()> {
        let mut verifier = DiskVerifier::open(Arc::clone(self));
        let count = self.group_count();
        for start in (0..count).step_by(GROUPS_PER_READ as usize) {
            if stop.is_cancelled() {
                return Err(io::ErrorKind::Interrupted.into());
            }
            let groups = start..(start + GROUPS_PER_READ).min(count);
            if let Ok(opened) = &mut verifier
                && let Ok(damaged) = opened.damaged_groups(groups.clone())
            {
                for group in damaged {
                    self.repair(group..group + 1, true)?;
                }
            } else {
                // The hash tree is damaged, or a file is missing.
                self.repair(groups, true)?;
                verifier = DiskVerifier::open(Arc::clone(self));
            }
        }
        Ok(())
    }

    /// Reads a piece for the repair of another copy, which verifies it.
    pub(crate) fn read_unverified(&self, piece: &RepairPiece) -> io::Result<Vec<u8>> {
        let (name, range) = match piece {
            RepairPiece::Bytes(range) => (FILE, range.clone()),
            RepairPiece::Leaves(len) => (LEAVES, 0..*len),
        };
        let mut bytes = vec![0; (range.end - range.start) as usize];
        File::open(self.folder().join(name))?.read_exact_at(&mut bytes, range.start)?;
        Ok(bytes)
    }
}

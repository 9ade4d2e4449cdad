//! Reads a whole replica from its disk: after damage, and before another copy is given up for it. Everything here blocks.

use super::{
    Blob, DiskVerifier, FILE, LEAVES, Proof, RepairPiece, hash_tree::BLOCK_GROUPS, leaf_verification::is_damage,
};
use std::{
    fs::File,
    io,
    os::unix::fs::FileExt as _,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio_util::sync::CancellationToken;

/// Groups per read (1 MiB).
const GROUPS_PER_READ: u64 = 64;
/// After so many failed repairs, a scan only records what it finds, because each try may wait for a node that is away.
const FAILURES_MAX: usize = 8;

impl Blob {
    /// Succeeds if every byte on the disk is right, perhaps after a repair. Damage that remains is recorded, and does not
    /// keep the rest from being repaired.
    pub(crate) fn verify(self: &Arc<Self>, stop: &CancellationToken) -> io::Result<()> {
        self.start_full_scan();
        let mut verifier = DiskVerifier::open(Arc::clone(self));
        let mut failures = Vec::new();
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
                    self.repair_or_record(group, &mut failures)?;
                }
            } else {
                // The hash tree is damaged, or a file is missing.
                self.repair(groups, true)?;
                verifier = DiskVerifier::open(Arc::clone(self));
            }
        }
        self.finish_full_scan();
        if let Some(failure) = failures.pop() {
            return Err(failure);
        }
        *self.verified_at.lock() = Some(Instant::now());
        Ok(())
    }

    fn repair_or_record(&self, group: u64, failures: &mut Vec<io::Error>) -> io::Result<()> {
        self.count_against_disk();
        if failures.len() >= FAILURES_MAX {
            self.record_damage(group..group + 1);
            return Ok(());
        }
        match self.repair(group..group + 1, true) {
            Err(error) if is_damage(&error) => failures.push(error),
            repaired => repaired?,
        }
        Ok(())
    }

    /// Completes the scrub of a replica whose file has just been read from the disk, and had the right hash.
    pub(crate) fn verify_hash_tree(&self) {
        let count = self.group_count();
        let verified = Proof::open(&self.folder, self.len(), &self.root).and_then(|proof| {
            let mut starts = (0..count).step_by(BLOCK_GROUPS as usize);
            starts.try_for_each(|start| proof.leaves(start..(start + BLOCK_GROUPS).min(count)).map(drop))
        });
        match verified {
            Ok(()) => *self.verified_at.lock() = Some(Instant::now()),
            Err(error) if is_damage(&error) => self.note_wrong_bytes(),
            // It has probably been deleted. If not, the scrub comes to it.
            Err(_) => {}
        }
    }

    /// Whether all of it was found intact within that time, so that the scrub can leave it out.
    pub(crate) fn was_verified_within(&self, time: Duration) -> bool {
        self.verified_at.lock().is_some_and(|at| at.elapsed() < time)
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

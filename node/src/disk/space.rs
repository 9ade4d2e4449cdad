//! Free space accounting for uploads and clones.
//!
//! A transfer gets a *reservation* before its first byte, which shrinks as data is written, so that concurrent uploads
//! cannot overfill the disk. The *reserve* is kept free for deletions and repairs. As long as no other process writes
//! to the file system, reservations ≤ free − reserve.
//!
//! Large files are preallocated, which replaces their reservation. Copy-on-write file systems (btrfs, ZFS, bcachefs) do
//! not guarantee preallocated space, so they rely on the reservation alone.
//!
//! The disk is *full* when other processes have used half the reserve, or a write fails for lack of space. Only
//! deletions and repairs continue until the whole reserve is free again. Data that was already received is kept.

use parking_lot::Mutex;
use rustix::fs::{FallocateFlags, fallocate, statfs, statvfs};
use std::{
    fs::File,
    io,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

/// The default reserve is the file system's size divided by this, clamped to the limits below.
const RESERVE_PART: u64 = 50;
const RESERVE_MIN: u64 = 64 << 20;
const RESERVE_MAX: u64 = 10 << 30;
/// Minimum free space for leaving the full state, even with a smaller reserve.
const ROOM_AGAIN: u64 = 1 << 20;

/// How long the disk counts as full after a failed write, regardless of the reported free space.
const MET_FULL_FOR: Duration = Duration::from_secs(10);

/// `statfs` types of the file systems whose `fallocate` does not guarantee space: btrfs, ZFS, bcachefs.
const COPY_ON_WRITE: [u64; 3] = [0x9123_683e, 0x2fc1_2fc1, 0xca45_1a4e];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Usage {
    /// Size of the file system in bytes.
    pub(crate) total: u64,
    /// Bytes available to unprivileged users.
    pub(crate) free: u64,
}

/// A reservation failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NoSpace {
    /// Not enough free space.
    #[error(
        "{wanted} bytes are needed, but only {room} are available on this node ({free} free, {promised} reserved for \
         transfers, {reserve} kept free)"
    )]
    Full {
        /// Bytes requested.
        wanted: u64,
        /// Bytes available for new reservations.
        room: u64,
        /// Bytes free.
        free: u64,
        /// Bytes in other reservations.
        promised: u64,
        /// Bytes kept free for deletions and repairs.
        reserve: u64,
    },
    /// `statvfs` failed.
    #[error("cannot determine the free space of {0}: {1}")]
    Unknown(PathBuf, io::Error),
}

/// Free space and reservations of one data folder.
#[derive(Debug)]
pub(crate) struct Space {
    folder: PathBuf,
    reserve: u64,
    /// Whether `fallocate` guarantees the space.
    is_room_kept: bool,
    promised: Mutex<u64>,
    full: AtomicBool,
    /// When a write last failed for lack of space.
    met: Mutex<Option<Instant>>,
}

impl Space {
    /// Tracks the space at `folder` and keeps `reserve` bytes free, by default 2% of the file system.
    pub(crate) fn new(folder: PathBuf, reserve: Option<u64>) -> io::Result<Arc<Self>> {
        let is_room_kept = keeps_room(statfs(&folder)?.f_type as u64);
        let mut space = Self {
            folder,
            reserve: 0,
            is_room_kept,
            promised: Mutex::new(0),
            full: AtomicBool::new(false),
            met: Mutex::default(),
        };
        let total = space.usage()?.total;
        space.reserve = reserve.unwrap_or_else(|| (total / RESERVE_PART).clamp(RESERVE_MIN, RESERVE_MAX));
        Ok(Arc::new(space))
    }

    /// Reads the disk usage and updates the full state.
    pub(crate) fn look(&self) -> io::Result<Usage> {
        let usage = self.usage()?;
        let was_met = || self.met.lock().is_some_and(|met| met.elapsed() < MET_FULL_FOR);
        if usage.free < self.reserve / 2 {
            self.set_full(true, usage.free);
        } else if usage.free >= self.reserve.max(ROOM_AGAIN) && !was_met() {
            self.set_full(false, usage.free);
        }
        Ok(usage)
    }

    /// Marks the disk as full after a failed write. It may still report free space if inodes or a quota are exhausted.
    pub(crate) fn met_full(&self) {
        *self.met.lock() = Some(Instant::now());
        self.set_full(true, self.usage().map_or(0, |usage| usage.free));
    }

    /// Whether another process has filled the disk. No new data is accepted then.
    pub(crate) fn is_full(&self) -> bool {
        self.full.load(Ordering::Relaxed)
    }

    fn set_full(&self, full: bool, free: u64) {
        if self.full.swap(full, Ordering::Relaxed) == full {
            return;
        }
        let (folder, reserve) = (self.folder.display(), self.reserve);
        match full {
            true => tracing::error!(
                %folder, free, reserve,
                "the disk is full because of data from other processes; rejecting uploads and clones until space is \
                 freed"
            ),
            false => tracing::info!(%folder, free, reserve, "the disk has free space again"),
        }
    }

    pub(crate) fn usage(&self) -> io::Result<Usage> {
        let stat = statvfs(&self.folder)?;
        Ok(Usage {
            total: stat.f_blocks.saturating_mul(stat.f_frsize),
            free: stat.f_bavail.saturating_mul(stat.f_frsize),
        })
    }

    /// Bytes kept free for deletions and repairs.
    pub(crate) fn reserve(&self) -> u64 {
        self.reserve
    }

    /// Bytes reserved for transfers and not yet written.
    pub(crate) fn promised(&self) -> u64 {
        *self.promised.lock()
    }

    /// Reserves `bytes` if they are available.
    pub(crate) fn promise(self: &Arc<Self>, bytes: u64) -> Result<Promise, NoSpace> {
        self.take(bytes)?;
        Ok(Promise::new(self, bytes))
    }

    /// Adds `bytes` to the reserved total if they are available.
    fn take(&self, bytes: u64) -> Result<(), NoSpace> {
        let mut promised = self.promised.lock();
        let free = self.look().map_err(|error| NoSpace::Unknown(self.folder.clone(), error))?.free;
        let room = if self.is_full() { 0 } else { free.saturating_sub(self.reserve).saturating_sub(*promised) };
        if bytes > room {
            let (promised, reserve) = (*promised, self.reserve);
            return Err(NoSpace::Full { wanted: bytes, room, free, promised, reserve });
        }
        *promised = promised.saturating_add(bytes);
        Ok(())
    }

    /// Restores a reservation from before a restart, without checking the free space.
    pub(crate) fn promise_again(self: &Arc<Self>, bytes: u64) -> Promise {
        let mut promised = self.promised.lock();
        *promised = promised.saturating_add(bytes);
        Promise::new(self, bytes)
    }
}

/// Whether `fallocate` guarantees space on this file system type.
fn keeps_room(kind: u64) -> bool {
    // Some systems sign-extend the 32-bit value.
    !COPY_ON_WRITE.contains(&(kind & 0xffff_ffff))
}

/// Disk space reserved for a transfer. Dropping it releases the unwritten rest.
#[derive(Debug)]
pub(crate) struct Promise {
    space: Arc<Space>,
    left: Mutex<u64>,
    /// The file is preallocated and needs no reservation.
    kept: AtomicBool,
}

impl Promise {
    /// `bytes` must already be included in the reserved total.
    fn new(space: &Arc<Space>, bytes: u64) -> Self {
        Self { space: Arc::clone(space), left: Mutex::new(bytes), kept: AtomicBool::new(false) }
    }

    /// Preallocates `size` bytes for `file`. Other processes then cannot take the space, the file is contiguous, and
    /// writes are cheaper. If that is not possible, the reservation stays in effect. Blocks.
    pub(crate) fn keep(&self, file: &File, size: u64) {
        if self.space.is_room_kept && fallocate(file, FallocateFlags::empty(), 0, size).is_ok() {
            self.kept.store(true, Ordering::Relaxed);
            self.set_left(0);
        }
    }

    pub(crate) fn space(&self) -> &Space {
        &self.space
    }

    /// Grows the reservation to `left` unwritten bytes. Leaves it unchanged on failure.
    pub(crate) fn raise_to(&self, left: u64) -> Result<(), NoSpace> {
        let mut own = self.left.lock();
        if left > *own {
            self.space.take(left - *own)?;
            *own = left;
        }
        Ok(())
    }

    /// Reserved bytes that have not been written.
    pub(crate) fn left(&self) -> u64 {
        *self.left.lock()
    }

    /// Shrinks the reservation after `bytes` were written.
    pub(crate) fn spend(&self, bytes: u64) {
        let left = self.left().saturating_sub(bytes);
        self.set_left(left);
    }

    /// Sets the number of unwritten bytes. It is always 0 after [`preallocate`](Self::preallocate).
    pub(crate) fn set_left(&self, left: u64) {
        let left = if self.kept.load(Ordering::Relaxed) { 0 } else { left };
        let mut own = self.left.lock();
        let mut all = self.space.promised.lock();
        *all = all.saturating_sub(*own).saturating_add(left);
        *own = left;
    }
}

impl Drop for Promise {
    fn drop(&mut self) {
        self.set_left(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{os::unix::fs::MetadataExt as _, process::Command};

    #[test]
    fn reservations_add_up_and_are_released() {
        let dir = tempfile::tempdir().unwrap();
        let space = Space::new(dir.path().to_owned(), Some(0)).unwrap();
        let free = space.usage().unwrap().free;
        let first = space.promise(free / 2).unwrap();
        assert!(matches!(space.promise(free / 4 * 3), Err(NoSpace::Full { .. })));
        first.set_left(100);
        assert_eq!(space.promised(), 100);
        first.raise_to(50).unwrap();
        assert_eq!(space.promised(), 100);
        first.raise_to(130).unwrap();
        assert!(first.raise_to(u64::MAX).is_err());
        assert_eq!(space.promised(), 130);
        first.spend(30);
        assert_eq!(space.promised(), 100);
        drop(first);
        assert_eq!(space.promised(), 0);
    }

    /// Preallocated space is no longer free, so a reservation would count it twice.
    #[test]
    fn a_preallocated_file_needs_no_reservation() {
        let dir = tempfile::tempdir().unwrap();
        let space = Space::new(dir.path().to_owned(), Some(0)).unwrap();
        let (path, size) = (dir.path().join("file"), 1 << 20);
        let promise = space.promise(size).unwrap();
        promise.keep(&File::create(&path).unwrap(), size);
        promise.set_left(size / 2);
        let meta = path.metadata().unwrap();
        match meta.blocks() * 512 {
            // This file system does not preallocate.
            0 => assert_eq!(space.promised(), size / 2),
            taken => assert_eq!((taken >= size, meta.len(), space.promised()), (true, size, 0)),
        }
    }

    #[test]
    fn preallocation_is_not_trusted_on_copy_on_write_file_systems() {
        for (name, kind, expected) in [
            ("ext4", 0xef53, true),
            ("xfs", 0x5846_5342, true),
            ("btrfs", 0x9123_683e, false),
            ("btrfs with its sign extended", 0xffff_ffff_9123_683e, false),
            ("zfs", 0x2fc1_2fc1, false),
        ] {
            assert_eq!(keeps_room(kind), expected, "{name}");
        }
    }

    /// Skipped without mkfs.btrfs or the permission to mount an image.
    #[test]
    fn on_btrfs_a_reservation_lasts_until_the_data_is_written() {
        let dir = tempfile::tempdir().unwrap();
        let (image, folder) = (dir.path().join("image"), dir.path().join("mounted"));
        File::create(&image).unwrap().set_len(256 << 20).unwrap();
        std::fs::create_dir(&folder).unwrap();
        let succeeds = |command: &mut Command| command.output().is_ok_and(|output| output.status.success());
        if !succeeds(Command::new("mkfs.btrfs").arg("-q").arg(&image))
            || !succeeds(Command::new("mount").args(["-o", "loop"]).args([&image, &folder]))
        {
            return;
        }
        let space = Space::new(folder.clone(), Some(0)).unwrap();
        let (size, file) = (1 << 20, File::create(folder.join("file")).unwrap());
        let promise = space.promise(size).unwrap();
        promise.keep(&file, size);
        let promised = space.promised();
        drop((promise, file));
        assert!(succeeds(Command::new("umount").arg(&folder)));
        assert_eq!(promised, size);
    }

    #[test]
    fn a_disk_is_full_from_half_the_reserve_until_all_of_it_is_free_again() {
        let dir = tempfile::tempdir().unwrap();
        let mut space = Space::new(dir.path().to_owned(), Some(0)).unwrap();
        let free = space.usage().unwrap().free;
        let full_with = |space: &mut Arc<Space>, reserve: u64| {
            Arc::get_mut(space).unwrap().reserve = reserve;
            space.look().unwrap();
            space.is_full()
        };
        // The margins allow for concurrent writes by other processes.
        assert!(!full_with(&mut space, free / 2));
        assert!(!full_with(&mut space, free / 2 * 3), "less than half the reserve is used");
        assert!(full_with(&mut space, free * 3), "more than half the reserve is used");
        assert!(full_with(&mut space, free / 2 * 3), "the reserve is not entirely free yet");
        assert!(!full_with(&mut space, free / 2));
        space.met_full();
        space.look().unwrap();
        assert!(space.is_full(), "a failed write overrides the reported free space");
    }

    /// For example, the inodes are exhausted, which the free space does not show.
    #[test]
    fn a_failed_write_blocks_new_reservations_for_a_while() {
        let dir = tempfile::tempdir().unwrap();
        let space = Space::new(dir.path().to_owned(), Some(0)).unwrap();
        let before = space.promise(100).unwrap();
        space.met_full();
        let met = space.met.lock().unwrap();
        // Every heartbeat and every reservation does this.
        space.look().unwrap();
        assert!(space.is_full());
        assert!(matches!(space.promise(1), Err(NoSpace::Full { wanted: 1, room: 0, .. })));
        assert!(before.raise_to(101).is_err());
        assert_eq!(space.promised(), 100, "existing reservations are kept");

        *space.met.lock() = met.checked_sub(MET_FULL_FOR);
        assert!(space.is_full(), "the state only changes on a refresh");
        drop(space.promise(1).unwrap());
        assert!(!space.is_full());
        space.met_full();
        space.look().unwrap();
        assert!(space.is_full(), "another failure restarts the period");
    }

    #[test]
    fn transfers_cannot_use_the_reserve() {
        let dir = tempfile::tempdir().unwrap();
        let space = Space::new(dir.path().to_owned(), Some(u64::MAX)).unwrap();
        assert!(space.promise(1).is_err());
        assert!(space.promise(0).is_ok(), "an empty file always fits");
    }
}

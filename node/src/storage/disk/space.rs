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

use microtome_proto::wording;
use parking_lot::Mutex;
use rustix::fs::{FallocateFlags, fallocate, statfs, statvfs};
use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

/// The default reserve is the file system's size divided by this, clamped to the limits below.
const RESERVE_DIVISOR: u64 = 50;
const RESERVE_MIN: u64 = 64 << 20;
const RESERVE_MAX: u64 = 10 << 30;
/// Minimum free space for leaving the full state, even with a smaller reserve.
const RECOVERY_FREE_MIN: u64 = 1 << 20;

/// How long the disk counts as full after a failed write, regardless of the reported free space.
const FULL_COOLDOWN: Duration = Duration::from_secs(10);

/// `statfs` types of the file systems whose `fallocate` does not guarantee space: btrfs, ZFS, bcachefs.
const COPY_ON_WRITE: [u64; 3] = [0x9123_683e, 0x2fc1_2fc1, 0xca45_1a4e];

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct DiskUsage {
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
        "{} are needed, but only {} are available on this node ({} free, {} reserved for transfers, {} kept free)",
        wording::size(*.requested),
        wording::size(*.available),
        wording::size(*.free),
        wording::size(*.promised),
        wording::size(*.reserve)
    )]
    Full {
        /// Bytes requested.
        requested: u64,
        /// Bytes available for new reservations.
        available: u64,
        /// Bytes free.
        free: u64,
        /// Bytes in other reservations.
        promised: u64,
        /// Bytes kept free for deletions and repairs.
        reserve: u64,
    },
    #[error("all working disks of this node are being drained")]
    NoDisk,
    /// `statvfs` failed.
    #[error("cannot determine the free space of {0}: {1}")]
    Unknown(PathBuf, io::Error),
}

/// Free space and reservations of one data folder.
#[derive(Debug)]
pub(crate) struct DiskSpace {
    folder: PathBuf,
    reserve: u64,
    /// Whether `fallocate` guarantees the space.
    can_preallocate: bool,
    pub(crate) file_system: String,
    /// Shared by the folders of one file system.
    reserved: Arc<Mutex<u64>>,
    reservations: AtomicUsize,
    /// Bytes that work is [waiting for](Self::with_room).
    pub(super) wanted: AtomicU64,
    last_usage: Mutex<DiskUsage>,
    full: AtomicBool,
    /// When a write last failed for lack of space.
    write_failed_at: Mutex<Option<Instant>>,
}

impl DiskSpace {
    /// Tracks the space at `folder` and keeps `reserve` bytes free, by default 2% of the file system. `others` are the node's
    /// other folders.
    pub(crate) fn new(folder: PathBuf, reserve: Option<u64>, others: &[Arc<Self>]) -> io::Result<Arc<Self>> {
        let file_system = local_file_system_id(&folder)?;
        let shared = others.iter().find(|other| other.file_system == file_system);
        let can_preallocate = supports_preallocation(statfs(&folder)?.f_type as u64);
        let mut space = Self {
            folder,
            reserve: 0,
            can_preallocate,
            file_system,
            reserved: shared.map(|other| Arc::clone(&other.reserved)).unwrap_or_default(),
            reservations: AtomicUsize::new(0),
            wanted: AtomicU64::new(0),
            last_usage: Mutex::default(),
            full: AtomicBool::new(false),
            write_failed_at: Mutex::default(),
        };
        let total = space.usage()?.total;
        space.reserve = reserve.unwrap_or_else(|| (total / RESERVE_DIVISOR).clamp(RESERVE_MIN, RESERVE_MAX));
        Ok(Arc::new(space))
    }

    /// Reads the disk usage and updates the full state.
    pub(crate) fn refresh(&self) -> io::Result<DiskUsage> {
        let usage = self.usage()?;
        let failed_recently =
            || self.write_failed_at.lock().is_some_and(|write_failed_at| write_failed_at.elapsed() < FULL_COOLDOWN);
        if usage.free < self.reserve / 2 {
            self.set_full(true, usage.free);
        } else if usage.free >= self.reserve.max(RECOVERY_FREE_MIN) && !failed_recently() {
            self.set_full(false, usage.free);
        }
        Ok(usage)
    }

    /// Marks the disk as full after a failed write. It may still report free space if inodes or a quota are exhausted.
    pub(crate) fn mark_full(&self) {
        *self.write_failed_at.lock() = Some(Instant::now());
        self.set_full(true, self.last_usage().free);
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
        if full {
            tracing::error!(
                %folder, free, reserve,
                "the disk is full because of data from other processes; rejecting uploads and clones until space is \
                 freed"
            );
        } else {
            tracing::info!(%folder, free, reserve, "the disk has free space again");
        }
    }

    pub(crate) fn usage(&self) -> io::Result<DiskUsage> {
        let stat = statvfs(&self.folder)?;
        let usage = DiskUsage {
            total: stat.f_blocks.saturating_mul(stat.f_frsize),
            free: stat.f_bavail.saturating_mul(stat.f_frsize),
        };
        *self.last_usage.lock() = usage;
        Ok(usage)
    }

    /// Never waits for the disk.
    pub(crate) fn last_usage(&self) -> DiskUsage {
        *self.last_usage.lock()
    }

    /// Returns the size of the largest file that fitted at the last look.
    pub(crate) fn room(&self) -> u64 {
        self.last_usage().free.saturating_sub(self.reserve).saturating_sub(self.reserved_for_transfers())
    }

    /// Bytes kept free for deletions and repairs.
    pub(crate) fn reserve(&self) -> u64 {
        self.reserve
    }

    /// Bytes reserved for transfers and not yet written.
    pub(crate) fn reserved_for_transfers(&self) -> u64 {
        *self.reserved.lock()
    }

    /// The number of transfers to this folder.
    pub(crate) fn reservations(&self) -> usize {
        self.reservations.load(Ordering::Relaxed)
    }

    /// Reserves `bytes` if they are available.
    pub(crate) fn try_reserve(self: &Arc<Self>, bytes: u64) -> Result<SpaceReservation, NoSpace> {
        self.take(bytes)?;
        Ok(SpaceReservation::new(self, bytes))
    }

    /// Adds `bytes` to the reserved total if they are available.
    fn take(&self, bytes: u64) -> Result<(), NoSpace> {
        // Heartbeats need the lock, so the disk is asked without it. What is written meanwhile must still count.
        let promised_before = self.reserved_for_transfers();
        let free = self.refresh().map_err(|error| NoSpace::Unknown(self.folder.clone(), error))?.free;
        let mut promised = self.reserved.lock();
        let available = if self.is_full() {
            0
        } else {
            free.saturating_sub(self.reserve).saturating_sub(promised_before.max(*promised))
        };
        if bytes > available {
            let (promised, reserve) = (*promised, self.reserve);
            return Err(NoSpace::Full { requested: bytes, available, free, promised, reserve });
        }
        *promised = promised.saturating_add(bytes);
        Ok(())
    }

    /// Restores a reservation from before a restart, without checking the free space.
    pub(crate) fn restore_reservation(self: &Arc<Self>, bytes: u64) -> SpaceReservation {
        let mut reserved = self.reserved.lock();
        *reserved = reserved.saturating_add(bytes);
        SpaceReservation::new(self, bytes)
    }
}

/// Returns a text that is equal for the folders of this machine that share their free space.
pub(crate) fn local_file_system_id(folder: &Path) -> io::Result<String> {
    if let Some(pool) = microtome_data_folders::storage_pool::pool_of(folder) {
        // The id becomes a label, and so has to be short.
        return Ok(blake3::hash(pool.as_bytes()).to_hex()[..16].to_owned());
    }
    let (device, stat) = (rustix::fs::stat(folder)?.st_dev, statfs(folder)?);
    // The size tells project quotas on one device apart. That of a copy-on-write file system keeps changing.
    let blocks = if supports_preallocation(stat.f_type as u64) { stat.f_blocks } else { 0 };
    Ok(format!("{device:x}-{blocks:x}"))
}

/// Whether `fallocate` guarantees space on this file system type.
fn supports_preallocation(kind: u64) -> bool {
    // Some systems sign-extend the 32-bit value.
    !COPY_ON_WRITE.contains(&(kind & 0xffff_ffff))
}

/// Disk space reserved for a transfer. Dropping it releases the unwritten rest.
#[derive(Debug)]
pub(crate) struct SpaceReservation {
    space: Arc<DiskSpace>,
    left: Mutex<u64>,
    /// The file is preallocated and needs no reservation.
    is_preallocated: AtomicBool,
}

impl SpaceReservation {
    /// `bytes` must already be included in the reserved total.
    fn new(space: &Arc<DiskSpace>, bytes: u64) -> Self {
        space.reservations.fetch_add(1, Ordering::Relaxed);
        Self { space: Arc::clone(space), left: Mutex::new(bytes), is_preallocated: AtomicBool::new(false) }
    }

    /// Preallocates `size` bytes for `file`. Other processes then cannot take the space, the file is contiguous, and
    /// writes are cheaper. If that is not possible, the reservation stays in effect. Blocks.
    pub(crate) fn preallocate(&self, file: &File, size: u64) {
        if self.space.can_preallocate && fallocate(file, FallocateFlags::empty(), 0, size).is_ok() {
            self.is_preallocated.store(true, Ordering::Relaxed);
            self.set_left(0);
        }
    }

    pub(crate) fn space(&self) -> &Arc<DiskSpace> {
        &self.space
    }

    /// Grows the reservation to `left` unwritten bytes. Leaves it unchanged on failure.
    pub(crate) fn raise_to(&self, left: u64) -> Result<(), NoSpace> {
        let mut current = self.left.lock();
        if left > *current {
            self.space.take(left - *current)?;
            *current = left;
        }
        Ok(())
    }

    /// Reserved bytes that have not been written.
    pub(crate) fn left(&self) -> u64 {
        *self.left.lock()
    }

    /// Shrinks the reservation after `bytes` were written.
    pub(crate) fn consume(&self, bytes: u64) {
        let left = self.left().saturating_sub(bytes);
        self.set_left(left);
    }

    /// Sets the number of unwritten bytes. It is always 0 after [`preallocate`](Self::preallocate).
    pub(crate) fn set_left(&self, left: u64) {
        let left = if self.is_preallocated.load(Ordering::Relaxed) { 0 } else { left };
        let mut current = self.left.lock();
        let mut all = self.space.reserved.lock();
        *all = all.saturating_sub(*current).saturating_add(left);
        *current = left;
    }
}

impl Drop for SpaceReservation {
    fn drop(&mut self) {
        self.space.reservations.fetch_sub(1, Ordering::Relaxed);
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
        let space = DiskSpace::new(dir.path().to_owned(), Some(0), &[]).unwrap();
        let free = space.usage().unwrap().free;
        let first = space.try_reserve(free / 2).unwrap();
        assert!(matches!(space.try_reserve(free / 4 * 3), Err(NoSpace::Full { .. })));
        first.set_left(100);
        assert_eq!(space.reserved_for_transfers(), 100);
        first.raise_to(50).unwrap();
        assert_eq!(space.reserved_for_transfers(), 100);
        first.raise_to(130).unwrap();
        assert!(first.raise_to(u64::MAX).is_err());
        assert_eq!(space.reserved_for_transfers(), 130);
        first.consume(30);
        assert_eq!(space.reserved_for_transfers(), 100);
        drop(first);
        assert_eq!(space.reserved_for_transfers(), 0);
    }

    /// Preallocated space is no longer free, so a reservation would count it twice.
    #[test]
    fn a_preallocated_file_needs_no_reservation() {
        let dir = tempfile::tempdir().unwrap();
        let space = DiskSpace::new(dir.path().to_owned(), Some(0), &[]).unwrap();
        let (path, size) = (dir.path().join("file"), 1 << 20);
        let reservation = space.try_reserve(size).unwrap();
        reservation.preallocate(&File::create(&path).unwrap(), size);
        reservation.set_left(size / 2);
        let meta = path.metadata().unwrap();
        match meta.blocks() * 512 {
            // This file system does not preallocate.
            0 => assert_eq!(space.reserved_for_transfers(), size / 2),
            taken => assert_eq!((taken >= size, meta.len(), space.reserved_for_transfers()), (true, size, 0)),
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
            assert_eq!(supports_preallocation(kind), expected, "{name}");
        }
    }

    #[test]
    #[ignore = "needs root and btrfs"]
    fn on_btrfs_a_reservation_lasts_until_the_data_is_written() {
        let dir = tempfile::tempdir().unwrap();
        let (image, folder) = (dir.path().join("image"), dir.path().join("mounted"));
        File::create(&image).unwrap().set_len(256 << 20).unwrap();
        std::fs::create_dir(&folder).unwrap();
        let succeeds = |command: &mut Command| command.output().is_ok_and(|output| output.status.success());
        if !succeeds(Command::new("mkfs.btrfs").arg("-q").arg(&image))
            || !succeeds(Command::new("mount").args(["-o", "loop"]).args([&image, &folder]))
        {
            return test_requirements::skip("root and btrfs");
        }
        let space = DiskSpace::new(folder.clone(), Some(0), &[]).unwrap();
        let (size, file) = (1 << 20, File::create(folder.join("file")).unwrap());
        let reservation = space.try_reserve(size).unwrap();
        reservation.preallocate(&file, size);
        let reserved = space.reserved_for_transfers();
        drop((reservation, file));
        assert!(succeeds(Command::new("umount").arg(&folder)));
        assert_eq!(reserved, size);
    }

    #[test]
    fn a_disk_is_full_from_half_the_reserve_until_all_of_it_is_free_again() {
        let dir = tempfile::tempdir().unwrap();
        let mut space = DiskSpace::new(dir.path().to_owned(), Some(0), &[]).unwrap();
        let free = space.usage().unwrap().free;
        let full_with = |space: &mut Arc<DiskSpace>, reserve: u64| {
            Arc::get_mut(space).unwrap().reserve = reserve;
            space.refresh().unwrap();
            space.is_full()
        };
        // The margins allow for concurrent writes by other processes.
        assert!(!full_with(&mut space, free / 2));
        assert!(!full_with(&mut space, free / 2 * 3), "less than half the reserve is used");
        assert!(full_with(&mut space, free * 3), "more than half the reserve is used");
        assert!(full_with(&mut space, free / 2 * 3), "the reserve is not entirely free yet");
        assert!(!full_with(&mut space, free / 2));
        space.mark_full();
        space.refresh().unwrap();
        assert!(space.is_full(), "a failed write overrides the reported free space");
    }

    /// For example, the inodes are exhausted, which the free space does not show.
    #[test]
    fn a_failed_write_blocks_new_reservations_for_a_while() {
        let dir = tempfile::tempdir().unwrap();
        let space = DiskSpace::new(dir.path().to_owned(), Some(0), &[]).unwrap();
        let before = space.try_reserve(100).unwrap();
        space.mark_full();
        let write_failed_at = space.write_failed_at.lock().unwrap();
        // Every heartbeat and every reservation does this.
        space.refresh().unwrap();
        assert!(space.is_full());
        assert!(matches!(space.try_reserve(1), Err(NoSpace::Full { requested: 1, available: 0, .. })));
        assert!(before.raise_to(101).is_err());
        assert_eq!(space.reserved_for_transfers(), 100, "existing reservations are kept");

        *space.write_failed_at.lock() = write_failed_at.checked_sub(FULL_COOLDOWN);
        assert!(space.is_full(), "the state only changes on a refresh");
        drop(space.try_reserve(1).unwrap());
        assert!(!space.is_full());
        space.mark_full();
        space.refresh().unwrap();
        assert!(space.is_full(), "another failure restarts the period");
    }

    #[test]
    fn transfers_cannot_use_the_reserve() {
        let dir = tempfile::tempdir().unwrap();
        let space = DiskSpace::new(dir.path().to_owned(), Some(u64::MAX), &[]).unwrap();
        assert!(space.try_reserve(1).is_err());
        assert!(space.try_reserve(0).is_ok(), "an empty file always fits");
    }
}

//! Verified reads from one replica.

use super::{
    Manifest, OutsideFile, ReceivedRanges, RepairContext,
    hash_tree::{self, GROUP_LEN, Leaf},
    leaf_verification::{damaged, is_damage},
    material_description::CachedDescription,
    open_files::{OpenFileSlot, OpenFiles, OpenReplica},
    repair::DamageList,
    small_read_cache::PAGE_LEN,
};
use crate::storage::disk::{RightOfWay, latency::DiskLatency};
use microtome_proto::{MaterialId, source::UNVERIFIED_TAG_SUFFIX};
use parking_lot::{Mutex, RwLock};
use rustix::io::Errno;
use std::{
    io,
    ops::Range,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock, atomic::AtomicU32},
    time::Instant,
};

/// Reads of up to this many bytes are treated as table lookups.
const LOOK_UP_LEN_MAX: usize = 8;
/// A smaller file fits into a disk's own cache.
const READ_AROUND_FILE_MIN: u64 = 8 << 20;

/// Whether somebody waits for a read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Urgency {
    Viewer,
    Background,
}

/// A complete replica, the received ranges of a clone in progress, or a file in a source.
///
/// The first read of a group after opening, and every read that misses the page cache, verifies the whole group against
/// its leaf. Other reads are checked against page checksums of the verified data. A read therefore returns correct data
/// or an error. Damage is repaired transparently if another replica is reachable.
#[derive(Debug)]
pub(crate) struct Blob {
    /// Excludes the description, which can change.
    pub(super) manifest: Manifest,
    pub(super) described: RwLock<Option<CachedDescription>>,
    pub(super) root: Leaf,
    pub(super) folder: PathBuf,
    slot: Arc<OpenFileSlot>,
    open_files: Arc<OpenFiles>,
    right_of_way: Arc<RightOfWay>,
    pub(crate) latency: Arc<DiskLatency>,
    pub(super) repair_context: RepairContext,
    pub(super) damage_list: DamageList,
    /// When something other than the scrub last found all of it intact.
    pub(super) verified_at: Mutex<Option<Instant>>,
    /// See [`ReadTracker`](super::ReadTracker).
    last_read_period: AtomicU32,
    /// `None` if the replica is complete.
    arrived: Option<Arc<ReceivedRanges>>,
    /// The same replica on another disk, where readers go on.
    pub(super) moved_to: OnceLock<Arc<Self>>,
    outside: Option<Arc<dyn OutsideFile>>,
}

impl Blob {
    /// Returns `None` if the manifest's hash is invalid.
    pub(crate) fn new(
        mut manifest: Manifest,
        folder: PathBuf,
        open_files: Arc<OpenFiles>,
        right_of_way: Arc<RightOfWay>,
        latency: Arc<DiskLatency>,
        repair_context: RepairContext,
    ) -> Option<Self> {
        let root = manifest.root()?;
        let described = RwLock::new(manifest.replica.description.take().map(CachedDescription::from));
        let damage_list = DamageList::read(&folder);
        let (slot, last_read_period) = (Arc::default(), AtomicU32::default());
        Some(Self {
            manifest,
            described,
            root,
            folder,
            slot,
            open_files,
            right_of_way,
            latency,
            moved_to: OnceLock::new(),
            repair_context,
            damage_list,
            verified_at: Mutex::default(),
            last_read_period,
            arrived: None,
            outside: None,
        })
    }

    /// Restricts reads to the ranges in `arrived`.
    pub(super) fn arriving(self, arrived: Arc<ReceivedRanges>) -> Self {
        Self { arrived: Some(arrived), ..self }
    }

    /// Reads a file in a source. If that has no hash, the manifest's only serves for tags.
    pub(crate) fn reading(mut self, outside: Arc<dyn OutsideFile>) -> Self {
        if outside.unhashed().is_some() {
            self.manifest.blake3 += UNVERIFIED_TAG_SUFFIX;
        }
        Self { outside: Some(outside), ..self }
    }

    pub(crate) fn is_unhashed(&self) -> bool {
        self.outside.as_ref().is_some_and(|outside| outside.unhashed().is_some())
    }

    /// Whether all bytes of `range` are available.
    pub(crate) fn has(&self, range: &Range<u64>) -> bool {
        self.arrived.as_ref().is_none_or(|arrived| arrived.has(range))
    }

    /// The manifest, without the material description.
    pub(crate) fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// Size in bytes.
    pub(crate) fn len(&self) -> u64 {
        self.manifest.size
    }

    pub(crate) fn group_count(&self) -> u64 {
        hash_tree::group_count(self.len())
    }

    /// Total size of `groups` in bytes.
    pub(crate) fn bytes_of(&self, groups: Range<u64>) -> u64 {
        let start = |group: u64| hash_tree::group_range(self.len(), group).start;
        start(groups.end) - start(groups.start)
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }

    /// Fills `buf` from `offset`, repairing damaged groups first. Blocks.
    ///
    /// # Errors
    /// - `UnexpectedEof` beyond the end of the file.
    /// - `InvalidData` if the data is damaged and cannot be repaired.
    /// - `NotFound` if the data has not been received yet or the replica was deleted.
    pub(crate) fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        let read = self.read_verified(buf, offset);
        if !read.as_ref().is_err_and(is_damage) {
            return read;
        }
        self.repair_for_read(self.groups(buf.len(), offset)?).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => damaged("the file is missing"),
            _ => error,
        })?;
        self.read_verified(buf, offset)
    }

    /// Like [`Self::read_exact_at`], for a part of a slide whose neighbours will probably be read too.
    pub(crate) fn read_with_neighbours(&self, buf: &mut [u8], offset: u64, urgency: Urgency) -> io::Result<()> {
        let Some(opened) = self.reads_around().then(|| self.opened().ok()).flatten() else {
            if self.outside.is_some() && urgency == Urgency::Viewer {
                return self.right_of_way.go_first(|| self.read_exact_at(buf, offset));
            }
            if self.outside.is_some() {
                self.give_way();
            }
            return self.read_exact_at(buf, offset);
        };
        let reader = NonBlockingReader { blob: self, opened };
        match reader.read_exact_at(buf, offset) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            from_memory => return from_memory,
        }
        let mut read = || {
            let timed = self.latency.admit_read()?;
            reader.opened.read_around(&(offset..offset + buf.len().max(1) as u64));
            drop(timed);
            self.read_exact_at(buf, offset)
        };
        if urgency == Urgency::Viewer {
            return self.right_of_way.go_first(read);
        }
        self.give_way();
        read()
    }

    /// Blocks while viewers use the disk. Long work calls it before each read.
    pub(crate) fn give_way(&self) {
        self.right_of_way.give_way();
    }

    fn reads_around(&self) -> bool {
        self.right_of_way.is_rotational
            && self.len() >= READ_AROUND_FILE_MIN
            && self.arrived.is_none()
            && !self.is_unhashed()
    }

    /// Like [`Self::read_exact_at`], but only records damage for a later repair. Used for requests from other nodes, so
    /// that nodes repairing from each other cannot deadlock.
    pub(crate) fn read_without_repair(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        let read = self.read_verified(buf, offset);
        if read.as_ref().is_err_and(is_damage) {
            self.record_damage(self.groups(buf.len(), offset)?);
        }
        read
    }

    fn read_verified(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        let groups = self.groups(buf.len(), offset)?;
        if let Some(unhashed) = self.outside.as_ref().and_then(|outside| outside.unhashed()) {
            let _timed = self.latency.admit_read()?;
            return unhashed.read_exact_at(buf, offset).map_err(|error| self.diagnose(error));
        }
        let read = self.opened().and_then(|opened| {
            let _timed = self.latency.admit_read()?;
            if opened.read_cached(buf, offset) {
                Ok(())
            } else {
                self.read_and_verify_groups(&opened, groups, buf, offset)
            }
        });
        read.map_err(|error| self.diagnose(error))
    }

    /// The error of a file in a source is never damage, because nothing may repair it.
    fn diagnose(&self, error: io::Error) -> io::Error {
        if let Some(outside) = &self.outside {
            return outside.fail(error);
        }
        let error = as_damage(error);
        self.note_damage(&error);
        error
    }

    /// Records a read for idle expiry.
    pub(crate) fn record_read(&self) {
        self.open_files.reads.record(&self.last_read_period, &self.manifest.replica.material);
    }

    /// Marks the replica as being read until the guard is dropped.
    pub(crate) fn read_guard(&self) -> ReadGuard {
        let read_guard =
            ReadGuard { open_files: Arc::clone(&self.open_files), material: self.manifest.replica.material.clone() };
        read_guard.open_files.reads.start(&read_guard.material);
        read_guard
    }

    /// Returns a non-blocking reader, or `None` if the files are not open. Counts as a read for idle expiry.
    pub(crate) fn non_blocking(&self) -> Option<NonBlockingReader<'_>> {
        self.record_read();
        // Finding out what is in memory can itself take a read of the file system's tables.
        if self.latency.is_sick() || self.outside.as_ref().is_some_and(|outside| !outside.is_current()) {
            return None;
        }
        Some(NonBlockingReader { blob: self, opened: self.open_files.get(&self.slot)? })
    }

    /// Verifies and returns the serialised leaves of `groups`. Records damage for a later repair. Blocks.
    pub(crate) fn leaves(&self, groups: Range<u64>) -> io::Result<Vec<u8>> {
        let leaves = self.opened().and_then(|opened| opened.proof.reverified_leaves(groups.clone()));
        leaves.map(|leaves| hash_tree::to_bytes(&leaves)).map_err(|error| self.diagnose(error)).inspect_err(|error| {
            if is_damage(error) {
                self.record_damage(groups.start..groups.start + 1);
            }
        })
    }

    /// Closes the files once the last read has finished.
    pub(crate) fn close(&self) {
        self.open_files.close(&self.slot);
    }

    pub(super) fn opened(&self) -> io::Result<Arc<OpenReplica>> {
        if let Some(opened) = self.open_files.get(&self.slot) {
            return Ok(opened);
        }
        let _timed = self.latency.admit_read()?;
        let here =
            self.open_files.get_or_open(&self.slot, &self.folder, self.len(), &self.root, self.outside.as_deref());
        here.or_else(|error| self.moved_to.get().map_or(Err(error), |moved| moved.opened()))
    }

    /// Returns the groups that cover a byte range. Fails if the range is not available.
    pub(super) fn groups(&self, len: usize, offset: u64) -> io::Result<Range<u64>> {
        let range = match offset.checked_add(len as u64) {
            Some(end) if end <= self.len() => offset..end,
            _ => return Err(io::ErrorKind::UnexpectedEof.into()),
        };
        if !self.has(&range) {
            return Err(not_arrived(&range));
        }
        Ok(range.start / GROUP_LEN..range.end.div_ceil(GROUP_LEN))
    }

    /// Groups that fit entirely in `buf` are read and verified in place. Partly requested groups go through a scratch
    /// buffer.
    fn read_and_verify_groups(
        &self,
        opened: &OpenReplica,
        groups: Range<u64>,
        buf: &mut [u8],
        offset: u64,
    ) -> io::Result<()> {
        let leaves = opened.proof.leaves(groups.clone())?;
        let end = offset + buf.len() as u64;
        let mut whole = groups.clone().filter(|&index| {
            let group = hash_tree::group_range(self.len(), index);
            group.start >= offset && group.end <= end
        });
        let (first, last) = (whole.clone().next(), whole.next_back());
        if let (Some(first), Some(last)) = (first, last) {
            let start = hash_tree::group_range(self.len(), first).start - offset;
            let stop = hash_tree::group_range(self.len(), last).end - offset;
            opened.file.read_exact_at(slice_mut(buf, start..stop)?, offset + start)?;
        }
        let mut scratch = Vec::new();
        for (index, leaf) in groups.zip(leaves) {
            let group = hash_tree::group_range(self.len(), index);
            if group.start >= offset && group.end <= end {
                let bytes = slice_mut(buf, group.start - offset..group.end - offset)?;
                self.verify_group(opened, index, bytes, &leaf)?;
                continue;
            }
            scratch.resize((group.end - group.start) as usize, 0);
            opened.file.read_exact_at(&mut scratch, group.start)?;
            self.verify_group(opened, index, &scratch, &leaf)?;
            let common = group.start.max(offset)..group.end.min(end);
            let from = slice_mut(&mut scratch, common.start - group.start..common.end - group.start)?;
            slice_mut(buf, common.start - offset..common.end - offset)?.copy_from_slice(from);
        }
        Ok(())
    }

    fn verify_group(&self, opened: &OpenReplica, index: u64, bytes: &[u8], leaf: &Leaf) -> io::Result<()> {
        if !opened.verify_group(index, bytes, leaf) {
            let group = hash_tree::group_range(self.len(), index);
            return Err(damaged(format!("bytes {} to {} are damaged", group.start, group.end)));
        }
        Ok(())
    }

    fn note_damage(&self, error: &io::Error) {
        if is_damage(error) {
            self.repair_context.damaged_reads().inc();
            tracing::error!(material = %self.manifest.replica.material, %error, "replica is damaged on this node's disk");
            self.note_wrong_bytes();
        }
    }
}

/// Marks a replica as being read until dropped.
#[derive(Debug)]
pub(crate) struct ReadGuard {
    open_files: Arc<OpenFiles>,
    material: MaterialId,
}

impl Drop for ReadGuard {
    fn drop(&mut self) {
        self.open_files.reads.end(&self.material);
    }
}

/// Reads an open replica without blocking. Only data in the page cache is readable.
pub(crate) struct NonBlockingReader<'a> {
    blob: &'a Blob,
    opened: Arc<OpenReplica>,
}

impl NonBlockingReader<'_> {
    /// Size of the replica in bytes.
    pub(crate) fn len(&self) -> u64 {
        self.blob.len()
    }

    /// Fills `buf` from `offset`.
    ///
    /// # Errors
    /// `WouldBlock` if the read would block. Fall back to [`Blob::read_exact_at`] on the blocking pool.
    pub(crate) fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        self.blob.groups(buf.len(), offset)?;
        match buf.len() {
            ..=LOOK_UP_LEN_MAX => self.look_up(buf, offset),
            _ => self.read(buf, offset),
        }
    }

    /// Reads through the lookup cache, which avoids a system call on a hit.
    fn look_up(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        let (number, at) = (offset / PAGE_LEN as u64, (offset % PAGE_LEN as u64) as usize);
        let pages = &self.blob.open_files.pages;
        if pages.get(self.opened.number, number, at, buf) {
            return Ok(());
        }
        let (mut page, start) = ([0; PAGE_LEN], offset - at as u64);
        let len = (self.len() - start).min(PAGE_LEN as u64) as usize;
        self.read(&mut page[..len], start)?;
        pages.put(self.opened.number, number, &page);
        match page[..len].get(at..at + buf.len()) {
            Some(bytes) => {
                buf.copy_from_slice(bytes);
                Ok(())
            }
            // The range crosses a page boundary.
            None => self.read(buf, offset),
        }
    }

    fn read(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        let wanted = offset..offset + buf.len() as u64;
        let may_try = || !(self.blob.reads_around() && self.opened.must_read_around(&wanted));
        if self.opened.read_cached(buf, offset) || (may_try() && self.opened.verify_cached(buf, offset)) {
            Ok(())
        } else {
            // The blocking read diagnoses and reports any failure.
            Err(io::ErrorKind::WouldBlock.into())
        }
    }
}

/// The error for a range that a clone has not received yet.
pub(crate) fn not_arrived(range: &Range<u64>) -> io::Error {
    let message = format!("bytes {} to {} have not arrived on this node yet", range.start, range.end);
    io::Error::new(io::ErrorKind::NotFound, message)
}

/// Classifies truncation and `EIO` as damage. The requested range has already been checked against the manifest.
fn as_damage(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::UnexpectedEof => damaged("the file is truncated"),
        _ if error.raw_os_error() == Some(Errno::IO.raw_os_error()) => damaged("the disk reported a read error"),
        _ => error,
    }
}

fn slice_mut(buf: &mut [u8], range: Range<u64>) -> io::Result<&mut [u8]> {
    let len = buf.len();
    buf.get_mut(range.start as usize..range.end as usize)
        .ok_or_else(|| io::Error::other(format!("{range:?} is outside a buffer of {len} bytes")))
}

//! LRU cache of open replicas.

use super::{
    Contents, FILE, MANIFEST, OutsideFile,
    hash_tree::{self, GROUP_LEN, Leaf},
    leaf_verification::{Proof, damaged},
    page_checksums::{PAGE_LEN, PageChecksums},
    read_ahead::ReadAhead,
    read_tracking::ReadTracker,
    small_read_cache::LookupCache,
};

use parking_lot::{Mutex, RwLock};
use rustix::fs::{Advice, fadvise};
use std::{
    cell::RefCell,
    fs::File,
    io::{self, IoSliceMut},
    ops::Range,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

/// Most groups that a read hashes on a connection thread.
const HASHED_GROUPS_MAX: usize = 8;

thread_local! {
    /// Buffer for the whole groups around a requested range.
    static GROUPS: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
    /// Buffers for the unrequested start and end of the outer pages, which are only read for the checksum.
    static EDGES: RefCell<[[u8; PAGE_LEN as usize]; 2]> = const { RefCell::new([[0; PAGE_LEN as usize]; 2]) };
}

/// A replica's open files, and the checksums of the pages verified since opening.
#[derive(Debug)]
pub(super) struct OpenReplica {
    /// Unique id, used as the key in the lookup cache.
    pub(super) number: u64,
    pub(super) file: Contents,
    pub(super) proof: Proof,
    pub(super) checksums: PageChecksums,
    size: u64,
    opened_at: Instant,
    read_ahead: Mutex<ReadAhead>,
}

impl OpenReplica {
    /// Fills `buf` from `offset` if the pages are in the page cache and match their checksums.
    pub(super) fn read_cached(&self, buf: &mut [u8], offset: u64) -> bool {
        let end = offset + buf.len() as u64;
        let (first, last) = (offset / PAGE_LEN * PAGE_LEN, end.next_multiple_of(PAGE_LEN).min(self.size));
        if buf.is_empty() || !self.checksums.covers(&(first..last)) {
            return buf.is_empty();
        }
        EDGES.with_borrow_mut(|[before, after]| {
            let (before, after) = (&mut before[..(offset - first) as usize], &mut after[..(last - end) as usize]);
            let parts = &mut [IoSliceMut::new(before), IoSliceMut::new(buf), IoSliceMut::new(after)];
            self.file.read_if_cached(parts, first) && self.checksums.matches(first, [before, buf, after])
        })
    }

    /// Like [`Self::read_cached`], for a short range that has no checksums yet. Hashing it takes less time than a change of
    /// threads.
    pub(super) fn verify_cached(&self, buf: &mut [u8], offset: u64) -> bool {
        let groups = offset / GROUP_LEN..(offset + buf.len() as u64).div_ceil(GROUP_LEN);
        let (mut leaves, count) = ([Leaf::default(); HASHED_GROUPS_MAX], (groups.end - groups.start) as usize);
        let bytes = groups.start * GROUP_LEN..self.size.min(groups.end * GROUP_LEN);
        count <= HASHED_GROUPS_MAX
            && self.proof.cached_leaves(groups.start, &mut leaves[..count])
            && GROUPS.with_borrow_mut(|buffer| {
                buffer.resize(HASHED_GROUPS_MAX * GROUP_LEN as usize, 0);
                let read = &mut buffer[..(bytes.end - bytes.start) as usize];
                let is_valid = self.file.read_if_cached(&mut [IoSliceMut::new(read)], bytes.start)
                    && groups.zip(read.chunks(GROUP_LEN as usize)).zip(&leaves).all(|((index, group), leaf)| {
                        let start = index * GROUP_LEN;
                        let was_verified = self.checksums.covers(&(start..start + 1));
                        was_verified && self.checksums.matches(start, [group, &[], &[]])
                            || self.verify_group(index, group, leaf)
                    });
                if is_valid {
                    buf.copy_from_slice(&read[(offset - bytes.start) as usize..][..buf.len()]);
                }
                is_valid
            })
    }

    /// Starts reading the stretch around `wanted` and its leaves, unless that is under way. Blocks.
    pub(super) fn read_around(&self, wanted: &Range<u64>) {
        // Held to the end, because a neighbour's own small read would cut the stretch in two.
        let mut ahead = self.read_ahead.lock();
        if let Some(stretch) = ahead.plan(wanted, Instant::now()) {
            self.proof.read_ahead(wanted.start / GROUP_LEN);
            self.file.start_reading(&stretch);
            ahead.started(stretch, Instant::now());
        }
    }

    /// Whether [`Self::read_around`] has to come first. Even a read that does not wait starts a request to the disk.
    pub(super) fn must_read_around(&self, wanted: &Range<u64>) -> bool {
        self.read_ahead.try_lock().is_none_or(|mut ahead| ahead.plan(wanted, Instant::now()).is_some())
    }

    /// Checks a group against its leaf, and keeps the checksums of its pages if it matches.
    pub(super) fn verify_group(&self, index: u64, bytes: &[u8], leaf: &Leaf) -> bool {
        let is_valid = hash_tree::leaf(self.size, index, bytes) == *leaf;
        if is_valid {
            self.checksums.insert(index * GROUP_LEN, bytes);
        }
        is_valid
    }

    fn open(number: u64, folder: &Path, size: u64, root: &Leaf, outside: Option<&dyn OutsideFile>) -> io::Result<Self> {
        let file = match outside {
            Some(outside) => outside.open()?,
            None => Contents::File(File::open(folder.join(FILE)).map_err(|error| match error.kind() {
                // The replica exists, so a missing file is damage.
                io::ErrorKind::NotFound if folder.join(MANIFEST).exists() => damaged("the file is missing"),
                _ => error,
            })?),
        };
        // The kernel's readahead goes only forward, and does not know when tiles are scattered.
        if let Contents::File(file) = &file {
            let _ = fadvise(file, 0, None, Advice::Random);
        }
        let checksums = PageChecksums::new(size);
        Ok(Self {
            number,
            file,
            proof: Proof::open(folder, size, root)?,
            checksums,
            size,
            opened_at: Instant::now(),
            read_ahead: Mutex::default(),
        })
    }
}

/// A replica's entry in the cache.
#[derive(Debug, Default)]
pub(super) struct OpenFileSlot {
    opened: RwLock<Option<Arc<OpenReplica>>>,
    used: AtomicU64,
}

/// The open replicas. The least recently used are closed at the limit. Closing frees a replica's checksums, so it is
/// verified again after reopening.
#[derive(Debug)]
pub(crate) struct OpenFiles {
    max: usize,
    clock: AtomicU64,
    open: Mutex<Vec<Arc<OpenFileSlot>>>,
    pub(super) pages: LookupCache,
    pub(crate) reads: ReadTracker,
}

impl OpenFiles {
    pub(crate) fn new(max: usize) -> Self {
        Self {
            max: max.max(1),
            clock: AtomicU64::new(1),
            open: Mutex::default(),
            pages: LookupCache::default(),
            reads: ReadTracker::default(),
        }
    }

    /// Returns the slot's files if they are open. Never blocks.
    pub(super) fn get(&self, slot: &OpenFileSlot) -> Option<Arc<OpenReplica>> {
        let opened = slot.opened.try_read()?.clone()?;
        // Store only on change, to avoid cache line contention between connection threads.
        let now = self.clock.load(Ordering::Relaxed);
        if slot.used.load(Ordering::Relaxed) != now {
            slot.used.store(now, Ordering::Relaxed);
        }
        Some(opened)
    }

    pub(super) fn get_or_open(
        &self,
        slot: &Arc<OpenFileSlot>,
        folder: &Path,
        size: u64,
        root: &Leaf,
        outside: Option<&dyn OutsideFile>,
    ) -> io::Result<Arc<OpenReplica>> {
        if let Some(opened) = self.get(slot) {
            return Ok(opened);
        }
        let mut guard = slot.opened.write();
        if let Some(opened) = guard.as_ref() {
            return Ok(Arc::clone(opened));
        }
        let now = self.clock.fetch_add(1, Ordering::Relaxed) + 1;
        let opened = Arc::new(OpenReplica::open(now, folder, size, root, outside)?);
        *guard = Some(Arc::clone(&opened));
        drop(guard);
        slot.used.store(now, Ordering::Relaxed);
        self.admit(Arc::clone(slot));
        Ok(opened)
    }

    /// Closes the slot's files once the last read has finished.
    pub(super) fn close(&self, slot: &Arc<OpenFileSlot>) {
        slot.opened.write().take();
        self.open.lock().retain(|other| !Arc::ptr_eq(other, slot));
    }

    /// Closes replicas opened more than `age` ago.
    pub(crate) fn close_opened_before(&self, age: Duration) {
        self.open.lock().retain(|slot| {
            let mut opened = slot.opened.write();
            if opened.as_ref().is_some_and(|opened| opened.opened_at.elapsed() > age) {
                *opened = None;
            }
            opened.is_some()
        });
    }

    fn admit(&self, slot: Arc<OpenFileSlot>) {
        let mut open = self.open.lock();
        if open.len() >= self.max {
            open.sort_by_key(|slot| std::cmp::Reverse(slot.used.load(Ordering::Relaxed)));
            let kept = self.max - self.max.div_ceil(8);
            for old in open.drain(kept..) {
                old.opened.write().take();
            }
        }
        open.push(slot);
    }
}

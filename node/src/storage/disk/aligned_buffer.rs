//! A pool of aligned buffers for transfers between disk and network. Reusing them avoids a page fault for every page of
//! new memory.

use super::huge_pages;
use crate::memory_limit;
use bytes::Bytes;
use memmap2::MmapMut;
use parking_lot::Mutex;
use std::ops::{Deref, DerefMut};

/// Unit of reading, verifying, writing and sending: one huge page on most systems.
///
/// Direct I/O passes the buffer's physical pages to the disk, and a request can have only a limited number of
/// non-contiguous segments (`max_segments` in sysfs). Writes from huge pages measured 50% faster.
pub(crate) const PIECE_BYTES: u64 = 2 << 20;
const PIECE_LEN: usize = PIECE_BYTES as usize;
/// Smaller buffers are not pooled.
const POOLED_LEN_MIN: usize = 256 << 10;
/// Maximum number of idle buffers in the pool, on a node with ample memory.
const POOL_MAX: usize = 24;

static POOL: Mutex<Vec<MmapMut>> = Mutex::new(Vec::new());

/// A buffer that is aligned for direct I/O.
#[derive(Debug, Default)]
pub(crate) struct AlignedBuffer {
    storage: BufferStorage,
    start: usize,
}

#[derive(Debug)]
enum BufferStorage {
    Heap(Vec<u8>),
    /// Twice the buffer size, so that it contains an aligned huge page. Untouched pages use no memory.
    Pooled(MmapMut),
}

impl AlignedBuffer {
    /// Returns the first `len` bytes, reallocating if necessary. Their contents are unspecified.
    pub(crate) fn prefix_mut(&mut self, len: usize) -> &mut [u8] {
        if self.storage.len() < self.start + len {
            // Growing could move the allocation and break its alignment, so allocate a new one.
            let storage = BufferStorage::allocate(len);
            let alignment = if matches!(storage, BufferStorage::Pooled(_)) { PIECE_LEN } else { ALIGNMENT };
            let start = storage.as_ptr().align_offset(alignment).min(alignment);
            *self = Self { storage, start };
        }
        &mut self.storage[self.start..self.start + len]
    }

    /// Returns the first `len` bytes, or fewer if the buffer is smaller.
    pub(crate) fn filled(&self, len: usize) -> &[u8] {
        let end = self.storage.len().min(self.start + len);
        self.storage.get(self.start..end).unwrap_or_default()
    }

    /// Shares the first `len` bytes. The buffer returns to the pool with the last of their users.
    pub(crate) fn into_bytes(self, len: usize) -> Bytes {
        Bytes::from_owner(Filled(self, len))
    }
}

struct Filled(AlignedBuffer, usize);

impl AsRef<[u8]> for Filled {
    fn as_ref(&self) -> &[u8] {
        self.0.filled(self.1)
    }
}

impl BufferStorage {
    /// Allocates enough for `len` bytes after alignment.
    fn allocate(len: usize) -> Self {
        if !(POOLED_LEN_MIN..=PIECE_LEN).contains(&len) {
            return Self::Heap(vec![0; len + ALIGNMENT]);
        }
        if let Some(spare) = POOL.lock().pop() {
            return Self::Pooled(spare);
        }
        let Ok(mut fresh) = MmapMut::map_anon(2 * PIECE_LEN) else { return Self::Heap(vec![0; len + ALIGNMENT]) };
        huge_pages::fault_in(&mut fresh, PIECE_LEN);
        Self::Pooled(fresh)
    }
}

impl Default for BufferStorage {
    fn default() -> Self {
        Self::Heap(Vec::new())
    }
}

impl Deref for BufferStorage {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Self::Heap(bytes) => bytes,
            Self::Pooled(bytes) => bytes,
        }
    }
}

impl DerefMut for BufferStorage {
    fn deref_mut(&mut self) -> &mut [u8] {
        match self {
            Self::Heap(bytes) => bytes,
            Self::Pooled(bytes) => bytes,
        }
    }
}

impl Drop for AlignedBuffer {
    fn drop(&mut self) {
        if let BufferStorage::Pooled(piece) = std::mem::take(&mut self.storage) {
            let mut spare = POOL.lock();
            if (spare.len() as u64) < memory_limit::budget(POOL_MAX as u64) {
                spare.push(piece);
            }
        }
    }
}

/// Alignment of buffers, offsets and lengths that satisfies direct I/O on any disk.
pub(crate) const ALIGNMENT: usize = 4096;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buffers_are_aligned_for_direct_io() {
        let mut memory = AlignedBuffer::default();
        for len in [1, 5000, 10, 1 << 20, 3 << 20] {
            let bytes = memory.prefix_mut(len);
            assert_eq!((bytes.len(), bytes.as_ptr().align_offset(ALIGNMENT)), (len, 0));
            bytes.fill(7);
            assert_eq!(memory.filled(len), vec![7; len]);
        }
        assert!(AlignedBuffer::default().filled(10).is_empty());
    }

    #[test]
    fn a_full_size_buffer_starts_at_a_huge_page() {
        let mut memory = AlignedBuffer::default();
        assert_eq!(memory.prefix_mut(PIECE_LEN).as_ptr().align_offset(PIECE_LEN), 0);
        assert!(matches!(memory.storage, BufferStorage::Pooled(_)));
    }

    #[test]
    fn the_pool_size_is_limited() {
        let mut many: Vec<_> = (0..2 * POOL_MAX).map(|_| AlignedBuffer::default()).collect();
        for memory in &mut many {
            memory.prefix_mut(PIECE_BYTES as usize);
        }
        drop(many);
        assert!(POOL.lock().len() <= POOL_MAX);
    }
}

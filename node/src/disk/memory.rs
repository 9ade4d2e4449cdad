//! A pool of aligned buffers for transfers between disk and network. Reusing them avoids a page fault for every page of
//! new memory.

use super::direct::ALIGNMENT;
use memmap2::{Advice, MmapMut};
use parking_lot::Mutex;
use std::ops::{Deref, DerefMut};

/// Unit of reading, verifying, writing and sending: one huge page on most systems.
///
/// Direct I/O passes the buffer's physical pages to the disk, and a request can have only a limited number of
/// non-contiguous segments (`max_segments` in sysfs). Writes from huge pages measured 50% faster.
pub(crate) const PIECE_BYTES: u64 = 2 << 20;
const PIECE_LEN: usize = PIECE_BYTES as usize;
/// Smaller buffers are not pooled.
const KEPT_LEN_MIN: usize = 256 << 10;
/// Maximum number of idle buffers in the pool.
const SPARE_MAX: usize = 24;

static SPARE: Mutex<Vec<MmapMut>> = Mutex::new(Vec::new());

/// A buffer that is aligned for direct I/O.
#[derive(Debug, Default)]
pub(crate) struct Memory {
    taken: Taken,
    start: usize,
}

#[derive(Debug)]
enum Taken {
    Short(Vec<u8>),
    /// Twice the buffer size, so that it contains an aligned huge page. Untouched pages use no memory.
    Piece(MmapMut),
}

impl Memory {
    /// Returns the first `len` bytes, reallocating if necessary. Their contents are unspecified.
    pub(crate) fn first(&mut self, len: usize) -> &mut [u8] {
        if self.taken.len() < self.start + len {
            // Growing could move the allocation and break its alignment, so allocate a new one.
            let taken = Taken::of(len);
            let alignment = if matches!(taken, Taken::Piece(_)) { PIECE_LEN } else { ALIGNMENT };
            let start = taken.as_ptr().align_offset(alignment).min(alignment);
            *self = Self { taken, start };
        }
        &mut self.taken[self.start..self.start + len]
    }

    /// Returns the first `len` bytes, or fewer if the buffer is smaller.
    pub(crate) fn filled(&self, len: usize) -> &[u8] {
        let end = self.taken.len().min(self.start + len);
        self.taken.get(self.start..end).unwrap_or_default()
    }
}

impl Taken {
    /// Allocates enough for `len` bytes after alignment.
    fn of(len: usize) -> Self {
        if !(KEPT_LEN_MIN..=PIECE_LEN).contains(&len) {
            return Self::Short(vec![0; len + ALIGNMENT]);
        }
        if let Some(spare) = SPARE.lock().pop() {
            return Self::Piece(spare);
        }
        let Ok(fresh) = MmapMut::map_anon(2 * PIECE_LEN) else { return Self::Short(vec![0; len + ALIGNMENT]) };
        // Only a hint: not every system has huge pages.
        let _ = fresh.advise(Advice::HugePage);
        Self::Piece(fresh)
    }
}

impl Default for Taken {
    fn default() -> Self {
        Self::Short(Vec::new())
    }
}

impl Deref for Taken {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Self::Short(bytes) => bytes,
            Self::Piece(bytes) => bytes,
        }
    }
}

impl DerefMut for Taken {
    fn deref_mut(&mut self) -> &mut [u8] {
        match self {
            Self::Short(bytes) => bytes,
            Self::Piece(bytes) => bytes,
        }
    }
}

impl Drop for Memory {
    fn drop(&mut self) {
        if let Taken::Piece(piece) = std::mem::take(&mut self.taken) {
            let mut spare = SPARE.lock();
            if spare.len() < SPARE_MAX {
                spare.push(piece);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buffers_are_aligned_for_direct_io() {
        let mut memory = Memory::default();
        for len in [1, 5000, 10, 1 << 20, 3 << 20] {
            let bytes = memory.first(len);
            assert_eq!((bytes.len(), bytes.as_ptr().align_offset(ALIGNMENT)), (len, 0));
            bytes.fill(7);
            assert_eq!(memory.filled(len), vec![7; len]);
        }
        assert!(Memory::default().filled(10).is_empty());
    }

    #[test]
    fn a_full_size_buffer_starts_at_a_huge_page() {
        let mut memory = Memory::default();
        assert_eq!(memory.first(PIECE_LEN).as_ptr().align_offset(PIECE_LEN), 0);
        assert!(matches!(memory.taken, Taken::Piece(_)));
    }

    #[test]
    fn the_pool_size_is_limited() {
        let mut many: Vec<_> = (0..2 * SPARE_MAX).map(|_| Memory::default()).collect();
        for memory in &mut many {
            memory.first(PIECE_BYTES as usize);
        }
        drop(many);
        assert!(SPARE.lock().len() <= SPARE_MAX);
    }
}

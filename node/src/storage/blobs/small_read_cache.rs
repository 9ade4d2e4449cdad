//! Cache of file pages that get many tiny reads, such as the tile offset tables of slides.
//!
//! All files share one fixed-size, set-associative table. Pages are allocated on first use. Each slot is a seqlock, so
//! readers never block or contend for cache lines. Only verified data may be inserted.

use super::page_checksums;
use std::{
    array,
    sync::{
        OnceLock,
        atomic::{AtomicU8, AtomicU64, Ordering, fence},
    },
};

/// Page size in bytes.
pub(super) const PAGE_LEN: usize = page_checksums::PAGE_LEN as usize;
/// Capacity in pages: 16 MiB, enough for the tables of a million tiles.
const PAGES: usize = 4096;
/// Slots per set.
const WAYS: usize = 2;

/// A slot for one page. Its key and version share one cache line.
#[derive(Debug, Default)]
#[repr(align(64))]
struct PageSlot {
    /// Sequence number: odd during a write, increased by every write, and 0 if the slot was never used.
    version: AtomicU64,
    owner: AtomicU64,
    number: AtomicU64,
    bytes: OnceLock<Box<[AtomicU8; PAGE_LEN]>>,
}

impl PageSlot {
    /// Copies from offset `at` of the page. Returns `false` on a miss or a concurrent write.
    fn get(&self, owner: u64, number: u64, at: usize, buf: &mut [u8]) -> bool {
        let version = self.version.load(Ordering::Acquire);
        let is_match = self.owner.load(Ordering::Relaxed) == owner && self.number.load(Ordering::Relaxed) == number;
        let bytes = if is_match { self.bytes.get().and_then(|bytes| bytes.get(at..)) } else { None };
        let Some(bytes) = bytes.filter(|bytes| bytes.len() >= buf.len()) else { return false };
        for (to, from) in buf.iter_mut().zip(bytes) {
            *to = from.load(Ordering::Relaxed);
        }
        // Orders the reads above before the second version check.
        fence(Ordering::Acquire);
        version & 1 == 0 && self.version.load(Ordering::Relaxed) == version
    }

    /// Stores a page, unless another thread is writing to the slot.
    fn put(&self, owner: u64, number: u64, bytes: &[u8; PAGE_LEN]) {
        let version = self.version.load(Ordering::Relaxed);
        let odd = version | 1;
        if odd == version || self.version.compare_exchange(version, odd, Ordering::Acquire, Ordering::Relaxed).is_err()
        {
            return;
        }
        // Makes the odd version visible before the writes below.
        fence(Ordering::Release);
        self.owner.store(owner, Ordering::Relaxed);
        self.number.store(number, Ordering::Relaxed);
        let cached = self.bytes.get_or_init(|| Box::new(array::from_fn(|_| AtomicU8::new(0))));
        for (to, from) in cached.iter().zip(bytes) {
            to.store(*from, Ordering::Relaxed);
        }
        self.version.store(odd + 1, Ordering::Release);
    }
}

#[derive(Debug)]
pub(super) struct LookupCache {
    slots: Box<[PageSlot]>,
    /// Round-robin counter that selects the slot to evict.
    next_victim: AtomicU64,
}

impl Default for LookupCache {
    fn default() -> Self {
        Self { slots: (0..PAGES).map(|_| PageSlot::default()).collect(), next_victim: AtomicU64::new(0) }
    }
}

impl LookupCache {
    /// Fills `buf` from offset `at` of a page of the file `owner`. Returns `false` on a miss, which leaves `buf`
    /// unspecified.
    pub(super) fn get(&self, owner: u64, number: u64, at: usize, buf: &mut [u8]) -> bool {
        self.ways(owner, number).iter().any(|slot| slot.get(owner, number, at, buf))
    }

    /// Inserts a page. Bytes beyond the end of the file are never read.
    pub(super) fn put(&self, owner: u64, number: u64, bytes: &[u8; PAGE_LEN]) {
        let ways = self.ways(owner, number);
        let next_victim = self.next_victim.fetch_add(1, Ordering::Relaxed) as usize % WAYS;
        let free = ways.iter().find(|slot| slot.version.load(Ordering::Relaxed) == 0);
        if let Some(slot) = free.or_else(|| ways.get(next_victim)) {
            slot.put(owner, number, bytes);
        }
    }

    fn ways(&self, owner: u64, number: u64) -> &[PageSlot] {
        // Fibonacci hashing spreads a table's consecutive pages over distant sets.
        let mixed = (owner.rotate_left(32) ^ number).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let set = (mixed >> 32) as usize % (PAGES / WAYS) * WAYS;
        self.slots.get(set..set + WAYS).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{sync::atomic::AtomicBool, thread};

    fn page(of: u8) -> [u8; PAGE_LEN] {
        array::from_fn(|at| at as u8 ^ of)
    }

    #[test]
    fn pages_are_keyed_by_file_and_number() {
        let pages = LookupCache::default();
        pages.put(1, 7, &page(3));
        let mut buf = [0; 8];
        assert!(pages.get(1, 7, PAGE_LEN - 8, &mut buf));
        assert_eq!(buf, page(3)[PAGE_LEN - 8..]);
        assert!(!pages.get(2, 7, 0, &mut buf) && !pages.get(1, 8, 0, &mut buf));
        assert!(!pages.get(1, 7, PAGE_LEN - 7, &mut buf), "beyond the page");
    }

    #[test]
    fn the_cache_is_limited_and_keeps_recent_pages() {
        let pages = LookupCache::default();
        let mut buf = [0];
        for number in 0..3 * PAGES as u64 {
            pages.put(1, number, &page(number as u8));
            assert!(pages.get(1, number, 0, &mut buf) && buf == [number as u8], "{number}");
        }
        let cached = (0..3 * PAGES as u64).filter(|&number| pages.get(1, number, 0, &mut buf)).count();
        assert!((PAGES / 2..=PAGES).contains(&cached), "{cached}");
    }

    #[test]
    fn a_concurrent_read_never_sees_a_torn_page() {
        let (pages, ended) = (LookupCache::default(), AtomicBool::new(false));
        thread::scope(|scope| {
            scope.spawn(|| {
                for round in 0..2_000_u64 {
                    // Two pages compete for one slot.
                    pages.ways(1, 0)[0].put(1, round % 2, &[round as u8 % 2; PAGE_LEN]);
                }
                ended.store(true, Ordering::Release);
            });
            let (mut buf, mut got) = ([0; 64], 0);
            while !ended.load(Ordering::Acquire) || got == 0 {
                for number in 0..2 {
                    if pages.ways(1, 0)[0].get(1, number, 0, &mut buf) {
                        assert_eq!(buf, [number as u8; 64]);
                        got += 1;
                    }
                }
            }
        });
    }
}

//! Per-thread cache of frequently requested native tiles. Users who view the same slide mostly view the same areas. A
//! hit needs no system call and no checksum.
//!
//! The cache is direct-mapped. A tile is admitted on its second consecutive miss in its slot, so tiles that are
//! requested only once never evict anything.

use bytes::Bytes;
use std::cell::RefCell;

/// Slots per thread, a power of two. They hold at most 8 MiB.
const SLOTS: usize = 256;
/// Maximum size of a cached tile in bytes.
const TILE_LEN_MAX: usize = 32 << 10;

/// A tile of an open slide.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct TileCacheKey {
    /// Unique non-zero number of the open slide. It changes when the slide is reopened.
    pub(super) slide: u64,
    pub(super) level: usize,
    pub(super) column: u32,
    pub(super) row: u32,
}

#[derive(Debug, Default)]
struct TileSlot {
    cached: TileCacheKey,
    bytes: Bytes,
    /// The tile that last missed in this slot.
    candidate: TileCacheKey,
}

thread_local! {
    static CACHE: RefCell<Box<[TileSlot]>> = RefCell::new((0..SLOTS).map(|_| TileSlot::default()).collect());
}

/// Returns the cached tile, or calls `read` on a miss.
pub(super) fn get(tile: TileCacheKey, read: impl FnOnce() -> Option<Bytes>) -> Option<Bytes> {
    CACHE.with_borrow_mut(|slots| {
        let slot = slots.get_mut(tile.slot())?;
        if slot.cached == tile {
            return Some(slot.bytes.clone());
        }
        let bytes = read()?;
        if slot.candidate != tile {
            slot.candidate = tile;
        } else if bytes.len() <= TILE_LEN_MAX {
            // Copy, because the read buffer may be much larger than the tile.
            (slot.cached, slot.bytes) = (tile, Bytes::copy_from_slice(&bytes));
        }
        Some(bytes)
    })
}

impl TileCacheKey {
    fn slot(self) -> usize {
        // Fibonacci hashing spreads neighbouring tiles over distant slots.
        let slot = u64::from(self.column) << 32 | u64::from(self.row);
        let mixed = (slot ^ self.slide.rotate_left(20) ^ (self.level as u64).rotate_left(58))
            .wrapping_mul(0x9e37_79b9_7f4a_7c15);
        (mixed >> 40) as usize % SLOTS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tile(slide: u64, row: u32) -> TileCacheKey {
        TileCacheKey { slide, row, ..TileCacheKey::default() }
    }

    fn is_cached(tile: TileCacheKey) -> bool {
        let mut read = false;
        get(tile, || {
            read = true;
            None
        });
        !read
    }

    fn request(tile: TileCacheKey) {
        let bytes = || Some(Bytes::from(vec![tile.row as u8; 100]));
        assert_eq!(get(tile, bytes).unwrap(), vec![tile.row as u8; 100]);
    }

    #[test]
    fn a_tile_is_cached_on_the_second_request_and_survives_a_scan() {
        request(tile(1, 5));
        assert!(!is_cached(tile(1, 5)));
        request(tile(1, 5));
        assert!(is_cached(tile(1, 5)));
        (0..10_000).filter(|&row| row != 5).for_each(|row| request(tile(1, row)));
        request(tile(1, 5));
        assert!(is_cached(tile(1, 5)) && !is_cached(tile(2, 5)), "tiles are keyed by slide");
    }

    #[test]
    fn a_repeated_tile_evicts_an_older_one() {
        let old = tile(1, 0);
        let new = (1..).map(|row| tile(1, row)).find(|new| new.slot() == old.slot()).unwrap();
        for tile in [old, old, new] {
            request(tile);
        }
        assert!(is_cached(old));
        request(new);
        assert!(is_cached(new) && !is_cached(old));
    }

    #[test]
    fn neighbouring_tiles_rarely_share_a_slot() {
        let near = (0..8).flat_map(|column| (0..8).map(move |row| TileCacheKey { slide: 3, level: 0, column, row }));
        let slots: std::collections::BTreeSet<_> = near.map(TileCacheKey::slot).collect();
        assert!(slots.len() > 48, "{}", slots.len());
    }

    #[test]
    fn large_tiles_are_not_cached() {
        for _ in 0..3 {
            get(tile(9, 0), || Some(vec![0; TILE_LEN_MAX + 1].into()));
        }
        assert!(!is_cached(tile(9, 0)));
    }
}

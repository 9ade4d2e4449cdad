//! Per-thread cache of frequently requested native tiles. Users who view the same slide mostly view the same areas. A
//! hit needs no system call and no checksum.
//!
//! The cache is direct-mapped. A tile is admitted on its second consecutive miss in its slot, so tiles that are
//! requested only once never evict anything.

use bytes::Bytes;
use std::cell::RefCell;

/// Slots per thread, a power of two. They hold at most 8 MiB.
const PLACES: usize = 256;
/// Maximum size of a cached tile in bytes.
const TILE_LEN_MAX: usize = 32 << 10;

/// A tile of an open slide.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Tile {
    /// Unique non-zero number of the open slide. It changes when the slide is reopened.
    pub(super) slide: u64,
    pub(super) level: usize,
    pub(super) column: u32,
    pub(super) row: u32,
}

#[derive(Debug, Default)]
struct Place {
    kept: Tile,
    bytes: Bytes,
    /// The tile that last missed in this slot.
    asked: Tile,
}

thread_local! {
    static PLACES_OF_THREAD: RefCell<Box<[Place]>> = RefCell::new((0..PLACES).map(|_| Place::default()).collect());
}

/// Returns the cached tile, or calls `read` on a miss.
pub(super) fn get(tile: Tile, read: impl FnOnce() -> Option<Bytes>) -> Option<Bytes> {
    PLACES_OF_THREAD.with_borrow_mut(|places| {
        let place = places.get_mut(tile.place())?;
        if place.kept == tile {
            return Some(place.bytes.clone());
        }
        let bytes = read()?;
        if place.asked != tile {
            place.asked = tile;
        } else if bytes.len() <= TILE_LEN_MAX {
            // Copy, because the read buffer may be much larger than the tile.
            (place.kept, place.bytes) = (tile, Bytes::copy_from_slice(&bytes));
        }
        Some(bytes)
    })
}

impl Tile {
    fn place(self) -> usize {
        // Fibonacci hashing spreads neighbouring tiles over distant slots.
        let place = u64::from(self.column) << 32 | u64::from(self.row);
        let mixed = (place ^ self.slide.rotate_left(20) ^ (self.level as u64).rotate_left(58))
            .wrapping_mul(0x9e37_79b9_7f4a_7c15);
        (mixed >> 40) as usize % PLACES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tile(slide: u64, row: u32) -> Tile {
        Tile { slide, row, ..Tile::default() }
    }

    fn is_kept(tile: Tile) -> bool {
        let mut read = false;
        get(tile, || {
            read = true;
            None
        });
        !read
    }

    fn ask(tile: Tile) {
        let bytes = || Some(Bytes::from(vec![tile.row as u8; 100]));
        assert_eq!(get(tile, bytes).unwrap(), vec![tile.row as u8; 100]);
    }

    #[test]
    fn a_tile_is_cached_on_the_second_request_and_survives_a_scan() {
        ask(tile(1, 5));
        assert!(!is_kept(tile(1, 5)));
        ask(tile(1, 5));
        assert!(is_kept(tile(1, 5)));
        (0..10_000).filter(|&row| row != 5).for_each(|row| ask(tile(1, row)));
        ask(tile(1, 5));
        assert!(is_kept(tile(1, 5)) && !is_kept(tile(2, 5)), "tiles are keyed by slide");
    }

    #[test]
    fn a_repeated_tile_evicts_an_older_one() {
        let old = tile(1, 0);
        let new = (1..).map(|row| tile(1, row)).find(|new| new.place() == old.place()).unwrap();
        for tile in [old, old, new] {
            ask(tile);
        }
        assert!(is_kept(old));
        ask(new);
        assert!(is_kept(new) && !is_kept(old));
    }

    #[test]
    fn neighbouring_tiles_rarely_share_a_slot() {
        let near = (0..8).flat_map(|column| (0..8).map(move |row| Tile { slide: 3, level: 0, column, row }));
        let places: std::collections::BTreeSet<_> = near.map(Tile::place).collect();
        assert!(places.len() > 48, "{}", places.len());
    }

    #[test]
    fn large_tiles_are_not_cached() {
        for _ in 0..3 {
            get(tile(9, 0), || Some(vec![0; TILE_LEN_MAX + 1].into()));
        }
        assert!(!is_kept(tile(9, 0)));
    }
}

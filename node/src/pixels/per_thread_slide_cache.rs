//! Per-thread cache of recently used slides. A viewer requests many tiles of one slide in a row, and the shared cache's
//! lookup and reference counting would cost more than locating the tile.

use super::OpenedSlide;
use std::{cell::RefCell, sync::Arc};

/// Slides per thread.
const CAPACITY: usize = 8;
/// After this many tiles, the slide is looked up in the shared cache again, which marks it as recently used there.
const TILES_MAX: u32 = 256;

struct RecentSlide {
    /// Number of the pixel engine that opened the slide.
    owner: u64,
    opened: Arc<OpenedSlide>,
    tiles: u32,
}

thread_local! {
    static RECENT: RefCell<Vec<RecentSlide>> = const { RefCell::new(Vec::new()) };
}

/// Calls `take` with the material's slide if it is cached. If the replica has been deleted, its files are closed and
/// non-blocking reads fail.
pub(super) fn with<T>(owner: u64, id: &str, take: impl FnOnce(&OpenedSlide) -> Option<T>) -> Option<T> {
    RECENT.with_borrow_mut(|slides| {
        let matches = |recent: &RecentSlide| recent.owner == owner && recent.opened.material().as_str() == id;
        let recent = slides.iter_mut().find(|recent| matches(recent)).filter(|recent| recent.tiles < TILES_MAX)?;
        recent.tiles += 1;
        take(&recent.opened)
    })
}

/// Caches a slide, replacing an entry for the same material or else the oldest one.
pub(super) fn insert(owner: u64, opened: Arc<OpenedSlide>) {
    RECENT.with_borrow_mut(|slides| {
        slides.retain(|recent| recent.owner != owner || recent.opened.material() != opened.material());
        if slides.len() >= CAPACITY {
            slides.remove(0);
        }
        slides.push(RecentSlide { owner, opened, tiles: 0 });
    });
}

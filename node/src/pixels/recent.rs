//! Per-thread cache of recently used slides. A viewer requests many tiles of one slide in a row, and the shared cache's
//! lookup and reference counting would cost more than locating the tile.

use super::Opened;
use std::{cell::RefCell, sync::Arc};

/// Slides per thread.
const KEPT_MAX: usize = 8;
/// After this many tiles, the slide is looked up in the shared cache again, which marks it as recently used there.
const TILES_MAX: u32 = 256;

struct Recent {
    /// Number of the pixel engine that opened the slide.
    owner: u64,
    opened: Arc<Opened>,
    tiles: u32,
}

thread_local! {
    static RECENT: RefCell<Vec<Recent>> = const { RefCell::new(Vec::new()) };
}

/// Calls `take` with the material's slide if it is cached. If the replica has been deleted, its files are closed and
/// non-blocking reads fail.
pub(super) fn with<T>(owner: u64, id: &str, take: impl FnOnce(&Opened) -> Option<T>) -> Option<T> {
    RECENT.with_borrow_mut(|slides| {
        let is_it = |recent: &Recent| recent.owner == owner && recent.opened.material().as_str() == id;
        let recent = slides.iter_mut().find(|recent| is_it(recent)).filter(|recent| recent.tiles < TILES_MAX)?;
        recent.tiles += 1;
        take(&recent.opened)
    })
}

/// Caches a slide, replacing an entry for the same material or else the oldest one.
pub(super) fn remember(owner: u64, opened: Arc<Opened>) {
    RECENT.with_borrow_mut(|slides| {
        slides.retain(|recent| recent.owner != owner || recent.opened.material() != opened.material());
        if slides.len() >= KEPT_MAX {
            slides.remove(0);
        }
        slides.push(Recent { owner, opened, tiles: 0 });
    });
}

//! Brings the small levels of a slide into the page cache, because somebody will probably open it soon.

use super::TileReader;
use crate::storage::{
    blobs::{Blob, Urgency},
    disk::LARGE_FILE_MIN,
};
use microtome_proto::Timestamp;
use microtome_slide::{ReadAt, Slide, SlideError};
use std::sync::Arc;
use tokio::{sync::Semaphore, task::spawn_blocking};

/// A level with such a side fills a screen.
const SCREEN_SIDE: u64 = 1_500;
const TILES_MAX: u64 = 1_024;
const PIXELS_MAX: u64 = 40 << 20;
/// An older material arrives because of a repair or a move.
const NEW_FOR_MS: u64 = 3_600_000;

/// Further slides are left out, because nobody waits for this.
static AT_ONCE: Semaphore = Semaphore::const_new(2);

/// Large files are written past the page cache.
pub(crate) fn prepare_if_new(blob: &Arc<Blob>, created_at: Timestamp) {
    if blob.len() >= LARGE_FILE_MIN && Timestamp::now().millis_since(created_at) < NEW_FOR_MS {
        prepare(blob);
    }
}

/// Returns at once. A viewer will learn of any error itself.
pub(crate) fn prepare(blob: &Arc<Blob>) {
    let Ok(permit) = AT_ONCE.try_acquire() else { return };
    let blob = Arc::clone(blob);
    spawn_blocking(move || {
        let _ = read(blob);
        drop(permit);
    });
}

/// Reads what the thumbnail and the first screen are made of. From a distant source, that fills the node's cache. Blocks.
pub(crate) fn read(blob: Arc<Blob>) -> Result<(), SlideError> {
    let reader: Arc<dyn ReadAt> = Arc::new(TileReader(blob, Urgency::Background));
    let slide = Slide::open(Arc::clone(&reader))?;
    // Many files have none.
    if let Ok(thumbnail) = slide.associated_image("thumbnail") {
        thumbnail.done();
    }
    for (number, level) in slide.levels().iter().enumerate().rev() {
        if u64::from(level.columns) * u64::from(level.rows) > TILES_MAX
            || level.width.saturating_mul(level.height) > PIXELS_MAX
        {
            break;
        }
        for (column, row) in (0..level.rows).flat_map(|row| (0..level.columns).map(move |column| (column, row))) {
            if !slide.native_tile(&*reader, number, column, row, &mut Vec::new())? {
                slide.tile(number, column, row)?.done();
            }
        }
        if level.width.max(level.height) >= SCREEN_SIDE {
            break;
        }
    }
    Ok(())
}

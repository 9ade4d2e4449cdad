//! Renders large and raw images. They are rarely requested twice, so they are not cached. A memory budget covers them
//! until they are sent.

use super::{Format, Opened, Picture, pool::Pool};
use bytes::Bytes;
use microtome_proto::{Code, Problem, limits::REGION_PIXELS_MAX};
use microtome_slide::icc::ToSrgb;
use std::{sync::Arc, time::Duration};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Maximum number of pixels in a cached image.
const KEPT_PIXELS_MAX: u64 = 1 << 20;
/// Granularity of the memory budget.
const PIECE_LEN: u64 = 4 << 10;
/// RGB pixels, plus the same amount for the encoded image.
const BYTES_PER_PIXEL: u64 = 6;
/// Additional memory for a rotation, which also holds the unrotated image.
const TURNED_BYTES_PER_PIXEL: u64 = 3;
/// How long a request may wait for the memory budget.
const ROOM_WITHIN: Duration = Duration::from_secs(20);

/// A region of a slide: `x` and `y` in level-0 pixels, `width` and `height` in pixels of `level`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Region {
    pub(crate) x: i64,
    pub(crate) y: i64,
    pub(crate) level: usize,
    pub(crate) width: u32,
    pub(crate) height: u32,
    /// `None` means raw 8-bit RGB.
    pub(crate) format: Option<Format>,
}

impl Region {
    fn pixels(&self) -> u64 {
        u64::from(self.width) * u64::from(self.height)
    }
}

/// Returns the memory needed to render a large or raw image, or `None` if the image should be cached.
pub(super) fn alone(picture: &Picture) -> Option<u64> {
    let (pixels, pixel_bytes, kept) = match picture {
        Picture::Region(region) => (region.pixels(), BYTES_PER_PIXEL, region.format.is_some()),
        Picture::Iiif(plan) => {
            let (width, height) = plan.size();
            (u64::from(width) * u64::from(height), BYTES_PER_PIXEL + TURNED_BYTES_PER_PIXEL, true)
        }
        Picture::Tile { .. } | Picture::DeepZoom { .. } | Picture::Associated { .. } => return None,
    };
    (!kept || pixels > KEPT_PIXELS_MAX).then_some(pixels * pixel_bytes)
}

/// Creates a budget of `bytes_max` bytes, raised if necessary to fit the largest region.
pub(super) fn room(bytes_max: u64) -> Arc<Semaphore> {
    let pieces = bytes_max.max(REGION_PIXELS_MAX * BYTES_PER_PIXEL).div_ceil(PIECE_LEN);
    Arc::new(Semaphore::new(usize::try_from(pieces).unwrap_or(usize::MAX).min(Semaphore::MAX_PERMITS)))
}

/// Renders an image that needs `bytes` of the budget.
pub(super) async fn cut(
    opened: &Arc<Opened>,
    picture: Picture,
    bytes: u64,
    to_srgb: Option<ToSrgb>,
    room: &Arc<Semaphore>,
    pool: &Pool,
) -> Result<Bytes, Problem> {
    let pieces = pieces(bytes);
    let wait = tokio::time::timeout(ROOM_WITHIN, Arc::clone(room).acquire_many_owned(pieces));
    let Ok(Ok(mut kept)) = wait.await else {
        return Err(Problem::new(Code::TooManyRequests, "the memory for rendering regions is in use by other requests"));
    };
    let opened = Arc::clone(opened);
    let work = move || {
        let bytes = picture.draw(&opened, to_srgb.as_ref()).map_err(|error| opened.problem(&error))?;
        // Keep only the budget for the encoded bytes.
        let surplus = kept.num_permits().saturating_sub(self::pieces(bytes.len() as u64) as usize);
        drop(kept.split(surplus));
        Ok(Bytes::from_owner(Kept { bytes, _room: kept }))
    };
    pool.run(work).await?
}

fn pieces(bytes: u64) -> u32 {
    u32::try_from(bytes.div_ceil(PIECE_LEN)).unwrap_or(u32::MAX)
}

/// Image bytes that hold their memory budget until dropped.
struct Kept {
    bytes: Vec<u8>,
    _room: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Kept {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

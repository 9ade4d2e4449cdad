//! Renders large and raw images. They are rarely requested twice, so they are not cached. A memory budget covers them
//! until they are sent.

use super::{ImageSpec, OpenedSlide, region::RegionFormat, worker_pool::BlockingPool};
use bytes::Bytes;
use microtome_proto::{Code, Problem, limits::REGION_PIXELS_MAX};
use microtome_slide::icc::ToSrgb;
use std::{sync::Arc, time::Duration};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Maximum number of pixels in a cached image.
const CACHED_PIXELS_MAX: u64 = 1 << 20;
/// Granularity of the memory budget.
const BYTES_PER_PERMIT: u64 = 4 << 10;
/// RGB pixels, plus the same amount for the encoded image.
const BYTES_PER_PIXEL: u64 = 6;
/// A 16-bit sample, its bytes for the encoder, and the encoded image.
const BYTES_PER_SAMPLE: u64 = 6;
/// Additional memory for a rotation, which also holds the unrotated image.
const ROTATION_BYTES_PER_PIXEL: u64 = 3;
/// How long a request may wait for the memory budget.
const BUDGET_TIMEOUT: Duration = Duration::from_secs(20);

/// Returns the memory needed to render a large or raw image, or `None` if the image should be cached.
pub(super) fn uncached_memory(opened: &OpenedSlide, image: &ImageSpec) -> Option<u64> {
    let (pixels, pixel_bytes, is_cacheable) = match image {
        ImageSpec::Region(region) => {
            let pixels = region.pixel_count();
            if region.format.has_samples() {
                // The reader refuses more samples than this before it allocates them.
                let samples = (pixels * region.sample_count(&opened.slide) as u64).min(REGION_PIXELS_MAX);
                return Some(samples * BYTES_PER_SAMPLE);
            }
            (pixels, BYTES_PER_PIXEL, matches!(region.format, RegionFormat::Image(_)))
        }
        ImageSpec::Iiif(plan) => {
            let (width, height) = plan.size();
            (u64::from(width) * u64::from(height), BYTES_PER_PIXEL + ROTATION_BYTES_PER_PIXEL, true)
        }
        ImageSpec::Tile { .. }
        | ImageSpec::RgbTile { .. }
        | ImageSpec::DeepZoom { .. }
        | ImageSpec::Square(_)
        | ImageSpec::Associated { .. } => {
            return None;
        }
    };
    (!is_cacheable || pixels > CACHED_PIXELS_MAX).then_some(pixels * pixel_bytes)
}

/// Creates a budget of `bytes_max` bytes, raised if necessary to fit the largest region.
pub(super) fn budget(bytes_max: u64) -> Arc<Semaphore> {
    let permits = bytes_max.max(REGION_PIXELS_MAX * BYTES_PER_PIXEL).div_ceil(BYTES_PER_PERMIT);
    Arc::new(Semaphore::new(usize::try_from(permits).unwrap_or(usize::MAX).min(Semaphore::MAX_PERMITS)))
}

/// Renders an image that needs `bytes` of the budget.
pub(super) async fn render(
    opened: &Arc<OpenedSlide>,
    image: ImageSpec,
    bytes: u64,
    to_srgb: Option<ToSrgb>,
    budget: &Arc<Semaphore>,
    pool: &BlockingPool,
) -> Result<Bytes, Problem> {
    let permits = permits(bytes);
    let wait = tokio::time::timeout(BUDGET_TIMEOUT, Arc::clone(budget).acquire_many_owned(permits));
    let Ok(Ok(mut permit)) = wait.await else {
        return Err(Problem::new(
            Code::TooManyRequests,
            "the memory for rendering regions is in use by other requests",
        ));
    };
    let opened = Arc::clone(opened);
    let latency = opened.disk();
    let work = move || {
        let bytes = image.render(&opened, to_srgb.as_ref()).map_err(|error| opened.problem(&error))?;
        // Keep only the budget for the encoded bytes.
        let surplus = permit.num_permits().saturating_sub(self::permits(bytes.len() as u64) as usize);
        drop(permit.split(surplus));
        Ok(Bytes::from_owner(BudgetedBytes { bytes, _permit: permit }))
    };
    pool.run(latency, work).await?
}

fn permits(bytes: u64) -> u32 {
    u32::try_from(bytes.div_ceil(BYTES_PER_PERMIT)).unwrap_or(u32::MAX)
}

/// Image bytes that hold their memory budget until dropped.
struct BudgetedBytes {
    bytes: Vec<u8>,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for BudgetedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

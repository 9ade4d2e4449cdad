//! The pixel engine: produces tiles and other images from the slides on this node.
//!
//! There are three paths, cheapest first:
//! - A *native* tile is the file's JPEG data with its tables prepended, and is never decoded. It is read on the calling
//!   thread from the tile cache or the page cache, or on the blocking pool after a miss. Deep Zoom and IIIF requests
//!   that match one stored tile also take this path.
//! - A *rendered* image is decoded, resampled and encoded on a limited pool, and then cached. This covers other
//!   compressions, scales between levels and conversion to sRGB.
//! - A large or raw image is rendered per request, within a memory budget.
//!
//! This module owns the slide cache and these limits. It must not depend on HTTP or on how replicas are transferred.

pub(crate) mod calibration;
mod colour_transform_cache;
mod error;
mod hashing;
mod image_cache;
mod native_tile_buffers;
mod native_tile_cache;
mod overlay_cache;
pub(crate) mod overview;
mod per_thread_slide_cache;
mod previews;
mod readability_check;
mod region;
mod replica_reader;
pub(crate) mod request_params;
mod scan_report;
pub(crate) mod selection;
mod shape_indexes;
mod slide_cache;
pub(crate) mod slide_info;
mod square;
mod uncached_rendering;
mod worker_pool;

pub(crate) use error::problem;
pub(crate) use hashing::hash_range;
pub(crate) use image_cache::{ImageEncoding, ImageSpec};
pub(crate) use overlay_cache::{hidden, require_tissue};
pub(crate) use region::{Corners, RegionFormat, RegionSpec, Resolution};
pub(crate) use replica_reader::{BlockingReader, TileReader};
pub(crate) use shape_indexes::Indexing;
pub(crate) use slide_cache::OpenedSlide;
pub(crate) use square::{SQUARE_SIDE, Square, SquareFormat};

use crate::{memory_limit, storage::blobs::Blob};
use bytes::Bytes;
use colour_transform_cache::TransformCache;
use image_cache::ImageCache;
use microtome_incoming_http::Metrics;
use microtome_proto::Problem;
use microtome_slide::{JpegColor, Selection, SlideError, icc::ToSrgb};
use overlay_cache::OverlayCache;
use prometheus_client::metrics::counter::Counter;
use shape_indexes::ShapeIndexes;
use slide_cache::SlideCache;
use std::{
    io,
    num::NonZero,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};
use uncached_rendering::RegionBudget;
use worker_pool::BlockingPool;

/// Quality of rendered JPEGs, on libjpeg's scale.
pub(crate) const JPEG_QUALITY: u8 = 85;
/// Render queue length per processor.
const WAITING_PER_PROCESSOR_MAX: usize = 256;
/// Maximum number of concurrent disk reads. Concurrency lets the disk reorder them.
const DISK_READS_MAX: usize = 64;
/// Queue length for disk reads.
const DISK_READS_WAITING_MAX: usize = 4096;

static NEXT_NUMBER: AtomicU64 = AtomicU64::new(0);

/// Resource limits of the pixel engine.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PixelLimits {
    /// Number of images rendered concurrently.
    pub(crate) workers: usize,
    /// Capacity of the slide cache.
    pub(crate) slides_max: u64,
    /// Capacity of the image cache.
    pub(crate) image_cache_bytes_max: u64,
    /// Memory budget for uncached images that are being rendered or sent.
    pub(crate) region_bytes_max: u64,
}

impl Default for PixelLimits {
    fn default() -> Self {
        Self {
            workers: std::thread::available_parallelism().map_or(2, NonZero::get),
            slides_max: 10_000,
            image_cache_bytes_max: memory_limit::budget(256 << 20),
            region_bytes_max: memory_limit::budget(1 << 30),
        }
    }
}

/// The pixel engine.
pub(crate) struct PixelEngine {
    /// Unique within the process.
    number: u64,
    slides: SlideCache,
    image_cache: ImageCache,
    colours: TransformCache,
    overlays: OverlayCache,
    pub(crate) shapes: Arc<ShapeIndexes>,
    processors: BlockingPool,
    /// One thread, so that the checks of new scans leave the other processors to viewers.
    scan_checker: BlockingPool,
    disk: BlockingPool,
    region_budget: RegionBudget,
    counts: PixelCounters,
}

/// Counters since startup.
#[derive(Debug, Clone, Default)]
pub(crate) struct PixelCounters {
    /// Native tiles served.
    native: Counter,
    /// Native tiles served by the fast path.
    fast_path: Counter,
    /// Images rendered for the cache. Excludes cache hits.
    rendered: Counter,
    /// Uncached images rendered.
    regions: Counter,
}

impl PixelEngine {
    pub(crate) fn new(limits: &PixelLimits) -> Self {
        let workers = limits.workers.max(1);
        let counts = PixelCounters::default();
        Self {
            number: NEXT_NUMBER.fetch_add(1, Ordering::Relaxed),
            slides: SlideCache::new(limits.slides_max),
            image_cache: ImageCache::new(limits.image_cache_bytes_max, counts.rendered.clone()),
            colours: TransformCache::default(),
            overlays: OverlayCache::default(),
            shapes: Arc::default(),
            scan_checker: BlockingPool::new("the quality check of scans", 1, WAITING_PER_PROCESSOR_MAX),
            processors: BlockingPool::new("a processor", workers, workers * WAITING_PER_PROCESSOR_MAX),
            disk: BlockingPool::new("the disk", DISK_READS_MAX, DISK_READS_WAITING_MAX),
            region_budget: RegionBudget::new(limits.region_bytes_max, memory_limit::limit() / 3 * 2),
            counts,
        }
    }

    pub(crate) fn register_metrics(&self, metrics: &Metrics) {
        let PixelCounters { native, fast_path, rendered, regions } = self.counts.clone();
        metrics.register(|registry| {
            registry.register("tiles_native", "Tiles served from the file without re-encoding", native);
            registry.register("tiles_fast_path", "Native tiles served by the fast path", fast_path);
            registry.register("images_rendered", "Tiles and other small images decoded and encoded", rendered);
            registry.register("images_rendered_uncached", "Large or raw images rendered without caching", regions);
            registry.register_collector(Box::new(self.slides.count()));
        });
    }

    /// Returns the numbers of requests that wait for a processor and for the disk.
    pub(crate) fn queue_lengths(&self) -> (usize, usize) {
        (self.processors.queue_length(), self.disk.queue_length())
    }

    /// Returns the slide in `blob`, opening it if necessary.
    ///
    /// # Errors
    /// `not_a_slide`, `unsupported_slide`, `damaged_slide`, `outside_slide`, `too_many_requests`.
    pub(crate) async fn slide(&self, blob: &Arc<Blob>, selection: &Selection) -> Result<Arc<OpenedSlide>, Problem> {
        self.slides.get(blob, selection, &self.disk).await
    }

    /// Returns a native tile, or `None` if the tile has to be rendered.
    ///
    /// # Errors
    /// `outside_slide`, `damaged_slide`, `too_many_requests`.
    pub(crate) async fn native(
        &self,
        opened: &Arc<OpenedSlide>,
        level: usize,
        column: u32,
        row: u32,
    ) -> Result<Option<Bytes>, Problem> {
        let mut tile = Vec::new();
        let read = match opened.blob().non_blocking() {
            Some(reader) => opened.slide.native_tile(&reader, level, column, row, &mut tile),
            None => Err(SlideError::Io(io::ErrorKind::WouldBlock.into())),
        };
        let read = match read {
            Err(SlideError::Io(error)) if error.kind() == io::ErrorKind::WouldBlock => {
                let opened = Arc::clone(opened);
                let latency = opened.disk();
                let blocking_read = move || {
                    let mut tile = Vec::new();
                    let read = opened.slide.native_tile(opened.source(), level, column, row, &mut tile);
                    read.map(|native| native.then_some(tile))
                };
                self.disk.run(latency, blocking_read).await?
            }
            read => read.map(|native| native.then_some(tile)),
        };
        let tile = read.map_err(|error| opened.problem(&error))?;
        Ok(tile.map(|tile| {
            self.counts.native.inc();
            Bytes::from(tile)
        }))
    }

    /// Returns a native tile and the file's hash without blocking. `blob` looks up the replica of material `id`, and
    /// `position` selects the tile. Returns `None` if the slide is not open, the read would block or any error occurs.
    pub(crate) fn try_native(
        &self,
        id: &str,
        blob: impl FnOnce() -> Option<Arc<Blob>>,
        position: impl Fn(&OpenedSlide) -> Option<(usize, u32, u32)>,
    ) -> Option<(Bytes, Arc<str>)> {
        let read = |opened: &OpenedSlide| {
            let (level, column, row) = position(opened)?;
            let reader = opened.blob().non_blocking()?;
            let tile = native_tile_cache::get(
                native_tile_cache::TileCacheKey { slide: opened.number, level, column, row },
                || {
                    let mut tile = native_tile_buffers::take();
                    let native = opened.slide.native_tile(&reader, level, column, row, &mut tile).ok()?;
                    native.then(|| native_tile_buffers::into_bytes(tile))
                },
            )?;
            Some((tile, opened.content_hash()))
        };
        let found = per_thread_slide_cache::with(self.number, id, read).or_else(|| {
            let opened = self.slides.get_if_open(&blob()?)?;
            let found = read(&opened)?;
            per_thread_slide_cache::insert(self.number, opened);
            Some(found)
        })?;
        self.counts.native.inc();
        self.counts.fast_path.inc();
        Some(found)
    }

    /// Returns a rendered image, optionally converted to sRGB. Small images are cached, and concurrent requests for one
    /// are coalesced. Large or raw images count against the memory budget until their bytes are dropped.
    ///
    /// # Errors
    /// `outside_slide`, `damaged_slide`, `too_large`, `bad_icc_profile`, `too_many_requests`.
    pub(crate) async fn image(
        &self,
        opened: &Arc<OpenedSlide>,
        image: ImageSpec,
        to_srgb: Option<ToSrgb>,
    ) -> Result<Bytes, Problem> {
        let Some(bytes) = uncached_rendering::uncached_memory(opened, &image) else {
            return self.image_cache.get(opened, image, to_srgb, &self.processors).await;
        };
        let rendered =
            uncached_rendering::render(opened, image, bytes, to_srgb, &self.region_budget, &self.processors).await?;
        self.counts.regions.inc();
        Ok(rendered)
    }

    /// Runs `read` on the pool for the disk.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        opened: &Arc<OpenedSlide>,
        read: impl FnOnce(&OpenedSlide) -> Result<T, SlideError> + Send + 'static,
    ) -> Result<T, Problem> {
        let opened = Arc::clone(opened);
        self.disk.run(opened.disk(), move || read(&opened).map_err(|error| opened.problem(&error))).await?
    }

    /// Runs `work` for `blob` on the pool for processors.
    pub(crate) async fn compute<T: Send + 'static>(
        &self,
        blob: &Blob,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Problem> {
        self.processors.run(Arc::clone(&blob.latency), work).await
    }

    /// Renders images that are needed only once, so that they do not displace others from the cache.
    pub(crate) async fn render_once(&self, opened: &Arc<OpenedSlide>, image: ImageSpec) -> Result<Bytes, Problem> {
        let opened = Arc::clone(opened);
        self.processors
            .run(opened.disk(), move || {
                image.render(&opened, None).map(Bytes::from).map_err(|error| opened.problem(&error))
            })
            .await?
    }

    /// Returns the colour space of a level's native tiles, and remembers it.
    pub(crate) async fn native_color(&self, opened: &Arc<OpenedSlide>, level: usize) -> Result<JpegColor, Problem> {
        if let Some(color) = opened.native_colors[level].get() {
            return Ok(*color);
        }
        let color = self.read(opened, move |opened| opened.slide.native_color(level)).await?;
        Ok(*opened.native_colors[level].get_or_init(|| color))
    }

    /// Returns where the file lacks tiles at its tissue, and remembers it.
    pub(crate) async fn holes(&self, opened: &Arc<OpenedSlide>) -> Result<Vec<[u64; 4]>, Problem> {
        let search = || self.read(opened, |opened| microtome_analysis::holes_at_tissue(&opened.slide, &opened.memo()));
        opened.holes.get_or_try_init(search).await.cloned()
    }

    /// Returns the slide's embedded ICC profile.
    ///
    /// # Errors
    /// `damaged_slide`, `too_many_requests`.
    pub(crate) async fn icc_profile(&self, opened: &Arc<OpenedSlide>) -> Result<Option<Vec<u8>>, Problem> {
        colour_transform_cache::profile(opened, &self.disk).await
    }

    /// Returns the slide's transform to sRGB, or `None` if it has no profile.
    ///
    /// # Errors
    /// `bad_icc_profile`, `damaged_slide`, `too_many_requests`.
    pub(crate) async fn to_srgb(&self, opened: &Arc<OpenedSlide>) -> Result<Option<ToSrgb>, Problem> {
        self.colours.get(opened, &self.disk).await
    }
}

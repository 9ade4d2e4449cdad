//! Cache of open slides. A slide is opened on first use, and concurrent requests are coalesced.

use super::{
    calibration::{memo_of, open_corrected},
    error,
    replica_reader::TileReader,
    worker_pool::BlockingPool,
};
use crate::storage::{
    blobs::{Blob, Urgency},
    disk::latency::DiskLatency,
};
use futures_util::FutureExt as _;
use microtome_analysis::CalibrationMemo;
use microtome_proto::{MaterialId, Problem};
use microtome_slide::{JpegColor, ReadAt, Selection, Slide, SlideError, deep_zoom::DeepZoom};
use moka::{Expiry, future::Cache};
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric as _},
    metrics::gauge::ConstGauge,
};
use std::{
    borrow::Cow,
    fmt, io,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

/// How long a failure to parse a file is cached.
const FAILURE_TTL: Duration = Duration::from_secs(60);

/// Slides that are no TIFF keep their tile index in memory. This many bytes of it count as another open slide.
const INDEX_LEN_PER_SLIDE: usize = 64 << 10;

static NEXT_NUMBER: AtomicU64 = AtomicU64::new(1);

/// An opened slide.
pub(crate) struct OpenedSlide {
    /// Unique within the process, and never 0.
    pub(super) number: u64,
    pub(crate) slide: Slide,
    pub(super) holes: tokio::sync::OnceCell<Vec<[u64; 4]>>,
    /// By level.
    pub(crate) native_colors: Box<[OnceLock<JpegColor>]>,
    /// Deep Zoom pyramid with the file's tile size.
    pub(crate) zoom: DeepZoom,
    selection: Selection,
    source: Arc<TileReader>,
    content_hash: Arc<str>,
    cache_key: Arc<str>,
}

impl OpenedSlide {
    fn open(blob: &Arc<Blob>, selection: &Selection) -> Result<Self, SlideError> {
        let source = Arc::new(TileReader(Arc::clone(blob), Urgency::Viewer));
        let slide = open_corrected(Arc::clone(&source) as Arc<dyn ReadAt>, selection, blob.corrected_pixel_size())?;
        let zoom = DeepZoom::new(&slide, None, 0);
        let number = NEXT_NUMBER.fetch_add(1, Ordering::Relaxed);
        let hash = blob.manifest().blake3.as_str();
        let (content_hash, cache_key) = (hash.into(), format!("{hash}{selection}{:?}", slide.given_mpp()).into());
        Ok(Self {
            holes: tokio::sync::OnceCell::new(),
            native_colors: vec![OnceLock::new(); slide.levels().len()].into(),
            number,
            slide,
            zoom,
            selection: selection.clone(),
            source,
            content_hash,
            cache_key,
        })
    }

    pub(crate) fn blob(&self) -> &Arc<Blob> {
        &self.source.0
    }

    pub(super) fn memo(&self) -> Arc<CalibrationMemo> {
        memo_of(self.blob(), &self.selection, &self.slide)
    }

    pub(super) fn disk(&self) -> Arc<DiskLatency> {
        Arc::clone(&self.blob().latency)
    }

    /// A blocking reader for the file.
    pub(crate) fn source(&self) -> &dyn ReadAt {
        &*self.source
    }

    pub(crate) fn material(&self) -> &MaterialId {
        &self.blob().manifest().replica.material
    }

    /// Identifies the pixels: the file's hash, the selection, and the size by which regions are scaled.
    pub(crate) fn cache_key(&self) -> Arc<str> {
        Arc::clone(&self.cache_key)
    }

    /// The file's hash.
    pub(crate) fn content_hash(&self) -> Arc<str> {
        Arc::clone(&self.content_hash)
    }

    /// Returns the Deep Zoom pyramid for a grid. `tile_size` defaults to the file's.
    pub(crate) fn deep_zoom(&self, tile_size: Option<u32>, overlap: u32) -> Cow<'_, DeepZoom> {
        match (tile_size, overlap) {
            (None, 0) => Cow::Borrowed(&self.zoom),
            _ => Cow::Owned(DeepZoom::new(&self.slide, tile_size, overlap)),
        }
    }

    /// Converts `error` to an API error.
    pub(crate) fn problem(&self, error: &SlideError) -> Problem {
        error::problem(self.material(), error)
    }
}

type SlideKey = (MaterialId, Selection);

/// The cached result of opening a replica as a slide.
#[derive(Clone)]
enum SlideCacheEntry {
    Slide(Arc<OpenedSlide>),
    NoSlide(Arc<Blob>, Arc<Problem>),
}

impl SlideCacheEntry {
    /// Disk errors are returned as `Err`, so that they are not cached.
    fn load(blob: Arc<Blob>, selection: &Selection) -> Result<Self, Problem> {
        match OpenedSlide::open(&blob, selection) {
            Ok(opened) => Ok(Self::Slide(Arc::new(opened))),
            Err(error) => {
                let problem = error::problem(&blob.manifest().replica.material, &error);
                match error {
                    SlideError::Io(error) if error.kind() != io::ErrorKind::UnexpectedEof => Err(problem),
                    _ => Ok(Self::NoSlide(blob, Arc::new(problem))),
                }
            }
        }
    }

    fn blob(&self) -> &Arc<Blob> {
        match self {
            Self::Slide(opened) => opened.blob(),
            Self::NoSlide(blob, _) => blob,
        }
    }

    fn is_current(&self, blob: &Arc<Blob>) -> bool {
        let has_other_size =
            matches!(self, Self::Slide(opened) if opened.slide.given_mpp() != blob.corrected_pixel_size());
        Arc::ptr_eq(self.blob(), blob) && !has_other_size
    }

    fn opened(self) -> Result<Arc<OpenedSlide>, Problem> {
        match self {
            Self::Slide(opened) => Ok(opened),
            Self::NoSlide(_, problem) => Err(Problem::clone(&problem)),
        }
    }
}

/// Expires cached failures. Slides are only evicted when the cache is full.
struct FailureExpiry;

impl Expiry<SlideKey, SlideCacheEntry> for FailureExpiry {
    fn expire_after_create(&self, _: &SlideKey, entry: &SlideCacheEntry, _: Instant) -> Option<Duration> {
        matches!(entry, SlideCacheEntry::NoSlide(..)).then_some(FAILURE_TTL)
    }
}

pub(crate) struct SlideCache(Cache<SlideKey, SlideCacheEntry>);

impl SlideCache {
    pub(crate) fn new(slides_max: u64) -> Self {
        let weigh = |_: &SlideKey, entry: &SlideCacheEntry| match entry {
            SlideCacheEntry::Slide(opened) => 1 + (opened.slide.index_len() / INDEX_LEN_PER_SLIDE) as u32,
            SlideCacheEntry::NoSlide(..) => 1,
        };
        Self(Cache::builder().max_capacity(slides_max).weigher(weigh).expire_after(FailureExpiry).build())
    }

    /// Returns the metrics collector for the number of open slides.
    pub(crate) fn count(&self) -> OpenCount {
        OpenCount(self.0.clone())
    }

    /// Returns the slide in `blob` if it is already open with the default selection.
    pub(crate) fn get_if_open(&self, blob: &Arc<Blob>) -> Option<Arc<OpenedSlide>> {
        let entry = self.0.get(&(blob.manifest().replica.material.clone(), Selection::default())).now_or_never()??;
        Arc::ptr_eq(entry.blob(), blob).then(|| entry.opened().ok()).flatten()
    }

    /// Returns the slide in `blob`, opening it if necessary.
    pub(crate) async fn get(
        &self,
        blob: &Arc<Blob>,
        selection: &Selection,
        disk: &BlockingPool,
    ) -> Result<Arc<OpenedSlide>, Problem> {
        let key = &(blob.manifest().replica.material.clone(), selection.clone());
        if let Some(entry) = self.0.get(key).await {
            if entry.is_current(blob) {
                return entry.opened();
            }
            // The replica has been deleted and recreated since, or its pixel size corrected.
            self.0.invalidate(key).await;
        }
        let open = async {
            let (blob, selection) = (Arc::clone(blob), selection.clone());
            disk.run(Arc::clone(&blob.latency), move || SlideCacheEntry::load(blob, &selection)).await?
        };
        let entry = self.0.try_get_with_by_ref(key, open).await;
        entry.map_err(|problem| Problem::clone(&problem))?.opened()
    }
}

/// Counts the open slides on each metrics scrape.
pub(crate) struct OpenCount(Cache<SlideKey, SlideCacheEntry>);

impl fmt::Debug for OpenCount {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("OpenCount")
    }
}

impl Collector for OpenCount {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let open = self.0.iter().filter(|(_, entry)| matches!(entry, SlideCacheEntry::Slide(_))).count();
        let gauge = ConstGauge::new(open as i64);
        gauge.encode(encoder.encode_descriptor("slides_open", "Slides that are open", None, gauge.metric_type())?)
    }
}

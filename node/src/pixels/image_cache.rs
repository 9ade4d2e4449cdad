//! Rendering and caching of small images.
//!
//! The key contains the file's hash, so adding or deleting a replica needs no invalidation.

use super::{JPEG_QUALITY, OpenedSlide, Square, region::RegionSpec, worker_pool::BlockingPool};
use bytes::Bytes;
use microtome_proto::Problem;
use microtome_slide::{Rgb, SlideError, encode, icc::ToSrgb, iiif::Plan};
use moka::future::Cache;
use prometheus_client::metrics::counter::Counter;
use std::sync::Arc;

/// Memory per entry in addition to the image: key, list node and hash table.
const ENTRY_OVERHEAD: u32 = 256;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum ImageEncoding {
    Jpeg,
    Png,
}

impl ImageEncoding {
    /// Parses a file extension.
    pub(crate) fn from_extension(suffix: &str) -> Option<Self> {
        match suffix {
            "jpg" | "jpeg" => Some(Self::Jpeg),
            "png" => Some(Self::Png),
            _ => None,
        }
    }

    pub(crate) const fn suffix(self) -> &'static str {
        match self {
            Self::Jpeg => "jpg",
            Self::Png => "png",
        }
    }

    pub(crate) const fn media_type(self) -> &'static str {
        match self {
            Self::Jpeg => "image/jpeg",
            Self::Png => "image/png",
        }
    }

    pub(crate) fn encode(self, image: Rgb) -> Result<Vec<u8>, SlideError> {
        let encoded = match self {
            Self::Jpeg => encode::jpeg(&image, JPEG_QUALITY),
            Self::Png => encode::png(&image),
        };
        image.done();
        encoded
    }
}

/// Specifies an image of a slide.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum ImageSpec {
    /// A tile of the file's own grid, as JPEG.
    Tile { level: usize, column: u32, row: u32 },
    /// The same as a JPEG in RGB, to go with native tiles that are.
    RgbTile { level: usize, column: u32, row: u32 },
    /// A tile of a Deep Zoom pyramid.
    DeepZoom { tile_size: Option<u32>, overlap: u32, level: usize, column: u32, row: u32, format: ImageEncoding },
    /// An IIIF image.
    Iiif(Plan),
    /// A region.
    Region(RegionSpec),
    /// A square of a fixed grid.
    Square(Square),
    /// An associated image.
    Associated { name: String, format: ImageEncoding },
}

impl ImageSpec {
    pub(super) fn render(&self, opened: &OpenedSlide, to_srgb: Option<&ToSrgb>) -> Result<Vec<u8>, SlideError> {
        if to_srgb.is_none()
            && let Some(jpeg) = self.transcode(opened)?
        {
            return Ok(jpeg);
        }
        let slide = &opened.slide;
        let coloured = |mut image: Rgb| match to_srgb {
            Some(to_srgb) => to_srgb.apply(&mut image).map(|()| image),
            None => Ok(image),
        };
        match self {
            Self::Tile { level, column, row } => {
                ImageEncoding::Jpeg.encode(coloured(slide.tile(*level, *column, *row)?)?)
            }
            Self::RgbTile { level, column, row } => {
                encode::jpeg_in_rgb(&slide.tile(*level, *column, *row)?, JPEG_QUALITY)
            }
            Self::DeepZoom { tile_size, overlap, level, column, row, format } => {
                let pyramid = opened.deep_zoom(*tile_size, *overlap);
                format.encode(coloured(pyramid.tile(slide, *level, *column, *row)?)?)
            }
            Self::Iiif(plan) => plan.encode(coloured(plan.draw(slide)?)?, JPEG_QUALITY),
            Self::Region(region) => region.render(slide, to_srgb),
            Self::Square(square) => square.render(slide),
            Self::Associated { name, format } => format.encode(coloured(slide.associated_image(name)?)?),
        }
    }

    /// Returns `None` if the image has to be rendered in RGB.
    fn transcode(&self, opened: &OpenedSlide) -> Result<Option<Vec<u8>>, SlideError> {
        match *self {
            Self::DeepZoom { tile_size, overlap, level, column, row, format: ImageEncoding::Jpeg } => {
                opened.deep_zoom(tile_size, overlap).transcode(&opened.slide, level, column, row, JPEG_QUALITY)
            }
            Self::Iiif(ref plan) => plan.transcode(&opened.slide, JPEG_QUALITY),
            _ => Ok(None),
        }
    }
}

/// The slide's key, the image, and whether it is converted to sRGB.
type ImageCacheKey = (Arc<str>, ImageSpec, bool);

pub(crate) struct ImageCache {
    images: Cache<ImageCacheKey, Bytes>,
    rendered: Counter,
}

impl ImageCache {
    pub(crate) fn new(bytes_max: u64, rendered: Counter) -> Self {
        let weigh = |_: &ImageCacheKey, bytes: &Bytes| {
            u32::try_from(bytes.len()).unwrap_or(u32::MAX).saturating_add(ENTRY_OVERHEAD)
        };
        Self { images: Cache::builder().max_capacity(bytes_max).weigher(weigh).build(), rendered }
    }

    /// Returns the cached image, or renders it on `pool`. Concurrent requests are coalesced.
    pub(crate) async fn get(
        &self,
        opened: &Arc<OpenedSlide>,
        image: ImageSpec,
        to_srgb: Option<ToSrgb>,
        pool: &BlockingPool,
    ) -> Result<Bytes, Problem> {
        let key = (opened.cache_key(), image, to_srgb.is_some());
        let render = async {
            let (opened, image, rendered) = (Arc::clone(opened), key.1.clone(), self.rendered.clone());
            let latency = opened.disk();
            let render = move || match image.render(&opened, to_srgb.as_ref()) {
                // Boxing drops spare capacity, which the cache would not account for.
                Ok(bytes) => {
                    rendered.inc();
                    Ok(Bytes::from(bytes.into_boxed_slice()))
                }
                Err(error) => Err(opened.problem(&error)),
            };
            pool.run(latency, render).await?
        };
        let bytes = self.images.try_get_with_by_ref(&key, render).await;
        bytes.map_err(|problem| Problem::clone(&problem))
    }
}

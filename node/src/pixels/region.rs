//! Cuts and encodes a region, for viewers and for the programs of runs.

use super::ImageEncoding;
use microtome_slide::{Slide, SlideError, encode, icc::ToSrgb};

/// A region of a slide: `x` and `y` in level-0 pixels, `width` and `height` in pixels of `level`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct RegionSpec {
    pub(crate) x: i64,
    pub(crate) y: i64,
    pub(crate) level: usize,
    pub(crate) width: u32,
    pub(crate) height: u32,
    pub(crate) format: RegionFormat,
}

/// The first two have the displayed colours in 8 bits. The others have the stored samples in 16 bits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum RegionFormat {
    Image(ImageEncoding),
    Raw,
    SamplesRaw,
    SamplesPng,
    SamplesTiff,
}

impl RegionFormat {
    pub(crate) const fn has_samples(self) -> bool {
        !matches!(self, Self::Image(_) | Self::Raw)
    }

    /// Names the format in an ETag.
    pub(crate) const fn tag(self) -> &'static str {
        match self {
            Self::Image(encoding) => encoding.suffix(),
            Self::Raw => "raw",
            Self::SamplesRaw => "raw16",
            Self::SamplesPng => "png16",
            Self::SamplesTiff => "tiff16",
        }
    }

    pub(crate) const fn media_type(self) -> &'static str {
        match self {
            Self::Image(encoding) => encoding.media_type(),
            Self::Raw | Self::SamplesRaw => "application/octet-stream",
            Self::SamplesPng => "image/png",
            Self::SamplesTiff => "image/tiff",
        }
    }
}

impl RegionSpec {
    /// Returns the number of samples per pixel.
    pub(crate) fn sample_count(&self, slide: &Slide) -> usize {
        // A missing level is reported by `render`.
        if self.format.has_samples() { slide.sample_count(self.level).unwrap_or(0) } else { 3 }
    }

    pub(crate) fn render(&self, slide: &Slide, to_srgb: Option<&ToSrgb>) -> Result<Vec<u8>, SlideError> {
        let Self { x, y, level, width, height, format } = *self;
        let samples = || slide.samples(x, y, level, width, height);
        let pixels = || {
            let mut pixels = slide.region(x, y, level, width, height)?;
            to_srgb.map_or(Ok(()), |to_srgb| to_srgb.apply(&mut pixels)).map(|()| pixels)
        };
        match format {
            RegionFormat::Image(encoding) => encoding.encode(pixels()?),
            // The buffer may have been reused from a larger image.
            RegionFormat::Raw => Ok(pixels()?.data.into_boxed_slice().into_vec()),
            RegionFormat::SamplesRaw => Ok(samples()?.to_le_bytes()),
            RegionFormat::SamplesPng => encode::png_samples(&samples()?),
            RegionFormat::SamplesTiff => encode::tiff_samples(&samples()?),
        }
    }
}

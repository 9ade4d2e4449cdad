//! Parameters of region requests, from viewers and from the programs of runs.

use super::{ImageEncoding, RegionSpec, region::RegionFormat};
use microtome_proto::{Code, Problem, limits::REGION_PIXELS_MAX};
use serde::Deserialize;

/// The requested colour conversion: `icc=srgb`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Icc {
    Srgb,
}

impl Icc {
    /// ETag suffix for the colour conversion.
    pub(crate) const fn tag(icc: Option<Self>) -> &'static str {
        match icc {
            Some(Self::Srgb) => "-srgb",
            None => "",
        }
    }
}

/// The longest side that a JPEG can have.
const JPEG_SIDE_MAX: u32 = 65_535;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum RegionEncoding {
    #[default]
    #[serde(alias = "jpeg")]
    Jpg,
    Png,
    Raw,
    #[serde(alias = "tif")]
    Tiff,
}

/// Query parameters of a region request.
#[derive(Debug, Clone, Copy, Deserialize)]
pub(crate) struct RegionParams {
    #[serde(default)]
    level: usize,
    #[serde(default)]
    x: i64,
    #[serde(default)]
    y: i64,
    w: u32,
    h: u32,
    #[serde(default)]
    format: RegionEncoding,
    bits: Option<u8>,
    pub(crate) icc: Option<Icc>,
}

impl RegionParams {
    /// Returns the region if it is non-empty and within the limits.
    pub(crate) fn validated(self) -> Result<RegionSpec, Problem> {
        let Self { level, x, y, w: width, h: height, format, bits, icc } = self;
        let format = match (format, bits, icc) {
            (RegionEncoding::Jpg, None | Some(8), _) => RegionFormat::Image(ImageEncoding::Jpeg),
            (RegionEncoding::Png, None | Some(8), _) => RegionFormat::Image(ImageEncoding::Png),
            (RegionEncoding::Raw, None | Some(8), _) => RegionFormat::Raw,
            (RegionEncoding::Png, Some(16), None) => RegionFormat::SamplesPng,
            (RegionEncoding::Raw, Some(16), None) => RegionFormat::SamplesRaw,
            (RegionEncoding::Tiff, None | Some(16), None) => RegionFormat::SamplesTiff,
            _ => {
                let detail = "bits must be 8 with format jpg, png or raw, or 16 with png, raw or tiff and without icc";
                return Err(Problem::new(Code::BadRequest, detail));
            }
        };
        if width == 0 || height == 0 {
            return Err(Problem::new(Code::BadRequest, format!("a region of {width} × {height} pixels is empty")));
        }
        let too_large = |limit: String| {
            Problem::new(
                Code::TooLarge,
                format!("a region of {width} × {height} pixels is too large: the limit is {limit}"),
            )
        };
        if u64::from(width) * u64::from(height) > REGION_PIXELS_MAX {
            return Err(too_large(format!("{REGION_PIXELS_MAX} pixels in total")));
        }
        if format == RegionFormat::Image(ImageEncoding::Jpeg) && width.max(height) > JPEG_SIDE_MAX {
            return Err(too_large(format!("{JPEG_SIDE_MAX} pixels per side for JPEG; request png or raw instead")));
        }
        Ok(RegionSpec { x, y, level, width, height, format })
    }
}

//! Parameters of region requests, from viewers and from the programs of runs.

use super::{Corners, ImageEncoding, RegionFormat, RegionSpec, Resolution};
use microtome_proto::{
    Code, Problem,
    limits::{REGION_PIXELS_MAX, REGIONS_MAX},
};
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
    Npy,
    #[serde(alias = "tif")]
    Tiff,
}

/// Query parameters of a region request. Unknown ones are refused: ignoring one could give pixels of the wrong scale.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RegionParams {
    level: Option<usize>,
    mpp: Option<f64>,
    x: Option<i64>,
    y: Option<i64>,
    at: Option<String>,
    w: u32,
    h: u32,
    #[serde(default)]
    format: RegionEncoding,
    bits: Option<u8>,
    pub(crate) icc: Option<Icc>,
    // Other extractors read the rest.
    #[serde(rename = "image")]
    _image: Option<String>,
    #[serde(rename = "z")]
    _z: Option<String>,
    #[serde(rename = "t")]
    _t: Option<String>,
    #[serde(rename = "channels")]
    _channels: Option<String>,
    #[serde(rename = "token")]
    _token: Option<String>,
    #[serde(rename = "material")]
    _material: Option<String>,
}

impl RegionParams {
    /// Returns the regions if they are non-empty and within the limits.
    pub(crate) fn validated(&self) -> Result<RegionSpec, Problem> {
        let (width, height, format) = (self.w, self.h, self.format()?);
        if width == 0 || height == 0 {
            return Err(bad_request(format!("a region of {width} × {height} pixels is empty")));
        }
        let region =
            RegionSpec { corners: self.corners()?, resolution: self.resolution(format)?, width, height, format };
        let too_large = |limit: String| {
            let what = match &region.corners {
                Corners::One(_) => format!("a region of {width} × {height} pixels is"),
                Corners::List(corners) => format!("{} regions of {width} × {height} pixels are", corners.len()),
            };
            Problem::new(Code::TooLarge, format!("{what} too large: the limit is {limit}"))
        };
        if region.pixel_count() > REGION_PIXELS_MAX {
            return Err(too_large(format!("{REGION_PIXELS_MAX} pixels in total")));
        }
        if format == RegionFormat::Image(ImageEncoding::Jpeg) && width.max(height) > JPEG_SIDE_MAX {
            return Err(too_large(format!("{JPEG_SIDE_MAX} pixels per side for JPEG; request png or raw instead")));
        }
        Ok(region)
    }

    fn format(&self) -> Result<RegionFormat, Problem> {
        match (self.format, self.bits, self.icc) {
            (RegionEncoding::Jpg, None | Some(8), _) => Ok(RegionFormat::Image(ImageEncoding::Jpeg)),
            (RegionEncoding::Png, None | Some(8), _) => Ok(RegionFormat::Image(ImageEncoding::Png)),
            (RegionEncoding::Raw, None | Some(8), _) => Ok(RegionFormat::Raw),
            (RegionEncoding::Npy, None | Some(8), _) => Ok(RegionFormat::Npy),
            (RegionEncoding::Png, Some(16), None) => Ok(RegionFormat::SamplesPng),
            (RegionEncoding::Raw, Some(16), None) => Ok(RegionFormat::SamplesRaw),
            (RegionEncoding::Npy, Some(16), None) => Ok(RegionFormat::SamplesNpy),
            (RegionEncoding::Tiff, None | Some(16), None) => Ok(RegionFormat::SamplesTiff),
            _ => Err(bad_request(
                "bits must be 8 with format jpg, png, raw or npy, or 16 with png, raw, npy or tiff and without icc",
            )),
        }
    }

    fn resolution(&self, format: RegionFormat) -> Result<Resolution, Problem> {
        match (self.level, self.mpp) {
            (level, None) => Ok(Resolution::Level(level.unwrap_or(0))),
            (Some(_), Some(_)) => Err(bad_request("give either 'level' or 'mpp', not both")),
            _ if format.has_samples() => Err(bad_request("stored values are not scaled: use 'level' instead of 'mpp'")),
            (None, Some(mpp)) if mpp.is_finite() && mpp > 0.0 => Ok(Resolution::Mpp(mpp.to_bits())),
            (None, Some(mpp)) => Err(bad_request(format!("'mpp' is {mpp}: it must be a positive number of microns"))),
        }
    }

    fn corners(&self) -> Result<Corners, Problem> {
        let Some(at) = &self.at else { return Ok(Corners::One((self.x.unwrap_or(0), self.y.unwrap_or(0)))) };
        if self.x.or(self.y).is_some() || !matches!(self.format, RegionEncoding::Raw | RegionEncoding::Npy) {
            return Err(bad_request("'at' replaces 'x' and 'y', and needs the format raw or npy"));
        }
        let corner = |text: &str| {
            let (x, y) = text.split_once(',')?;
            Some((x.trim().parse().ok()?, y.trim().parse().ok()?))
        };
        match at.split(';').map(corner).collect::<Option<Vec<_>>>() {
            Some(corners) if corners.len() <= REGIONS_MAX => Ok(Corners::List(corners)),
            _ => Err(bad_request(format!("'at' must list 1 to {REGIONS_MAX} corners in whole pixels, as X,Y;X,Y"))),
        }
    }
}

pub(super) fn bad_request(detail: impl Into<String>) -> Problem {
    Problem::new(Code::BadRequest, detail)
}

//! Reads the colour model of a TIFF image from its tags.

use crate::{
    SlideError,
    codec::{ColorModel, YCbCr},
    error::Result,
    tiff::{Directory, Tiff, tags},
};

const JPEG: u64 = 7;
const APERIO_YCBCR: u64 = 33003;
const APERIO_RGB: u64 = 33005;

/// What the samples of a pixel mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StoredColor {
    Grey,
    GreyInverted,
    Rgb,
    Palette,
    Cmyk,
    /// Subsampled as the tags say.
    YCbCr,
    /// The decoder has upsampled all components.
    UpsampledYCbCr,
}

impl StoredColor {
    /// Decides from the compression and the photometric tag, which writers do not use alike. The first matching rule
    /// applies. A JPEG's own markers can still overrule RGB (see `jpeg::assemble`).
    pub(super) fn of(compression: u64, photometric: u64, is_planar: bool, tiff: &Tiff<'_>) -> Result<Self> {
        let is_aperio = tiff.is_aperio()?;
        Ok(match (compression, photometric) {
            // Aperio states the colours by the compression number, and tags both as RGB.
            (APERIO_YCBCR, _) if is_aperio => Self::UpsampledYCbCr,
            (APERIO_RGB, _) if is_aperio => Self::Rgb,
            (APERIO_RGB, 6) => Self::Rgb,
            (33004, 2) if tiff.has_jpeg_2000_of_libvips() => Self::UpsampledYCbCr,
            // Other writers use 33003 for any JPEG 2000.
            (33003 | 33004 | 34712, 6) => Self::UpsampledYCbCr,
            // Bio-Formats tags all colour JPEGs as YCbCr, also if it compresses red, green and blue separately.
            (JPEG, 6) if is_planar => Self::Rgb,
            (_, 0) => Self::GreyInverted,
            (_, 1) => Self::Grey,
            (_, 2) => Self::Rgb,
            (_, 3) => Self::Palette,
            (_, 5) => Self::Cmyk,
            (_, 6) => Self::YCbCr,
            (_, other) => return Err(unsupported(&photometric_name(other))),
        })
    }
}

/// Reads the tags that the conversion to RGB needs.
pub(super) fn color_model(tiff: &Tiff<'_>, directory: &Directory, color: StoredColor, bits: u64) -> Result<ColorModel> {
    Ok(match color {
        StoredColor::Grey => ColorModel::Grey,
        StoredColor::GreyInverted => ColorModel::GreyInverted,
        StoredColor::Rgb => ColorModel::Rgb,
        StoredColor::Palette => ColorModel::Palette(palette(tiff, directory, bits)?),
        StoredColor::Cmyk => match tiff.uint(directory, tags::INK_SET)? {
            None | Some(1) => ColorModel::Cmyk,
            Some(other) => return Err(unsupported(&format!("inks other than CMYK (InkSet {other})"))),
        },
        StoredColor::YCbCr => ColorModel::YCbCr(Box::new(ycbcr(tiff, directory)?)),
        StoredColor::UpsampledYCbCr => ColorModel::YCbCr(Box::new(YCbCr::full())),
    })
}

/// Returns the brightest colour of the image's palette, if it has one. Palettes of channels run from black to it.
pub(crate) fn palette_color(tiff: &Tiff<'_>, directory: &Directory) -> Result<Option<[u8; 3]>> {
    if tiff.uint(directory, tags::PHOTOMETRIC)? != Some(3) {
        return Ok(None);
    }
    let colors = palette(tiff, directory, tiff.uint(directory, tags::BITS_PER_SAMPLE)?.unwrap_or(1))?;
    Ok(colors.iter().copied().max_by_key(|color| color.map(u32::from).iter().sum::<u32>()))
}

/// Reads the palette (tag 320): all reds, all greens, then all blues, as 16-bit values. Some writers use only 8 bits.
/// Like libtiff, assumes this if no value exceeds 255.
fn palette(tiff: &Tiff<'_>, directory: &Directory, bits: u64) -> Result<Box<[[u8; 3]]>> {
    if !matches!(bits, 1 | 2 | 4 | 8 | 12 | 16) {
        return Err(unsupported(&format!("palette colours with indices of {bits} bits")));
    }
    let len = 1 << bits;
    let map = tiff.uints(directory, tags::COLOR_MAP, 3 << bits.max(8))?;
    if map.len() < 3 * len {
        return Err(SlideError::Damaged(format!("a palette of {len} colours has only {} values", map.len())));
    }
    let shift = if map.iter().all(|&number| number < 256) { 0 } else { 8 };
    Ok((0..len).map(|index| [0, 1, 2].map(|channel| (map[channel * len + index] >> shift) as u8)).collect())
}

pub(super) fn ycbcr(tiff: &Tiff<'_>, directory: &Directory) -> Result<YCbCr> {
    let subsampling = tiff.uints(directory, tags::YCBCR_SUBSAMPLING, 2)?;
    let (across, down) = match subsampling[..] {
        [] => (2, 2),
        [across @ (1 | 2 | 4), down @ (1 | 2 | 4)] => (across as usize, down as usize),
        _ => return Err(unsupported(&format!("chroma subsampled by {subsampling:?}"))),
    };
    let coefficients = tiff.numbers(directory, tags::YCBCR_COEFFICIENTS)?;
    let coefficients = coefficients.filter(|[_, green, _]| *green > 0.0).unwrap_or([0.299, 0.587, 0.114]);
    let range = tiff.numbers(directory, tags::REFERENCE_BLACK_WHITE)?;
    let range = range.unwrap_or([0.0, 255.0, 128.0, 255.0, 128.0, 255.0]);
    Ok(YCbCr::new((across, down), coefficients, range))
}

pub(super) fn photometric_name(number: u64) -> String {
    match number {
        0 | 1 => "grey".into(),
        2 => "RGB".into(),
        3 => "palette colours".into(),
        4 => "a transparency mask".into(),
        5 => "CMYK".into(),
        6 => "YCbCr".into(),
        8..=10 => "CIE Lab".into(),
        other => format!("photometric interpretation {other}"),
    }
}

pub(super) fn unsupported(what: &str) -> SlideError {
    SlideError::Unsupported(format!("an image with {what}"))
}

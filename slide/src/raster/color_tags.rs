//! Reads the colour model of a TIFF image from its tags.

use crate::{
    SlideError,
    codec::{ColorModel, YCbCr},
    error::Result,
    tiff::{Directory, Tiff, tags},
};

pub(super) fn color(tiff: &Tiff<'_>, directory: &Directory, photometric: u64, bits: u64) -> Result<ColorModel> {
    Ok(match photometric {
        0 => ColorModel::GreyInverted,
        1 => ColorModel::Grey,
        2 => ColorModel::Rgb,
        3 => ColorModel::Palette(palette(tiff, directory, bits)?),
        5 => match tiff.uint(directory, tags::INK_SET)? {
            None | Some(1) => ColorModel::Cmyk,
            Some(other) => return Err(unsupported(&format!("inks other than CMYK (InkSet {other})"))),
        },
        6 => ColorModel::YCbCr(Box::new(ycbcr(tiff, directory)?)),
        other => return Err(unsupported(&photometric_name(other))),
    })
}

/// Reads the palette (tag 320): all reds, all greens, then all blues, as 16-bit values. Some writers use only 8 bits.
/// Like libtiff, assumes this if no value exceeds 255.
fn palette(tiff: &Tiff<'_>, directory: &Directory, bits: u64) -> Result<Box<[[u8; 3]]>> {
    if !matches!(bits, 1 | 2 | 4 | 8) {
        return Err(unsupported(&format!("palette colours with indices of {bits} bits")));
    }
    let len = 1 << bits;
    let map = tiff.uints(directory, tags::COLOR_MAP, 3 << 8)?;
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

//! Decodes a complete JPEG, in full or cropped and downscaled.

use super::{FrameHeader, baseline, header::damaged, unsupported_variant};
use crate::{Rgb, error::Result, grid::TilePart};
use std::panic::{AssertUnwindSafe, catch_unwind};
use zune_jpeg::{
    JpegDecoder,
    zune_core::{bytestream::ZCursor, colorspace::ColorSpace, options::DecoderOptions},
};

/// Upper limit for any JPEG: a block of 64 samples takes at least one bit, and chroma adds to that.
const PIXELS_PER_BYTE_MAX: usize = 512;
/// Maximum number of scans in a progressive JPEG. Encoders write about ten, and each costs a pass over all pixels.
pub(crate) const SCANS_MAX: usize = 32;

/// Decodes `jpeg` to RGB. `frame` comes from [`assemble`](super::assemble). A truncated JPEG is an error, because
/// missing data must not appear as grey tissue.
pub(crate) fn decode(jpeg: &[u8], frame: &FrameHeader) -> Result<Vec<u8>> {
    check(jpeg, frame)?;
    let (width, height) = (u32::from(frame.width), u32::from(frame.height));
    let mut image = Rgb::white(width, height);
    if baseline::draw(jpeg, TilePart { x: 0, y: 0, width, height, shrink: 0 }, false, &mut image, (0, 0))? {
        Ok(image.data)
    } else {
        decode_fallback(jpeg, frame)
    }
}

/// Draws `part` of the JPEG into the output image at `at`, inverting the samples if `inverted`.
///
/// At full size the pixels equal those of [`decode`]. Downscaled pixels differ from their exact means by rounding and
/// clamping, and slightly more with subsampled chroma, which is averaged without upsampling.
pub(crate) fn draw(
    jpeg: &[u8],
    frame: &FrameHeader,
    inverted: bool,
    part: TilePart,
    image: &mut Rgb,
    at: (u32, u32),
) -> Result<()> {
    check(jpeg, frame)?;
    if !baseline::draw(jpeg, part, inverted, image, at)? {
        let mut data = decode_fallback(jpeg, frame)?;
        if inverted {
            data.iter_mut().for_each(|sample| *sample = 255 - *sample);
        }
        let whole = Rgb { width: u32::from(frame.width), height: u32::from(frame.height), data };
        part.draw(&whole, image, at);
    }
    Ok(())
}

/// Decodes the whole image downscaled by `1 << shrink`, averaging before colour conversion. Returns `None` if the
/// factor does not divide the dimensions or [`baseline`] does not support the JPEG.
pub(crate) fn decode_downscaled(jpeg: &[u8], frame: &FrameHeader, shrink: u32) -> Result<Option<Rgb>> {
    check(jpeg, frame)?;
    let (width, height) = (u32::from(frame.width) >> shrink, u32::from(frame.height) >> shrink);
    let mut image = Rgb::white(width, height);
    let drawn = baseline::draw(jpeg, TilePart { x: 0, y: 0, width, height, shrink }, false, &mut image, (0, 0))?;
    Ok(drawn.then_some(image))
}

/// Rejects unsupported variants and dimensions that are impossible for the data length.
pub(crate) fn check(jpeg: &[u8], frame: &FrameHeader) -> Result<()> {
    if let Some(error) = unsupported_variant(frame) {
        return Err(error);
    }
    let (width, height) = (usize::from(frame.width), usize::from(frame.height));
    if width * height > jpeg.len() * PIXELS_PER_BYTE_MAX {
        return Err(damaged(&format!("{} bytes cannot hold {width} × {height} pixels", jpeg.len())));
    }
    Ok(())
}

/// Uses zune-jpeg for JPEGs that [`baseline`] does not support: progressive, unusual sampling or several scans. Checks
/// for truncation first, because zune-jpeg fills missing data with grey.
pub(super) fn decode_fallback(jpeg: &[u8], frame: &FrameHeader) -> Result<Vec<u8>> {
    baseline::check_complete(jpeg)?;
    let (width, height) = (usize::from(frame.width), usize::from(frame.height));
    let options = DecoderOptions::default()
        .set_max_width(width)
        .set_max_height(height)
        .set_strict_mode(true)
        .jpeg_set_max_scans(SCANS_MAX)
        .jpeg_set_out_colorspace(ColorSpace::RGB);
    let mut decoder = JpegDecoder::new_with_options(ZCursor::new(jpeg), options);
    // Crafted scans can make the decoder index out of bounds. Report such a panic as a damaged tile.
    match catch_unwind(AssertUnwindSafe(|| decoder.decode())) {
        Ok(Ok(pixels)) if pixels.len() == width * height * 3 => Ok(pixels),
        Ok(Ok(_)) => Err(damaged("its size does not match its header")),
        Ok(Err(error)) => Err(damaged(&format!("{error:?}"))),
        Err(_) => Err(damaged("its scans do not match its header")),
    }
}

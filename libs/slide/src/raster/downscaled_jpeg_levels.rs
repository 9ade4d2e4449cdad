//! Derives smaller levels by downscaling JPEG pieces before conversion to RGB. This matches libjpeg and OpenSlide,
//! which average out-of-gamut colours before clamping them.

use super::retiled::PieceSource;
use crate::{Compression, ReadAt, Rgb, SlideError, error::Result, grid::Grid, jpeg, resample::BoxMean};
use std::{
    fmt,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
};
use zune_jpeg::{
    JpegDecoder,
    zune_core::{bytestream::ZCursor, colorspace::ColorSpace, options::DecoderOptions},
};

/// Pieces that are JPEGs.
pub(crate) trait JpegPieces: PieceSource {
    /// Returns a piece as a complete JPEG, with its frame header.
    fn jpeg(&self, source: &dyn ReadAt, column: u32, row: u32) -> Result<(Vec<u8>, jpeg::FrameHeader)>;
}

/// Pieces downscaled by `1 << times`.
pub(crate) struct Halved<P> {
    inner: Arc<P>,
    times: u32,
}

impl<P> fmt::Debug for Halved<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Halved").field("times", &self.times).finish_non_exhaustive()
    }
}

impl<P> Halved<P> {
    /// `times` is at most 3. If there are several pieces, `1 << times` must divide their dimensions.
    pub(crate) fn new(inner: Arc<P>, times: u32) -> Self {
        Self { inner, times }
    }
}

impl<P: JpegPieces> PieceSource for Halved<P> {
    fn compression(&self) -> Compression {
        self.inner.compression()
    }

    fn grid(&self) -> Grid {
        let grid = self.inner.grid();
        let half = |side: u32| (side >> self.times).max(1);
        Grid::new(half(grid.width), half(grid.height), half(grid.tile_width), half(grid.tile_height))
    }

    fn tile(&self) -> (u32, u32) {
        let (width, height) = self.inner.tile();
        ((width >> self.times).max(1), (height >> self.times).max(1))
    }

    fn decode(&self, source: &dyn ReadAt, column: u32, row: u32) -> Result<Rgb> {
        let (bytes, frame) = self.inner.jpeg(source, column, row)?;
        if let Some(smaller) = jpeg::decode_downscaled(&bytes, &frame, self.times)? {
            return Ok(smaller);
        }
        let (mut whole, color) = decode_unconverted(&bytes, &frame)?;
        // Drop the remainder of dimensions that do not divide evenly.
        let (width, height) = ((whole.width >> self.times).max(1), (whole.height >> self.times).max(1));
        let across = 0..whole.width.min(width << self.times);
        let down = 0..whole.height.min(height << self.times);
        let mut mean = BoxMean::new(across.clone(), down.clone(), 1 << self.times);
        mean.add(&whole, 0, 0, &across, &down);
        whole = mean.finish();
        if color == ColorSpace::YCbCr {
            whole.data.chunks_exact_mut(3).for_each(ycbcr_to_rgb);
        }
        Ok(whole)
    }
}

/// Decodes without colour conversion. Grey is expanded to three equal samples.
fn decode_unconverted(bytes: &[u8], frame: &jpeg::FrameHeader) -> Result<(Rgb, ColorSpace)> {
    jpeg::check_complete(bytes)?;
    let damaged = |why: String| SlideError::Damaged(format!("a level's JPEG: {why}"));
    let (width, height) = (u32::from(frame.width), u32::from(frame.height));
    jpeg::check(bytes, frame)?;
    let options = DecoderOptions::default().set_max_width(width as usize).set_max_height(height as usize);
    let options = options.jpeg_set_max_scans(jpeg::SCANS_MAX);
    let decode = || {
        let mut decoder = JpegDecoder::new_with_options(ZCursor::new(bytes), options.set_strict_mode(true));
        decoder.decode_headers()?;
        let color = decoder.input_colorspace().unwrap_or(ColorSpace::YCbCr);
        decoder.set_options(options.set_strict_mode(true).jpeg_set_out_colorspace(color));
        Ok::<_, zune_jpeg::errors::DecodeErrors>((decoder.decode()?, color))
    };
    // Crafted scans can make the decoder index out of bounds. Report such a panic as a damaged file.
    let decoded =
        catch_unwind(AssertUnwindSafe(decode)).map_err(|_| damaged("its scans do not match its header".into()))?;
    let (samples, color) = decoded.map_err(|error| damaged(format!("{error:?}")))?;
    let pixels = width as usize * height as usize;
    let data = match color {
        ColorSpace::Luma => samples.iter().flat_map(|&grey| [grey; 3]).collect(),
        ColorSpace::YCbCr | ColorSpace::RGB => samples,
        other => return Err(SlideError::Unsupported(format!("a level's JPEG in {other:?}"))),
    };
    if data.len() == pixels * 3 {
        Ok((Rgb { width, height, data }, color))
    } else {
        Err(damaged("its size does not match its header".into()))
    }
}

/// Converts a pixel in place, as JFIF specifies.
fn ycbcr_to_rgb(pixel: &mut [u8]) {
    if let [y, cb, cr] = pixel {
        let (luma, blue, red) = (f32::from(*y), f32::from(*cb) - 128.0, f32::from(*cr) - 128.0);
        // Float casts saturate at 0 and 255.
        *y = (luma + 1.402 * red).round() as u8;
        *cb = (luma - 0.344_136 * blue - 0.714_136 * red).round() as u8;
        *cr = (luma + 1.772 * blue).round() as u8;
    }
}

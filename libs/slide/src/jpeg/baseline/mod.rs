//! Baseline JPEG decoder that crops and downscales while decoding.
//!
//! Libraries decode whole images, but re-tiling a slide mostly needs part of a tile, often at ½, ¼ or ⅛ scale. Blocks
//! have no index, so entropy decoding runs up to the last needed block. Only needed blocks are transformed, downscaling
//! happens on the coefficients (see `idct`), and pixels go directly into the output. The results are bit-identical to
//! libjpeg's.
//!
//! Supports 8-bit, Huffman-coded JPEG with one scan (ITU-T T.81, sequential mode), either grey or with three components
//! whose chroma may be halved on either axis. Progressive and other rare variants fall back to zune-jpeg.

mod bits;
mod blocks;
mod color;
mod completeness;
mod huffman;
mod idct;
mod lookup;
mod markers;
mod partial_decoding;
mod scan;
#[cfg(test)]
mod tests;

pub(crate) use completeness::check_complete;
pub(crate) use idct::ZIGZAG;

use crate::{
    Rgb,
    error::Result,
    grid::TilePart,
    ycbcr_image::{MCU_SIDE, YCbCrImage},
};
use fearless_simd::{Level, Simd, dispatch};
use markers::{BaselineHeader, HuffmanCache, JpegColor};
use partial_decoding::{CropPlan, Strips};
use scan::{McuRange, McuRowSink, SampleRows, ScanDecoder, outlined};
use std::cell::Cell;

/// State reused between JPEGs: buffers, and tables that are usually identical.
#[derive(Default)]
struct DecoderScratch {
    tables: HuffmanCache,
    scan: ScanDecoder,
    strips: Strips,
}

thread_local! {
    static SCRATCH: Cell<Option<Box<DecoderScratch>>> = const { Cell::new(None) };
}

/// Draws `part` of `jpeg` into the output image at `at`. The part must be inside the JPEG. Returns `false` without
/// drawing if the variant is unsupported or `1 << shrink` does not divide the dimensions.
///
/// # Errors
/// `Damaged` if the scan has an invalid Huffman code or ends before the part is complete.
pub(super) fn draw(jpeg: &[u8], mut part: TilePart, inverted: bool, image: &mut Rgb, at: (u32, u32)) -> Result<bool> {
    with_header(jpeg, |header, DecoderScratch { tables, scan, strips }| {
        let sides = header.width | header.height;
        if part.shrink > 3 || sides & ((1 << part.shrink) - 1) != 0 {
            return Ok(false);
        }
        let rest = |side: usize, start: u32| ((side >> part.shrink) as u32).saturating_sub(start);
        part.width = part.width.min(rest(header.width, part.x)).min(image.width.saturating_sub(at.0));
        part.height = part.height.min(rest(header.height, part.y)).min(image.height.saturating_sub(at.1));
        if part.width == 0 || part.height == 0 {
            return Ok(true);
        }
        let crop = &CropPlan::new(header, part);
        strips.prepare(header, crop);
        let target = DrawTarget { image, at, width: part.width, inverted };
        let mut sink = RgbSink { crop, strips, target };
        dispatch!(Level::new(), simd => scan.decode(simd, jpeg, header, tables, &crop.mcus, &mut sink)).map(|()| true)
    })
}

/// Decodes the MCU columns and rows `mcus` of `jpeg` into `image`, from the MCU `at` on. Returns `false` without drawing
/// unless the JPEG is supported, is in YCbCr 4:2:0 and has these MCUs.
///
/// # Errors
/// See [`draw`].
pub(crate) fn draw_ycbcr(jpeg: &[u8], mcus: &McuRange, image: &mut YCbCrImage, at: (usize, usize)) -> Result<bool> {
    with_header(jpeg, |header, DecoderScratch { tables, scan, .. }| {
        let (columns, rows) = header.mcus();
        if header.color != JpegColor::YCbCr
            || header.luma_blocks() != (2, 2)
            || mcus.0.end > columns
            || mcus.1.end > rows
        {
            return Ok(false);
        }
        let mut sink = YCbCrSink { image, at };
        dispatch!(Level::new(), simd => scan.decode(simd, jpeg, header, tables, mcus, &mut sink)).map(|()| true)
    })
}

/// Returns `false` without calling `draw` if the variant is unsupported.
fn with_header(jpeg: &[u8], draw: impl FnOnce(&BaselineHeader, &mut DecoderScratch) -> Result<bool>) -> Result<bool> {
    let mut scratch = SCRATCH.take().unwrap_or_default();
    let drawn = BaselineHeader::read(jpeg, &mut scratch.tables).map_or(Ok(false), |header| draw(&header, &mut scratch));
    scratch.scan.trim();
    SCRATCH.set(Some(scratch));
    drawn
}

struct YCbCrSink<'a> {
    image: &'a mut YCbCrImage,
    /// The first MCU of the current row.
    at: (usize, usize),
}

impl McuRowSink for YCbCrSink<'_> {
    #[inline(always)]
    fn rows(&mut self, component: usize) -> SampleRows<'_> {
        let (side, stride) = (if component == 0 { MCU_SIDE } else { MCU_SIDE / 2 }, self.image.stride());
        SampleRows {
            samples: self.image.samples_mut(component, (self.at.0 * side, self.at.1 * side)),
            stride,
            shrink: 0,
        }
    }

    fn end_row<S: Simd>(&mut self, _: S, _: usize, _: bool) {
        self.at.1 += 1;
    }
}

struct RgbSink<'a> {
    crop: &'a CropPlan,
    strips: &'a mut Strips,
    target: DrawTarget<'a>,
}

impl McuRowSink for RgbSink<'_> {
    #[inline(always)]
    fn rows(&mut self, component: usize) -> SampleRows<'_> {
        self.strips.rows(self.crop, component)
    }

    fn end_row<S: Simd>(&mut self, simd: S, row: usize, is_last: bool) {
        outlined(
            simd,
            #[inline(always)]
            || self.strips.draw(simd, self.crop, row, is_last, &mut self.target),
        );
        self.strips.next(self.crop);
    }
}

/// The destination of decoded pixels.
struct DrawTarget<'a> {
    image: &'a mut Rgb,
    at: (u32, u32),
    width: u32,
    inverted: bool,
}

impl DrawTarget<'_> {
    /// Returns the output bytes for one row of the part.
    #[inline(always)]
    fn row(&mut self, row: usize) -> &mut [u8] {
        let start = (self.at.1 as usize + row) * self.image.width as usize + self.at.0 as usize;
        &mut self.image.data[start * 3..(start + self.width as usize) * 3]
    }

    /// Inverts a completed row if required.
    #[inline(always)]
    fn finish(&mut self, row: usize) {
        if self.inverted {
            self.row(row).iter_mut().for_each(|sample| *sample = 255 - *sample);
        }
    }
}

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
#[cfg(test)]
mod tests;

pub(crate) use completeness::check_complete;
pub(crate) use idct::ZIGZAG;

use super::header::damaged;
use crate::{Rgb, SlideError, error::Result, grid::TilePart};
use bits::{BitReader, EntropySegment};
use blocks::{BlockBatch, McuBlock};
use fearless_simd::{Level, Simd, dispatch};
use markers::{BaselineHeader, HuffmanCache};
use partial_decoding::{CropPlan, Strips};
use std::cell::Cell;

/// State reused between JPEGs: buffers, and tables that are usually identical.
#[derive(Default)]
struct DecoderScratch {
    tables: HuffmanCache,
    entropy: EntropySegment,
    strips: Strips,
    blocks: BlockBatch,
}

thread_local! {
    static SCRATCH: Cell<Option<Box<DecoderScratch>>> = const { Cell::new(None) };
}

/// Draws `part` of `jpeg` into the output image at `at`. The part must be inside the JPEG. Returns `false` without
/// drawing if the variant is unsupported or `1 << shrink` does not divide the dimensions.
///
/// # Errors
/// `Damaged` if the scan has an invalid Huffman code or ends before the part is complete.
pub(super) fn draw(jpeg: &[u8], part: TilePart, inverted: bool, image: &mut Rgb, at: (u32, u32)) -> Result<bool> {
    let mut scratch = SCRATCH.take().unwrap_or_default();
    let drawn = match BaselineHeader::read(jpeg, &mut scratch.tables) {
        Some(header) => scratch.draw(jpeg, &header, part, inverted, image, at),
        None => Ok(false),
    };
    scratch.entropy.trim();
    SCRATCH.set(Some(scratch));
    drawn
}

impl DecoderScratch {
    fn draw(
        &mut self,
        jpeg: &[u8],
        header: &BaselineHeader,
        mut part: TilePart,
        inverted: bool,
        image: &mut Rgb,
        at: (u32, u32),
    ) -> Result<bool> {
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
        let crop = CropPlan::new(header, part);
        self.strips.prepare(header, &crop);
        let target = DrawTarget { image, at, width: part.width, inverted };
        dispatch!(Level::new(), simd => self.scan(simd, jpeg, header, &crop, target))?;
        Ok(true)
    }

    /// Decodes the scan up to the last needed block.
    fn scan<S: Simd>(
        &mut self,
        simd: S,
        jpeg: &[u8],
        header: &BaselineHeader,
        crop: &CropPlan,
        mut target: DrawTarget<'_>,
    ) -> Result<()> {
        let Self { tables, entropy, strips, blocks } = self;
        let units = McuBlock::all(header, tables, crop).ok_or_else(|| damaged("its scan lacks tables"))?;
        let luma = header.components.first().map_or((1, 1), |luma| luma.blocks);
        let (across, down) = (header.width.div_ceil(8 * luma.0), header.height.div_ceil(8 * luma.1));
        let (needed_rows, end_column) = McuBlock::needed(&units);
        let (end_row, end_column) = (needed_rows.end.min(down), end_column.min(across));

        let mut scan = &jpeg[header.scan..];
        scan = &scan[entropy.fill(scan)..];
        let mut bits = entropy.bits();
        let mut last_dc = [0i32; 3];
        let (mut until_restart, mut restarts) = (header.restart, 0u8);
        for row in 0..end_row {
            let is_needed = row >= needed_rows.start;
            if is_needed {
                strips.next(crop);
            }
            let end_column = if row + 1 == end_row { end_column } else { across };
            let mut column = 0;
            while column < end_column {
                let mut columns = column..end_column.min(column + BlockBatch::mcu_capacity(&units));
                if header.restart > 0 {
                    if until_restart == 0 {
                        check_overrun(&bits)?;
                        scan = after_restart(scan, restarts)?;
                        scan = &scan[entropy.fill(scan)..];
                        bits = entropy.bits();
                        last_dc = [0; 3];
                        (until_restart, restarts) = (header.restart, restarts.wrapping_add(1));
                    }
                    columns.end = columns.end.min(column + until_restart);
                    until_restart -= columns.len();
                }
                column = columns.end;
                let read = outlined(
                    simd,
                    #[inline(always)]
                    || blocks.read(&mut bits, &units, (columns.clone(), row), &mut last_dc),
                );
                read.ok_or_else(invalid_code)?;
                if is_needed {
                    outlined(
                        simd,
                        #[inline(always)]
                        || blocks.transform(simd, &units, crop, strips),
                    );
                }
            }
            check_overrun(&bits)?;
            if is_needed {
                outlined(
                    simd,
                    #[inline(always)]
                    || strips.draw(simd, crop, row, row + 1 == down, &mut target),
                );
            }
        }
        Ok(())
    }
}

/// Runs `work` in a separate function. Inlined together, the loops would run out of registers.
#[inline(never)]
fn outlined<S: Simd, T>(simd: S, work: impl FnOnce() -> T) -> T {
    simd.vectorize(work)
}

/// Fails if the reader has run past the end of the data.
fn check_overrun(bits: &BitReader<'_>) -> Result<()> {
    if bits.remaining() < 0 { Err(damaged("it is truncated")) } else { Ok(()) }
}

fn invalid_code() -> SlideError {
    damaged("invalid Huffman code")
}

/// Skips the restart marker at the start of `scan`. Markers are numbered modulo 8 (T.81, E.2.4).
fn after_restart(scan: &[u8], count: u8) -> Result<&[u8]> {
    let fill = scan.iter().take_while(|&&byte| byte == 0xff).count();
    match scan.get(fill) {
        Some(&marker) if fill > 0 && marker == 0xd0 + count % 8 => Ok(&scan[fill + 1..]),
        _ => Err(damaged("a restart marker is missing")),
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

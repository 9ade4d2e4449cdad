//! Determines which blocks a crop needs from each component, and converts their sample rows to pixels.

use super::{
    DrawTarget, color,
    markers::{BaselineHeader, JpegColor},
    scan::{McuRange, SampleRows},
};
use crate::grid::TilePart;
use fearless_simd::Simd;
use std::ops::Range;

/// Padding on both sides of a row, for samples repeated beyond the image edge.
const MARGIN: usize = 8;

/// How chroma is resampled to the luma resolution.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ChromaResampling {
    /// The resolutions already match.
    Same,
    /// Chroma has half the columns, half the rows or both.
    Upsample { across: bool, down: bool },
    /// Chroma has twice the rows.
    MeanDown,
    /// Chroma has twice the columns.
    MeanAcross,
}

/// The needed part of one component. Sample counts are after downscaling.
#[derive(Debug, Clone)]
struct ComponentCrop {
    /// Log2 of the downscaling in the inverse DCT.
    shrink: u32,
    /// Needed block columns and rows.
    columns: Range<usize>,
    rows: Range<usize>,
    /// Size of the whole component in samples, excluding padding.
    width: usize,
    height: usize,
}

impl ComponentCrop {
    /// Returns the width of a block in samples.
    fn side(&self) -> usize {
        8 >> self.shrink
    }
}

/// The blocks and resampling needed for one crop.
#[derive(Debug)]
pub(super) struct CropPlan {
    pub(super) mcus: McuRange,
    components: Vec<ComponentCrop>,
    color: JpegColor,
    chroma: ChromaResampling,
    /// The crop in downscaled pixels.
    columns: Range<usize>,
    rows: Range<usize>,
    height: usize,
    /// Pixel rows per MCU row.
    mcu_height: usize,
}

impl CropPlan {
    /// `part` must be inside the image.
    pub(super) fn new(header: &BaselineHeader, part: TilePart) -> Self {
        let shrunk = |pixels: usize| pixels.div_ceil(1 << part.shrink);
        let range = |start: u32, len: u32| start as usize..start as usize + len as usize;
        let (columns, rows) = (range(part.x, part.width), range(part.y, part.height));
        let (width, height) = (shrunk(header.width), shrunk(header.height));
        let blocks = header.luma_blocks();
        let extent = |shrink: u32, columns: Range<usize>, rows: Range<usize>, width: usize, height: usize| {
            let side = 8usize >> shrink;
            let blocks = |samples: Range<usize>, of: usize| samples.start / side..samples.end.min(of).div_ceil(side);
            ComponentCrop { shrink, columns: blocks(columns, width), rows: blocks(rows, height), width, height }
        };
        let around = |pixels: &Range<usize>| (pixels.start / 2).saturating_sub(1)..pixels.end.div_ceil(2) + 1;
        let twice = |pixels: &Range<usize>| pixels.start * 2..pixels.end * 2;
        let (across, down) = (blocks.0 == 2, blocks.1 == 2);
        let mut luma = extent(part.shrink, columns.clone(), rows.clone(), width, height);
        let (chroma, mut other) = match (part.shrink, across, down) {
            (_, false, false) => (ChromaResampling::Same, luma.clone()),
            (0, ..) => {
                let columns = if across { around(&columns) } else { columns.clone() };
                let rows = if down { around(&rows) } else { rows.clone() };
                let half = |pixels: usize, by: bool| if by { pixels.div_ceil(2) } else { pixels };
                let extent = extent(0, columns, rows, half(width, across), half(height, down));
                (ChromaResampling::Upsample { across, down }, extent)
            }
            (shrink, true, true) => {
                (ChromaResampling::Same, extent(shrink - 1, columns.clone(), rows.clone(), width, height))
            }
            (shrink, true, false) => {
                (ChromaResampling::MeanDown, extent(shrink - 1, columns.clone(), twice(&rows), width, height * 2))
            }
            (shrink, false, true) => {
                (ChromaResampling::MeanAcross, extent(shrink - 1, twice(&columns), rows.clone(), width * 2, height))
            }
        };
        // Whole MCUs are decoded. Each has one block of each chroma component.
        let enclosing = |luma: &Range<usize>, per_mcu: usize, chroma: &Range<usize>| {
            (luma.start / per_mcu).min(chroma.start)..luma.end.div_ceil(per_mcu).max(chroma.end)
        };
        let mcus = (enclosing(&luma.columns, blocks.0, &other.columns), enclosing(&luma.rows, blocks.1, &other.rows));
        (luma.columns, other.columns) = (mcus.0.start * blocks.0..mcus.0.end * blocks.0, mcus.0.clone());
        let mcu_height = blocks.1 * luma.side();
        let mut components = vec![luma];
        components.resize(header.components.len(), other);
        Self { mcus, components, color: header.color, chroma, columns, rows, height, mcu_height }
    }

    /// Returns true if output lags by one row. Vertical upsampling needs both neighbouring rows, so the last row of
    /// each MCU row is kept until the next one is decoded.
    fn lags(&self) -> bool {
        matches!(self.chroma, ChromaResampling::Upsample { down: true, .. })
    }

    /// Returns the pixel rows that are ready once `mcu_row` is decoded.
    fn ready(&self, mcu_row: usize, is_last: bool) -> Range<usize> {
        let lag = usize::from(self.lags());
        let start = (mcu_row * self.mcu_height).saturating_sub(lag);
        let end = if is_last { self.height } else { (mcu_row + 1) * self.mcu_height - lag };
        start.max(self.rows.start)..end.min(self.rows.end)
    }
}

/// One component's samples for an MCU row.
#[derive(Default)]
struct Strip {
    samples: Vec<u8>,
    stride: usize,
    rows: usize,
}

/// The samples of an MCU row, and buffers for colour conversion.
#[derive(Default)]
pub(super) struct Strips {
    strips: [Strip; 3],
    blue: Vec<u8>,
    red: Vec<u8>,
}

impl Strips {
    /// Grows the buffers as needed.
    pub(super) fn prepare(&mut self, header: &BaselineHeader, crop: &CropPlan) {
        for ((strip, extent), component) in self.strips.iter_mut().zip(&crop.components).zip(&header.components) {
            strip.stride = extent.columns.len() * extent.side() + 2 * MARGIN;
            strip.rows = component.blocks.1 * extent.side();
            let len = strip.stride * (strip.rows + usize::from(crop.lags()));
            if strip.samples.len() < len {
                strip.samples.resize(len, 0);
            }
        }
    }

    /// Advances to the next MCU row, keeping the last sample row if upsampling needs it.
    pub(super) fn next(&mut self, crop: &CropPlan) {
        if crop.lags() {
            for strip in &mut self.strips[..crop.components.len()] {
                let last = strip.rows * strip.stride;
                strip.samples.copy_within(last..last + strip.stride, 0);
            }
        }
    }

    /// Returns the place for a component's samples of the current MCU row.
    #[inline(always)]
    pub(super) fn rows(&mut self, crop: &CropPlan, component: usize) -> SampleRows<'_> {
        let Strip { samples, stride, .. } = &mut self.strips[component];
        let samples = &mut samples[usize::from(crop.lags()) * *stride + MARGIN..];
        SampleRows { samples, stride: *stride, shrink: crop.components[component].shrink }
    }

    /// Writes the pixel rows that are ready once `mcu_row` is decoded.
    #[inline(always)]
    pub(super) fn draw<S: Simd>(
        &mut self,
        simd: S,
        crop: &CropPlan,
        mcu_row: usize,
        is_last: bool,
        target: &mut DrawTarget<'_>,
    ) {
        self.extend(crop);
        let Self { strips, blue, red } = self;
        let lag = usize::from(crop.lags());
        let luma_top = mcu_row * crop.mcu_height;
        for y in crop.ready(mcu_row, is_last) {
            let pixels = target.row(y - crop.rows.start);
            let luma = strips[0].row(&crop.components[0], y + lag - luma_top, crop.columns.clone());
            if crop.color == JpegColor::Grey {
                color::rgb(simd, luma, luma, luma, pixels);
                target.finish(y - crop.rows.start);
                continue;
            }
            let extent = &crop.components[1];
            let top = mcu_row * strips[1].rows;
            let (blue, red) = match crop.chroma {
                ChromaResampling::Same => {
                    let [_, blue, red] = &*strips;
                    let row = y - luma_top;
                    (blue.row(extent, row, crop.columns.clone()), red.row(extent, row, crop.columns.clone()))
                }
                ChromaResampling::MeanDown => {
                    for (strip, out) in strips[1..].iter().zip([&mut *blue, &mut *red]) {
                        out.resize(crop.columns.len(), 0);
                        let row = |row: usize| strip.row(extent, row - top, crop.columns.clone());
                        color::mean(row(2 * y), row(2 * y + 1), out);
                    }
                    (&**blue, &**red)
                }
                ChromaResampling::MeanAcross => {
                    for (strip, out) in strips[1..].iter().zip([&mut *blue, &mut *red]) {
                        out.resize(crop.columns.len(), 0);
                        let columns = crop.columns.start * 2..crop.columns.end * 2;
                        color::mean_of_pairs(strip.row(extent, y - top, columns), out);
                    }
                    (&**blue, &**red)
                }
                ChromaResampling::Upsample { across, down } => {
                    let lower = y % 2 == 1;
                    let near = if down { y / 2 } else { y };
                    let far = if lower { (near + 1).min(extent.height - 1) } else { near.saturating_sub(1) };
                    let columns = crop.columns.start / 2..crop.columns.end.div_ceil(2);
                    for (strip, out) in strips[1..].iter().zip([&mut *blue, &mut *red]) {
                        let index = |row: usize| row + lag - top;
                        if !across {
                            out.resize(crop.columns.len(), 0);
                            let row = |row: usize| strip.row(extent, index(row), crop.columns.clone());
                            color::upsample_vertical(row(near), row(far), lower, out);
                            continue;
                        }
                        out.resize(columns.len() * 2, 0);
                        let row = |row: usize| strip.row_and_margin(extent, index(row), columns.clone());
                        color::upsample_horizontal(row(near), down.then(|| row(far)), out);
                    }
                    let first = if across { crop.columns.start % 2 } else { 0 };
                    (&blue[first..], &red[first..])
                }
            };
            match crop.color {
                JpegColor::Rgb => color::rgb(simd, luma, blue, red, pixels),
                _ => color::ycbcr(simd, luma, blue, red, pixels),
            }
            target.finish(y - crop.rows.start);
        }
    }

    /// Repeats the outermost chroma samples beyond the image edge, for horizontal upsampling.
    #[inline(always)]
    fn extend(&mut self, crop: &CropPlan) {
        if !matches!(crop.chroma, ChromaResampling::Upsample { across: true, .. }) {
            return;
        }
        for (strip, extent) in self.strips.iter_mut().zip(&crop.components).skip(1) {
            let rows = strip.rows + usize::from(crop.lags());
            let first = extent.columns.start * extent.side();
            for row in strip.samples.chunks_exact_mut(strip.stride).take(rows) {
                if extent.columns.start == 0 {
                    row[MARGIN - 1] = row[MARGIN];
                }
                if extent.columns.end * extent.side() >= extent.width {
                    let end = MARGIN + extent.width - first;
                    row[end] = row[end - 1];
                }
            }
        }
    }
}

impl Strip {
    /// Returns samples of a row. `row` is relative to the strip.
    #[inline(always)]
    fn row(&self, extent: &ComponentCrop, row: usize, columns: Range<usize>) -> &[u8] {
        let start = row * self.stride + MARGIN + columns.start - extent.columns.start * extent.side();
        &self.samples[start..start + columns.len()]
    }

    /// Like [`row`](Self::row), with one extra sample at each end.
    #[inline(always)]
    fn row_and_margin(&self, extent: &ComponentCrop, row: usize, columns: Range<usize>) -> &[u8] {
        let start = row * self.stride + MARGIN + columns.start - extent.columns.start * extent.side();
        &self.samples[start - 1..start + columns.len() + 1]
    }
}

//! `tissue`: how much of a slide is tissue, and where.
//!
//! Glass and background are nearly grey while stained tissue is coloured, so Otsu's threshold is applied to the
//! saturation of a low-resolution level. The other analyses start with the same detection.

mod mask_level;
mod otsu;
mod saturation_encoding;
#[cfg(test)]
mod tests;

use crate::{
    Analysis, AnalysisError, PartialResult, Region, SlideShard,
    colour_sample::spread,
    counter_grid::table_regions,
    output::{OverlayShape, RenderedOutputs},
    partial_result::{PartialResults, size},
    sharding,
};
use mask_level::MaskLevel;
use microtome_slide::{Slide, encode};
use otsu::Histogram;
use serde::Serialize;
use std::{
    fmt::Write as _,
    ops::{ControlFlow, Range, RangeInclusive},
};

pub(crate) use mask_level::saturation;

/// Classes whose mean saturations are closer than this count as one: noisy bare glass, or only tissue.
const CONTRAST_MIN: f64 = 20.0;
/// Threshold for a slide with a single class.
const THRESHOLD_FALLBACK: u8 = 38;
/// Otsu's threshold is clamped to this range. Lower values pick up camera and JPEG noise. Higher ones would split a
/// slide full of tissue into pale and dark tissue.
const THRESHOLD_RANGE: RangeInclusive<u8> = 15..=64;
/// For pale tissue: the highest saturation of glass, and how much it varies.
const PALE_GLASS_MAX: u8 = 15;
const PALE_GLASS_NOISE: u8 = 4;

/// The result of tissue detection.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(crate) struct Tissue {
    /// Fraction of the slide or region that is tissue, 0 to 1.
    pub(crate) fraction: f64,
    /// Tissue area in square millimetres, if the slide's pixel size is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) tissue_mm2: Option<f64>,
    /// The largest saturation, of 255, that still counts as glass.
    pub(crate) threshold: u8,
    /// The level that was analysed.
    pub(crate) level: usize,
    /// Width of the slide in level-0 pixels.
    pub(crate) width: u64,
    /// Height of the slide in level-0 pixels.
    pub(crate) height: u64,
    /// The mask's shape.
    pub(crate) mask: OverlayShape,
    /// The mask, row by row: 255 is tissue, 0 is not.
    #[serde(skip)]
    pub(crate) pixels: Vec<u8>,
}

/// See [`Analysis::measure`].
pub(crate) fn measure(
    slide: &Slide,
    shard: SlideShard,
    step: &mut dyn FnMut(f64) -> ControlFlow<()>,
) -> Result<PartialResult, AnalysisError> {
    shard.check()?;
    let boxes = MaskLevel::choose(slide.levels())?;
    let blocks = boxes.blocks();
    let costs: Vec<u64> = blocks.iter().map(mask_level::LevelBlock::pixels).collect();
    let range = shard.block_range(&costs);
    let found = sharding::map_blocks(range.clone(), &costs, step, || {
        let (boxes, blocks) = (&boxes, &blocks);
        move |block| Ok(saturation_encoding::pack(&boxes.saturations(slide, &blocks[block])?))
    })?;
    Ok(PartialResult::new(Analysis::Tissue, slide, blocks.len(), range.start, &found))
}

/// See [`Analysis::merge`].
pub(crate) fn merge(
    slide: &Slide,
    region: Option<&Region>,
    parts: Vec<PartialResult>,
) -> Result<RenderedOutputs, AnalysisError> {
    let mut tissue = Tissue::from_parts(slide, parts, glass_by_otsu)?;
    if let Some(region) = region {
        tissue.limit_to(region);
    }
    let OverlayShape { width, height, .. } = tissue.mask;
    let on_slide = |at: u32| [at % width, at / width].map(|at| (f64::from(at) * tissue.mask.downsample) as u64);
    Ok(RenderedOutputs {
        places: spread((0..width * height).filter(|at| tissue.pixels[*at as usize] != 0).map(on_slide)),
        cell_files: Vec::new(),
        result: serde_json::to_value(&tissue).map_err(std::io::Error::from)?,
        image: encode::png_gray(width, height, &tissue.pixels)?,
        table: tissue.table(slide),
    })
}

impl Tissue {
    /// Detects the tissue of a whole slide. `step` receives the progress (0 to 1) and can cancel.
    pub(crate) fn find(slide: &Slide, step: &mut dyn FnMut(f64) -> ControlFlow<()>) -> Result<Self, AnalysisError> {
        Self::from_parts(slide, vec![measure(slide, SlideShard::WHOLE, step)?], glass_by_otsu)
    }

    /// Also finds a faint counterstain, at the price of taking some glass for tissue.
    pub(crate) fn find_pale(
        slide: &Slide,
        step: &mut dyn FnMut(f64) -> ControlFlow<()>,
    ) -> Result<Self, AnalysisError> {
        Self::from_parts(slide, vec![measure(slide, SlideShard::WHOLE, step)?], glass_by_mode)
    }

    fn from_parts(
        slide: &Slide,
        parts: Vec<PartialResult>,
        glass: fn(&Histogram) -> RangeInclusive<u8>,
    ) -> Result<Self, AnalysisError> {
        let boxes = MaskLevel::choose(slide.levels())?;
        let blocks = boxes.blocks();
        let parts = PartialResults::new(Analysis::Tissue, slide, blocks.len(), parts)?;
        let (columns, rows) = (boxes.columns as usize, boxes.rows as usize);
        let (mut pixels, mut histogram) = (vec![0_u8; columns * rows], [0; 256]);
        for (block, found) in blocks.iter().zip(parts.findings()) {
            let (across, down) = boxes.cells(block);
            saturation_encoding::unpack(found, &mut histogram, &mut pixels, columns, &across, &down)?;
        }

        let glass = glass(&histogram);
        for value in &mut pixels {
            *value = if glass.contains(value) { 0 } else { u8::MAX };
        }
        median(&mut pixels, columns);
        let count = pixels.iter().filter(|&&value| value != 0).count();
        let fraction = count as f64 / pixels.len() as f64;
        let (width, height) = size(slide);
        Ok(Self {
            fraction,
            tissue_mm2: slide.mpp().map(|(x, y)| fraction * (width as f64 * x / 1e3) * (height as f64 * y / 1e3)),
            threshold: *glass.end(),
            level: boxes.level,
            width,
            height,
            mask: OverlayShape { width: boxes.columns, height: boxes.rows, downsample: boxes.downsample() },
            pixels,
        })
    }

    /// Removes the tissue outside a region. The threshold stays that of the whole slide.
    fn limit_to(&mut self, region: &Region) {
        let (mut inside, mut tissue_inside, mut tissue) = (0_u64, 0_u64, 0_u64);
        for (row, values) in (0..).zip(self.pixels.chunks_mut(self.mask.width as usize)) {
            for (column, value) in (0..).zip(values) {
                tissue += u64::from(*value != 0);
                if region.contains(column, row, self.mask.downsample) {
                    inside += 1;
                } else {
                    *value = 0;
                }
                tissue_inside += u64::from(*value != 0);
            }
        }
        self.fraction = tissue_inside as f64 / inside.max(1) as f64;
        self.tissue_mm2 = self.tissue_mm2.map(|mm2| mm2 * tissue_inside as f64 / tissue.max(1) as f64);
    }

    /// Converts a level-0 coordinate to a mask coordinate.
    fn mask_coordinate(&self, at: u64, limit: u32) -> usize {
        ((at as f64 + 0.5) / self.mask.downsample).min(f64::from(limit - 1)) as usize
    }

    /// Whether a pixel of level 0 is tissue.
    pub(crate) fn is_at(&self, x: u64, y: u64) -> bool {
        let (column, row) = (self.mask_coordinate(x, self.mask.width), self.mask_coordinate(y, self.mask.height));
        self.pixels[row * self.mask.width as usize + column] != 0
    }

    /// Whether there is tissue in a rectangle of level 0.
    pub(crate) fn is_in(&self, x: &Range<u64>, y: &Range<u64>) -> bool {
        let columns = self.mask_coordinate(x.start, self.mask.width)..=self.mask_coordinate(x.end, self.mask.width);
        let mut rows = self.mask_coordinate(y.start, self.mask.height)..=self.mask_coordinate(y.end, self.mask.height);
        let row = |row: usize| &self.pixels[row * self.mask.width as usize..][columns.clone()];
        rows.any(|at| row(at).contains(&u8::MAX))
    }

    fn table(&self, slide: &Slide) -> String {
        let mut table = "x,y,width,height,tissue\n".to_owned();
        for region in table_regions(slide) {
            // Average the mask pixels that the region covers. A very small region uses the nearest one.
            let (x, y) = (&region.x, &region.y);
            let columns =
                self.mask_coordinate(x.start, self.mask.width)..=self.mask_coordinate(x.end - 1, self.mask.width);
            let rows =
                self.mask_coordinate(y.start, self.mask.height)..=self.mask_coordinate(y.end - 1, self.mask.height);
            let pixels = || {
                let columns = columns.clone();
                let all = rows.clone().flat_map(move |row| columns.clone().map(move |column| (column, row)));
                all.map(|(column, row)| self.pixels[row * self.mask.width as usize + column])
            };
            let tissue = pixels().filter(|&value| value != 0).count() as f64 / pixels().count() as f64;
            let _ = writeln!(table, "{},{},{},{},{tissue:.4}", x.start, y.start, x.end - x.start, y.end - y.start);
        }
        table
    }
}

fn glass_by_otsu(histogram: &Histogram) -> RangeInclusive<u8> {
    0..=threshold(histogram)
}

/// The saturations around the commonest low one. Pale blue on yellowish glass is less saturated than the glass.
fn glass_by_mode(histogram: &Histogram) -> RangeInclusive<u8> {
    let mode = (0..=PALE_GLASS_MAX).max_by_key(|saturation| histogram[usize::from(*saturation)]).unwrap_or(0);
    mode.saturating_sub(PALE_GLASS_NOISE)..=mode + PALE_GLASS_NOISE
}

pub(crate) fn threshold(histogram: &Histogram) -> u8 {
    match otsu::split(histogram) {
        Some(split) if split.mean_high - split.mean_low >= CONTRAST_MIN => {
            split.threshold.clamp(*THRESHOLD_RANGE.start(), *THRESHOLD_RANGE.end())
        }
        _ => THRESHOLD_FALLBACK,
    }
}

/// Applies a 3 × 3 median to a mask of 0 and 255, removing single specks and holes. Edge pixels are replicated.
fn median(mask: &mut [u8], columns: usize) {
    let rows = mask.len() / columns.max(1);
    let sums = |row: &[u8]| -> Vec<u8> {
        let bit = |i: usize| row[i] & 1;
        (0..columns).map(|i| bit(i.saturating_sub(1)) + bit(i) + bit((i + 1).min(columns - 1))).collect()
    };
    if rows == 0 {
        return;
    }
    let mut above = sums(&mask[..columns]);
    let mut here = above.clone();
    for y in 0..rows {
        let next = (y + 1).min(rows - 1) * columns;
        let below = sums(&mask[next..next + columns]);
        for (x, cell) in mask[y * columns..(y + 1) * columns].iter_mut().enumerate() {
            *cell = if above[x] + here[x] + below[x] > 4 { u8::MAX } else { 0 };
        }
        above = here;
        here = below;
    }
}

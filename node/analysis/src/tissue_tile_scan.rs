//! Shared driver of the analyses that read the tissue tile by tile.
//!
//! It calibrates the slide, then reads only the tiles with tissue.

use crate::{
    calibration::Calibration,
    counter_grid::{CellCounts, CellGrid},
    drawn_region::Region,
    error::AnalysisError,
    kind::Analysis,
    partial_result::{PartialResult, PartialResults},
    request::Request,
    scaled_slide::{ScaledSlide, TileBlock},
    sharding::{self, SlideShard},
    slide_size::size,
};
use microtome_slide::{Rgb, Slide, SlideError};
use std::{
    collections::BTreeMap,
    ops::{ControlFlow, Range},
};

/// Tiles within this many view pixels of tissue are read too.
const MARGIN: u32 = 32;
/// Cost of a tile with tissue, relative to a tile of bare glass.
const TISSUE_COST: u64 = 64;
/// Fraction of the progress assigned to tissue detection.
const DETECTION_FRACTION: f64 = 0.1;
/// Lanes of blocks that a thread follows side by side. At 1 µm, they span a whole glass slide.
const LANES_AT_ONCE: usize = 8;

/// A slide being analysed, with its tissue mask.
#[derive(Debug)]
pub(crate) struct Survey<'a> {
    slide: &'a Slide,
    pub(crate) view: ScaledSlide,
    pub(crate) grid: CellGrid,
    calibration: &'a Calibration,
    /// Whether all of the region counts as tissue, except for ink.
    trusts_region: bool,
    region: Option<&'a Region>,
    /// For each tile, row by row, whether there is tissue in it or near it.
    near_tissue: Vec<bool>,
}

/// The per-block step of an analysis.
pub(crate) trait BlockCounter<const N: usize> {
    /// Returns the counts for a block, which is often, but not always, below the previous one.
    fn count_block(&mut self, survey: &Survey<'_>, block: &TileBlock) -> Result<CellCounts<N>, AnalysisError>;
}

/// Measures one shard. Each thread calls `new_counter` to get a [`BlockCounter`] for each lane.
pub(crate) fn measure<const N: usize, L: BlockCounter<N>>(
    analysis: Analysis,
    request: &Request<'_>,
    view: ScaledSlide,
    shard: SlideShard,
    step: &mut dyn FnMut(f64) -> ControlFlow<()>,
    new_counter: impl Fn(&ScaledSlide, &Calibration) -> L + Sync,
) -> Result<PartialResult, AnalysisError> {
    shard.check()?;
    let mut detecting = |done: f64| step(DETECTION_FRACTION * done);
    // Missing pale tissue would lose negative cells, and so raise the score.
    let trusts_region = analysis == Analysis::Ihc && request.region.is_some();
    let survey = Survey::new(request, request.calibrate(&mut detecting)?, view, trusts_region);
    let blocks = survey.view.blocks();
    let costs: Vec<u64> = blocks.iter().map(|block| survey.cost(block)).collect();
    let range = shard.block_range(&costs);
    let mut step = |done: f64| step(DETECTION_FRACTION + (1.0 - DETECTION_FRACTION) * done);
    let rows = survey.view.rows as usize;
    let order = in_file_order(range.clone(), rows);
    let costs: Vec<_> = order.iter().map(|block| costs[*block]).collect();
    let found = sharding::map_blocks(0..order.len(), &costs, &mut step, || {
        let (mut counters, new_counter, survey, blocks, order) =
            ([const { None }; LANES_AT_ONCE], &new_counter, &survey, &blocks, &order);
        move |nth: usize| {
            let block: &TileBlock = &blocks[order[nth]];
            if !block.columns.clone().any(|column| survey.is_near_tissue(column, block.row)) {
                return Ok(Vec::new());
            }
            let counter = counters[order[nth] / rows % LANES_AT_ONCE]
                .get_or_insert_with(|| new_counter(&survey.view, survey.calibration));
            Ok(counter.count_block(survey, block)?.to_bytes())
        }
    })?;
    let results: Vec<_> = BTreeMap::from_iter(order.into_iter().zip(found)).into_values().collect();
    Ok(PartialResult::new(analysis, request.slide, blocks.len(), range.start, &results))
}

/// Files have their tiles row by row.
fn in_file_order(blocks: Range<usize>, rows: usize) -> Vec<usize> {
    let mut order = Vec::from_iter(blocks);
    order.sort_by_key(|block| (block / rows / LANES_AT_ONCE, block % rows));
    order
}

/// Sums the counts of all blocks.
pub(crate) fn merge_counts<const N: usize>(
    analysis: Analysis,
    slide: &Slide,
    view: &ScaledSlide,
    parts: Vec<PartialResult>,
) -> Result<CellCounts<N>, AnalysisError> {
    let parts = PartialResults::new(analysis, slide, view.blocks().len(), parts)?;
    CellCounts::merged(CellGrid::new(slide), parts.findings())
}

impl<'a> Survey<'a> {
    fn new(request: &Request<'a>, calibration: &'a Calibration, view: ScaledSlide, trusts_region: bool) -> Self {
        let Request { slide, region, .. } = *request;
        let around = |axis: usize, tile: u32, side: u32| {
            let pixels = view.pixels(tile..tile + 1, side);
            view.on_slide(axis, pixels.start.saturating_sub(MARGIN))..view.on_slide(axis, pixels.end + MARGIN)
        };
        let tiles = (0..view.rows).flat_map(|row| (0..view.columns).map(move |column| (column, row)));
        let near_tissue = tiles
            .map(|(column, row)| {
                let x = around(0, column, view.width);
                let y = around(1, row, view.height);
                region.is_none_or(|region| region.may_overlap(&x, &y))
                    && (trusts_region
                        || calibration.mask.has_tissue_in([x.start, y.start, x.end - x.start, y.end - y.start]))
            })
            .collect();
        Self { slide, grid: CellGrid::new(slide), view, calibration, trusts_region, region, near_tissue }
    }

    fn cost(&self, block: &TileBlock) -> u64 {
        block.columns.clone().map(|column| if self.is_near_tissue(column, block.row) { TISSUE_COST } else { 1 }).sum()
    }

    fn is_near_tissue(&self, column: u32, row: u32) -> bool {
        self.near_tissue[row as usize * self.view.columns as usize + column as usize]
    }

    /// Reads a tile. Returns `None` if there is no tissue in or near it.
    pub(crate) fn tile(&self, column: u32, row: u32) -> Result<Option<Rgb>, SlideError> {
        if self.is_near_tissue(column, row) { self.view.tile(self.slide, column, row).map(Some) } else { Ok(None) }
    }

    /// Whether a pixel of the view is tissue in the analysed region.
    pub(crate) fn is_tissue(&self, x: u32, y: u32) -> bool {
        let centre = self.view.centre([x, y]);
        (self.trusts_region || self.calibration.mask.at(centre).is_tissue())
            && self.region.is_none_or(|region| region.contains_point(centre))
    }

    /// Whether a point of level 0 is on the slide and in the region, and not left out.
    pub(crate) fn covers(&self, [x, y]: [f64; 2]) -> bool {
        let (width, height) = size(self.slide);
        if self.calibration.leaves_out([x, y], self.trusts_region) {
            return false;
        }
        x < width as f64 && y < height as f64 && self.region.is_none_or(|region| region.contains_point([x, y]))
    }

    /// Creates zeroed counts for the cells that overlap a rectangle of the view.
    pub(crate) fn counts<const N: usize>(&self, x: Range<u32>, y: Range<u32>) -> CellCounts<N> {
        let pixels = |axis: usize, side: Range<u32>| {
            self.view.on_slide(axis, side.start)..self.view.on_slide(axis, side.end) + 1
        };
        CellCounts::over(self.grid, pixels(0, x), pixels(1, y))
    }

    /// Splits a horizontal range of view pixels at cell boundaries.
    pub(crate) fn runs(&self, mut x: Range<u32>) -> impl Iterator<Item = Range<u32>> {
        std::iter::from_fn(move || {
            let start = x.next()?;
            let border = (self.view.on_slide(0, start) + 1).next_multiple_of(self.grid.side);
            x.start = ((border as f64 / self.view.scale[0]).ceil() as u32).clamp(x.start, x.end);
            Some(start..x.start)
        })
    }

    /// Adds the tissue pixels in a rectangle of the view to each cell's first counter, sampling one pixel per `step` ×
    /// `step` square.
    pub(crate) fn count_tissue<const N: usize>(
        &self,
        counts: &mut CellCounts<N>,
        x: Range<u32>,
        y: Range<u32>,
        step: u32,
    ) {
        for y in (y.start.next_multiple_of(step)..y.end).step_by(step as usize) {
            for x in (x.start.next_multiple_of(step)..x.end).step_by(step as usize) {
                if self.is_tissue(x, y) {
                    counts.at_pixel(&self.view, x, y)[0] += u64::from(step * step);
                }
            }
        }
    }
}

/// Converts a number of view pixels to square millimetres, if the slide's pixel size is known.
pub(crate) fn mm2(slide: &Slide, view: &ScaledSlide, pixels: u64) -> Option<f64> {
    slide.mpp().map(|(x, y)| pixels as f64 / view.pixels_in(1) * x * y / 1e6)
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_shard_reads_its_blocks_row_by_row() {
        assert_eq!(super::in_file_order(1..8, 3), [3, 6, 1, 4, 7, 2, 5]);
    }
}

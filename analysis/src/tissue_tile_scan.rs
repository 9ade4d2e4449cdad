//! Shared driver of the analyses that read the tissue tile by tile.
//!
//! It first detects tissue on a low-resolution level, then reads only the tiles with tissue. Every shard repeats the
//! full tissue detection, which reads the whole slide if it has no low-resolution level.

use crate::{
    Analysis, AnalysisError, PartialResult, Region, SlideShard,
    counter_grid::{CellCounts, CellGrid},
    partial_result::{PartialResults, size},
    scaled_slide::{ScaledSlide, TileBlock},
    sharding,
    tissue::Tissue,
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
    /// `None` if the whole region counts as tissue.
    tissue: Option<Tissue>,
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
    slide: &Slide,
    view: ScaledSlide,
    region: Option<&Region>,
    shard: SlideShard,
    step: &mut dyn FnMut(f64) -> ControlFlow<()>,
    new_counter: impl Fn(&ScaledSlide) -> L + Sync,
) -> Result<PartialResult, AnalysisError> {
    shard.check()?;
    let mut detecting = |done: f64| step(DETECTION_FRACTION * done);
    // Missing pale tissue would lose negative cells, and so raise the score.
    let tissue = match (analysis, region) {
        (Analysis::Ihc, Some(_)) => None,
        (Analysis::Ihc, None) => Some(Tissue::find_pale(slide, &mut detecting)?),
        _ => Some(Tissue::find(slide, &mut detecting)?),
    };
    let survey = Survey::new(slide, view, tissue, region);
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
            let counter = counters[order[nth] / rows % LANES_AT_ONCE].get_or_insert_with(|| new_counter(&survey.view));
            Ok(counter.count_block(survey, block)?.to_bytes())
        }
    })?;
    let results: Vec<_> = BTreeMap::from_iter(order.into_iter().zip(found)).into_values().collect();
    Ok(PartialResult::new(analysis, slide, blocks.len(), range.start, &results))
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
    fn new(slide: &'a Slide, view: ScaledSlide, tissue: Option<Tissue>, region: Option<&'a Region>) -> Self {
        let around = |tile: u32, side: u32| {
            let pixels = view.pixels(tile..tile + 1, side);
            u64::from(pixels.start.saturating_sub(MARGIN)) * view.scale..u64::from(pixels.end + MARGIN) * view.scale
        };
        let tiles = (0..view.rows).flat_map(|row| (0..view.columns).map(move |column| (column, row)));
        let near_tissue = tiles
            .map(|(column, row)| {
                let (x, y) = (around(column, view.width), around(row, view.height));
                region.is_none_or(|region| region.may_overlap(&x, &y))
                    && tissue.as_ref().is_none_or(|tissue| tissue.is_in(&x, &y))
            })
            .collect();
        Self { slide, grid: CellGrid::new(slide), view, tissue, region, near_tissue }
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
        let scale = self.view.scale;
        self.tissue.as_ref().is_none_or(|tissue| tissue.is_at(u64::from(x) * scale, u64::from(y) * scale))
            && self.region.is_none_or(|region| region.contains(x, y, scale as f64))
    }

    /// Whether a point of level 0 is on the slide and in the region.
    pub(crate) fn covers(&self, [x, y]: [f64; 2]) -> bool {
        let (width, height) = size(self.slide);
        x < width as f64 && y < height as f64 && self.region.is_none_or(|region| region.contains_point([x, y]))
    }

    /// Creates zeroed counts for the cells that overlap a rectangle of the view.
    pub(crate) fn counts<const N: usize>(&self, x: Range<u32>, y: Range<u32>) -> CellCounts<N> {
        let pixels = |side: Range<u32>| u64::from(side.start) * self.view.scale..u64::from(side.end) * self.view.scale;
        CellCounts::over(self.grid, pixels(x), pixels(y))
    }

    /// Splits a horizontal range of view pixels at cell boundaries.
    pub(crate) fn runs(&self, x: Range<u32>) -> impl Iterator<Item = Range<u32>> {
        let side = (self.grid.side / self.view.scale) as u32;
        let cells = x.start / side..x.end.div_ceil(side);
        cells.map(move |cell| x.start.max(cell * side)..x.end.min((cell + 1) * side))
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
                    counts.at(u64::from(x) * self.view.scale, u64::from(y) * self.view.scale)[0] +=
                        u64::from(step * step);
                }
            }
        }
    }
}

/// Converts a number of view pixels to square millimetres, if the slide's pixel size is known.
pub(crate) fn mm2(slide: &Slide, view: &ScaledSlide, pixels: u64) -> Option<f64> {
    let side = view.scale as f64 / 1e3;
    slide.mpp().map(|(x, y)| pixels as f64 * side * x * side * y)
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_shard_reads_its_blocks_row_by_row() {
        assert_eq!(super::in_file_order(1..8, 3), [3, 6, 1, 4, 7, 2, 5]);
    }
}

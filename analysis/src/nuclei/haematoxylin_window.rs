//! A sliding window of haematoxylin values that moves down the slide one tile row at a time. It overlaps the tiles
//! above and to the left, so nuclei that cross tiles are seen whole and few tiles are read twice.
//!
//! A block owns the nuclei whose peaks are in its area shifted up and left by [`REACH`], because their surroundings
//! have already been read. At the slide's edges, that area ends at the edge.

use super::{
    COUNTS, NUCLEI,
    contrast::{Contrast, SURROUNDINGS},
    haematoxylin::Haematoxylin,
    watershed::BlobDetector,
};
use crate::{
    counter_grid::CellCounts,
    scaled_slide::{ScaledSlide, TileBlock},
    tissue_tile_scan::{BlockCounter, Survey},
};
use microtome_slide::{Rgb, SlideError};
use std::ops::Range;

/// Maximum radius of a nucleus around its peak, in pixels. Anything beyond it is ignored.
const NUCLEUS_RADIUS: usize = 12;
/// Margin required around a peak.
const REACH: usize = SURROUNDINGS + NUCLEUS_RADIUS;
/// Rows that are kept from above, and columns from the left.
const OVERLAP: usize = 2 * REACH;
/// Width of the strips in which nuclei are detected, chosen to fit in the CPU cache.
const STRIP_WIDTH: usize = 512;
/// Sampling step for tissue, in pixels.
const TISSUE_STEP: u32 = 4;

/// Haematoxylin values of a block and its margins.
#[derive(Debug)]
pub(super) struct Band {
    haematoxylin: Haematoxylin,
    /// The previously processed block.
    last: Option<TileBlock>,
    /// Rows of `width` pixels: the overlap from above, the block, and blank padding for the slide's bottom edge.
    pixels: Vec<u8>,
    width: usize,
    tile: usize,
    contrast: Contrast,
    blobs: BlobDetector,
}

impl Band {
    pub(super) fn new(view: &ScaledSlide) -> Self {
        Self {
            haematoxylin: Haematoxylin::new(),
            last: None,
            pixels: Vec::new(),
            width: 0,
            tile: view.tile as usize,
            contrast: Contrast::default(),
            blobs: BlobDetector::default(),
        }
    }

    /// Moves to a block. Reads the block above first, unless it was the previous one.
    fn go_to(&mut self, survey: &Survey<'_>, block: &TileBlock) -> Result<(), SlideError> {
        let above = block.row.checked_sub(1).map(|row| TileBlock { columns: block.columns.clone(), row });
        if self.last.is_none() || self.last != above {
            self.width = OVERLAP + block.columns.len() * self.tile + REACH;
            self.pixels.clear();
            self.pixels.resize(self.width * (OVERLAP + self.tile + REACH), 0);
            if let Some(above) = above {
                self.read(survey, &above)?;
            }
        }
        self.read(survey, block)?;
        self.last = Some(block.clone());
        Ok(())
    }

    /// Keeps the last rows and reads the next ones, with the last columns of the tile on the left.
    fn read(&mut self, survey: &Survey<'_>, block: &TileBlock) -> Result<(), SlideError> {
        let (read, kept) = (self.tile * self.width, OVERLAP * self.width);
        self.pixels.copy_within(read..read + kept, 0);
        self.pixels[kept..].fill(0);
        if let Some(left) = block.columns.start.checked_sub(1)
            && let Some(tile) = survey.tile(left, block.row)?
        {
            self.put(&tile, self.tile - OVERLAP, 0);
            tile.done();
        }
        for (nth, column) in block.columns.clone().enumerate() {
            if let Some(tile) = survey.tile(column, block.row)? {
                self.put(&tile, 0, OVERLAP + nth * self.tile);
                tile.done();
            }
        }
        Ok(())
    }

    /// Whether there is no haematoxylin at all in these columns.
    fn is_glass(&self, columns: &Range<usize>) -> bool {
        let mut rows = self.pixels.chunks_exact(self.width).map(|row| &row[columns.clone()]);
        rows.all(|row| row.iter().fold(0, |any, &pixel| any | pixel) == 0)
    }

    /// Writes a tile's haematoxylin, starting at its column `from`, to the band's column `at`.
    fn put(&mut self, tile: &Rgb, from: usize, at: usize) {
        let rows = self.pixels.chunks_exact_mut(self.width).skip(OVERLAP);
        for (row, pixels) in rows.zip(tile.data.chunks_exact(tile.width as usize * 3)) {
            let pixels = &pixels.as_chunks().0[from..];
            row[at..].iter_mut().zip(pixels).for_each(|(to, &pixel)| *to = self.haematoxylin.of(pixel));
        }
    }
}

impl BlockCounter<COUNTS> for Band {
    fn count_block(&mut self, survey: &Survey<'_>, block: &TileBlock) -> Result<CellCounts<COUNTS>, SlideError> {
        self.go_to(survey, block)?;
        let view = &survey.view;
        let across = BlockAxis::new(view.pixels(block.columns.clone(), view.width), view.width);
        let down = BlockAxis::new(view.pixels(block.row..block.row + 1, view.height), view.height);
        let mut counts = survey.counts(across.owned.start..across.block.end, down.owned.start..down.block.end);
        survey.count_tissue(&mut counts, across.block.clone(), down.block.clone(), TISSUE_STEP);

        let rows = down.in_band(down.owned.clone(), NUCLEUS_RADIUS);
        for start in across.owned.clone().step_by(STRIP_WIDTH) {
            let strip = start..(start + STRIP_WIDTH as u32).min(across.owned.end);
            let columns = across.in_band(strip.clone(), NUCLEUS_RADIUS);
            if self.is_glass(&columns) {
                continue;
            }
            let contrast = self.contrast.of(&self.pixels, self.width, columns.clone(), rows.clone());
            self.blobs.find(contrast, columns.len(), |column, row| {
                let (x, y) = (across.on_slide(columns.start + column), down.on_slide(rows.start + row));
                if strip.contains(&x) && down.owned.contains(&y) && survey.is_in_region(x, y) {
                    counts.at(u64::from(x) * view.scale, u64::from(y) * view.scale)[NUCLEI] += 1;
                }
            });
        }
        Ok(counts)
    }
}

/// A block's extent along one axis. Converts between slide and band coordinates.
#[derive(Debug)]
struct BlockAxis {
    /// The pixels of its tiles.
    block: Range<u32>,
    /// The range in which this block owns the peaks.
    owned: Range<u32>,
}

impl BlockAxis {
    fn new(block: Range<u32>, slide: u32) -> Self {
        let end = if block.end == slide { slide } else { block.end - REACH as u32 };
        Self { owned: block.start.saturating_sub(REACH as u32)..end, block }
    }

    /// Converts a slide range to a band range, extended by `margin` on both sides.
    fn in_band(&self, pixels: Range<u32>, margin: usize) -> Range<usize> {
        let to_band = |at: u32| (at + OVERLAP as u32 - self.block.start) as usize;
        to_band(pixels.start) - margin..to_band(pixels.end) + margin
    }

    /// Converts a band coordinate to a slide coordinate. Wraps around left of and above the slide.
    fn on_slide(&self, at: usize) -> u32 {
        (self.block.start + at as u32).wrapping_sub(OVERLAP as u32)
    }
}

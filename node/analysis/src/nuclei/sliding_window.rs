//! A sliding window of pixels that moves down the slide one tile row at a time. It overlaps the tiles
//! above and to the left, so nuclei that cross tiles are seen whole and few tiles are read twice.
//!
//! A block owns the nuclei whose peaks are in its area shifted up and left by [`REACH`], because their surroundings
//! have already been read. At the slide's edges, that area ends at the edge.

use super::{
    contrast::{Contrast, SURROUNDINGS},
    found::{COUNTS, NUCLEI},
    outlines::{BlobImage, NUCLEUS_RADIUS},
    record_file::RecordWriter,
    staining::Staining,
    watershed::BlobDetector,
};
use crate::{
    colour_deconvolution::{Stains, UNIT},
    counter_grid::CellCounts,
    error::AnalysisError,
    nucleus::{Nucleus, STEPS_PER_PIXEL},
    scaled_slide::{ScaledSlide, TileBlock},
    tissue_tile_scan::{BlockCounter, Survey},
};
use microtome_slide::{Rgb, SlideError};
use std::ops::Range;

/// Margin required around a peak.
const REACH: usize = SURROUNDINGS + NUCLEUS_RADIUS;
/// Rows that are kept from above, and columns from the left.
const OVERLAP: usize = 2 * REACH;
/// Width of the strips in which nuclei are detected, chosen to fit in the CPU cache.
const STRIP_WIDTH: usize = 512;
/// Sampling step for tissue, in pixels.
const TISSUE_STEP: u32 = 4;

/// The pixels of a block and its margins.
#[derive(Debug)]
pub(super) struct Band<'a> {
    staining: Staining,
    stains: Stains,
    records: &'a RecordWriter,
    /// The previously processed block.
    last: Option<TileBlock>,
    /// Rows of `width` pixels: the overlap from above, the block, and padding for the slide's bottom edge.
    signal: Vec<u8>,
    /// The same pixels as they were read.
    colours: Vec<[u8; 3]>,
    width: usize,
    tile: usize,
    contrast: Contrast,
    blobs: BlobDetector,
}

impl<'a> Band<'a> {
    pub(super) fn new(view: &ScaledSlide, staining: Staining, stains: Stains, records: &'a RecordWriter) -> Self {
        Self {
            stains,
            records,
            last: None,
            signal: Vec::new(),
            colours: Vec::new(),
            width: 0,
            tile: view.tile as usize,
            contrast: Contrast::new(staining.surroundings_max()),
            blobs: BlobDetector::new(staining.limits()),
            staining,
        }
    }

    /// Moves to a block. Reads the block above first, unless it was the previous one.
    fn go_to(&mut self, survey: &Survey<'_>, block: &TileBlock) -> Result<(), SlideError> {
        let above = block.row.checked_sub(1).map(|row| TileBlock { columns: block.columns.clone(), row });
        if self.last.is_none() || self.last != above {
            self.width = OVERLAP + block.columns.len() * self.tile + REACH;
            self.signal.clear();
            self.signal.resize(self.width * (OVERLAP + self.tile + REACH), 0);
            self.colours.resize(self.signal.len(), [0; 3]);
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
        self.signal.copy_within(read..read + kept, 0);
        self.signal[kept..].fill(0);
        self.colours.copy_within(read..read + kept, 0);
        self.colours[kept..].as_flattened_mut().fill(u8::MAX);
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

    /// Whether there is no signal at all in these columns.
    fn is_glass(&self, columns: &Range<usize>) -> bool {
        let mut rows = self.signal.chunks_exact(self.width).map(|row| &row[columns.clone()]);
        rows.all(|row| row.iter().fold(0, |any, &pixel| any | pixel) == 0)
    }

    /// Writes a tile, starting at its column `from`, to the band's column `at`.
    fn put(&mut self, tile: &Rgb, from: usize, at: usize) {
        for (row, pixels) in (OVERLAP..).zip(tile.data.chunks_exact(tile.width as usize * 3)) {
            let (pixels, start) = (&pixels.as_chunks().0[from..], row * self.width + at);
            self.staining.signal(pixels, &mut self.signal[start..]);
            self.colours[start..][..pixels.len()].copy_from_slice(pixels);
        }
    }

    /// Mirrors the signal at the slide's edges. Beside blank padding, any tissue would stand out.
    fn mirror_edges(&mut self, across: &BlockAxis, down: &BlockAxis) {
        for row in self.signal.chunks_exact_mut(self.width) {
            across.mirrored().for_each(|(from, to)| row[to] = row[from]);
        }
        for (from, to) in down.mirrored() {
            self.signal.copy_within(from * self.width..(from + 1) * self.width, to * self.width);
        }
    }

    /// Returns the nuclei whose peaks are in a strip of the block, each with its peak.
    fn detect(&mut self, strip: &Range<u32>, across: &BlockAxis, down: &BlockAxis) -> Vec<([u32; 2], Nucleus)> {
        let (columns, rows) =
            (across.in_band(strip.clone(), NUCLEUS_RADIUS), down.in_band(down.owned.clone(), NUCLEUS_RADIUS));
        if self.is_glass(&columns) {
            return Vec::new();
        }
        let (width, contrast) =
            (columns.len(), self.contrast.of(&self.signal, self.width, columns.clone(), rows.clone()));
        for (y, row) in rows.clone().zip(contrast.chunks_exact_mut(width)) {
            if down.on_slide(y) >= down.slide {
                row.fill(0);
            }
            across.mirrored().filter(|(_, x)| columns.contains(x)).for_each(|(_, x)| row[x - columns.start] = 0);
        }
        self.blobs.find(contrast, width);
        let image = BlobImage { contrast, width, blobs: &self.blobs };
        let sums = image.sums(|[x, y]| self.stains.of(self.colours[(rows.start + y) * self.width + columns.start + x]));
        let origin = [across.on_slide(columns.start), down.on_slide(rows.start)];
        let nuclei = sums.iter().enumerate().filter_map(|(blob, sums)| {
            let peak = [0, 1].map(|axis| origin[axis].wrapping_add(image.peak(blob)[axis] as u32));
            if !strip.contains(&peak[0]) || !down.owned.contains(&peak[1]) {
                return None;
            }
            let centre = sums.centre();
            let on_slide = |axis: usize| f64::from(origin[axis].cast_signed()) + f64::from(centre[axis]) + 0.5;
            Some((
                peak,
                Nucleus {
                    centre: [0, 1].map(|axis| (on_slide(axis) * f64::from(STEPS_PER_PIXEL)) as u32),
                    stains: sums.stains.map(|sum| (f64::from(sum) * UNIT * 1e3 / f64::from(sums.pixels)) as u16),
                    radii: image.radii(blob, centre),
                },
            ))
        });
        nuclei.collect()
    }
}

impl BlockCounter<COUNTS> for Band<'_> {
    fn count_block(&mut self, survey: &Survey<'_>, block: &TileBlock) -> Result<CellCounts<COUNTS>, AnalysisError> {
        self.go_to(survey, block)?;
        let view = &survey.view;
        let across = BlockAxis::new(view.pixels(block.columns.clone(), view.width), view.width);
        let down = BlockAxis::new(view.pixels(block.row..block.row + 1, view.height), view.height);
        self.mirror_edges(&across, &down);
        let mut counts = survey.counts(across.owned.start..across.block.end, down.owned.start..down.block.end);
        survey.count_tissue(&mut counts, across.block.clone(), down.block.clone(), TISSUE_STEP);

        let mut records = Vec::new();
        for start in across.owned.clone().step_by(STRIP_WIDTH) {
            for ([x, y], nucleus) in
                self.detect(&(start..(start + STRIP_WIDTH as u32).min(across.owned.end)), &across, &down)
            {
                if survey.covers(nucleus.position(view.scale)) {
                    counts.at_pixel(view, x, y)[NUCLEI] += 1;
                    nucleus.append_to(&mut records);
                }
            }
        }
        self.records.add(block, &records)?;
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
    /// The slide's extent.
    slide: u32,
}

impl BlockAxis {
    fn new(block: Range<u32>, slide: u32) -> Self {
        let end = if block.end == slide { slide } else { block.end - REACH as u32 };
        Self { owned: block.start.saturating_sub(REACH as u32)..end, block, slide }
    }

    /// Pairs of band coordinates: a pixel near an edge of the slide, and its mirror image beyond that edge.
    fn mirrored(&self) -> impl Iterator<Item = (usize, usize)> {
        let (end, margin) = (OVERLAP + self.block.len(), |is_edge: bool| 0..if is_edge { REACH } else { 0 });
        let before = margin(self.block.start == 0).map(|nth| (OVERLAP + nth, OVERLAP - 1 - nth));
        before.chain(margin(self.block.end == self.slide).map(move |nth| (end - 1 - nth, end + nth)))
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

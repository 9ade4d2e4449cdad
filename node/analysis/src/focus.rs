//! `focus`: finds the sharp and the blurred regions of a slide.
//!
//! Brenner's gradient, the squared difference of nearby pixels, falls with blur but also with pale staining. It is
//! therefore divided by the same measure at four times the distance. In a blurred region brightness changes linearly
//! over such distances, and the ratio is 1/16. At sharp edges most of the change happens within one pixel. The type and
//! strength of the stain cancel out.

use crate::{
    counter_grid::{CellCounts, CellGrid, table_regions},
    error::AnalysisError,
    kind::Analysis,
    output::{ClassOpacity, LegendClass, RenderedOutputs, overlay, rounded, table},
    partial_result::PartialResult,
    request::Request,
    scaled_slide::{ScaledSlide, TileBlock},
    sharding::SlideShard,
    slide_size::size,
    tissue_tile_scan::{self, BlockCounter, Survey, mm2},
};
use fearless_simd::{Level, dispatch};
use microtome_slide::Slide;
use serde_json::json;
use std::ops::ControlFlow;

/// Pixel size in µm, which is about the resolution of a 20× objective.
const PIXEL_UM: f64 = 0.5;
/// Pixel distance of the reference gradient.
const FAR: usize = 4;
/// A cell below this sharpness is blurred. In sharp fields of real slides, 95 % of cells are above 0.8. After a blur
/// with a standard deviation of 0.75 µm, half are below 0.55 and 95 % below 0.75.
const BLURRED_BELOW: f64 = 0.6;
/// Minimum mean squared difference at the far distance for a cell to be measurable. It exceeds the camera noise on bare
/// glass.
const CONTRAST_MIN: f64 = 40.0;
/// Minimum tissue fraction for a cell to be measurable.
const TISSUE_MIN: f64 = 0.25;
/// Sampling step for tissue, in pixels.
const TISSUE_STEP: u32 = 8;

// Indices of the counters in a cell.
const TISSUE: usize = 0;
const NEAR_SQUARES: usize = 1;
const FAR_SQUARES: usize = 2;
const SAMPLES: usize = 3;
const COUNTS: usize = 4;

/// Measures one shard.
pub(crate) fn measure(
    request: &Request<'_>,
    shard: SlideShard,
    step: &mut dyn FnMut(f64) -> ControlFlow<()>,
) -> Result<PartialResult, AnalysisError> {
    tissue_tile_scan::measure(Analysis::Focus, request, view(request.slide), shard, step, |_, _| FocusCounter)
}

pub(crate) fn view(slide: &Slide) -> ScaledSlide {
    ScaledSlide::new(slide, PIXEL_UM)
}

struct FocusCounter;

impl BlockCounter<COUNTS> for FocusCounter {
    fn count_block(&mut self, survey: &Survey<'_>, block: &TileBlock) -> Result<CellCounts<COUNTS>, AnalysisError> {
        let view = &survey.view;
        let down = view.pixels(block.row..block.row + 1, view.height);
        let mut counts = survey.counts(view.pixels(block.columns.clone(), view.width), down.clone());
        for column in block.columns.clone() {
            let Some(tile) = survey.tile(column, block.row)? else { continue };
            let across = view.pixels(column..column + 1, view.width);
            survey.count_tissue(&mut counts, across.clone(), down.clone(), TISSUE_STEP);
            // Skip the last pixels of a tile, which have no far neighbour to the right or below.
            let (level, stride) = (Level::new(), tile.width as usize * 3);
            let inner = across.start..across.end.saturating_sub(FAR as u32).max(across.start);
            for (y, rows) in down.clone().zip(tile.data.windows(stride * (FAR + 1)).step_by(stride)) {
                for run in survey.runs(inner.clone()) {
                    let from = (run.start - across.start) as usize * 3;
                    let [near, far] = dispatch!(level, _ => differences(rows, stride, from, run.len() * 3));
                    let cell = counts.at_pixel(view, run.start, y);
                    cell[NEAR_SQUARES] += u64::from(near);
                    cell[FAR_SQUARES] += u64::from(far);
                    cell[SAMPLES] += run.len() as u64 * 6;
                }
            }
            tile.done();
        }
        Ok(counts)
    }
}

/// Returns the sums of squared differences to the right and lower neighbours at distances 1 and [`FAR`], for `len`
/// samples starting at `from`.
#[inline(always)]
fn differences(rows: &[u8], stride: usize, from: usize, len: usize) -> [u32; 2] {
    let samples = |right: usize, down: usize| &rows[from + right * 3 + down * stride..][..len];
    let square = |a: u8, b: u8| {
        let difference = i16::from(a) - i16::from(b);
        (i32::from(difference) * i32::from(difference)).cast_unsigned()
    };
    let sum = |right: &[u8], below: &[u8]| {
        let here = samples(0, 0).iter();
        here.zip(right).zip(below).map(|((&here, &right), &below)| square(here, right) + square(here, below)).sum()
    };
    [sum(samples(1, 0), samples(0, 1)), sum(samples(FAR, 0), samples(0, FAR))]
}

/// Returns about 0 for a blurred cell, 1 or more for a sharp one, and `None` if the cell is not measurable.
fn sharpness(cell: &[u64; COUNTS], pixels: u64) -> Option<f64> {
    let [tissue, near, far, samples] = cell.map(|count| count as f64);
    let is_measurable = tissue >= TISSUE_MIN * pixels as f64 && samples > 0.0 && far >= CONTRAST_MIN * samples;
    is_measurable.then(|| near / far * (FAR * FAR) as f64 - 1.0)
}

/// Judges one tile of tissue. Returns `None` if it has no structure to judge by.
pub(crate) fn is_blurred(tile: &microtome_slide::Rgb) -> Option<bool> {
    let stride = tile.width as usize * 3;
    let (len, mut sums) = (stride.checked_sub(FAR * 3)?, [0.0; 2]);
    for rows in tile.data.windows(stride * (FAR + 1)).step_by(stride) {
        let [near, far] = differences(rows, stride, 0, len).map(f64::from);
        sums = [sums[0] + near, sums[1] + far];
    }
    // A strong blur leaves little contrast.
    (sums[1] >= CONTRAST_MIN / 2.0 * tile.data.len() as f64)
        .then(|| sums[0] / sums[1] * (FAR * FAR) as f64 - 1.0 < BLURRED_BELOW)
}

fn median(mut values: Vec<f64>) -> Option<f64> {
    values.sort_unstable_by(f64::total_cmp);
    values.get(values.len() / 2).copied()
}

/// Merges the results of all shards.
pub(crate) fn merge(slide: &Slide, parts: Vec<PartialResult>) -> Result<RenderedOutputs, AnalysisError> {
    let view = view(slide);
    let counts = tissue_tile_scan::merge_counts::<COUNTS>(Analysis::Focus, slide, &view, parts)?;
    let grid = CellGrid::new(slide);
    let pixels = view.pixels_in(grid.side.pow(2)) as u64;
    let single: Vec<Option<f64>> = counts.cells().iter().map(|cell| sharpness(cell, pixels)).collect();
    let at = |column: u32, row: u32| single[row as usize * grid.columns as usize + column as usize];
    // A 3 × 3 median, so that a fold, hair or speck of dust does not decide a cell's class.
    let around = |column: u32, row: u32| {
        let near = |at: u32, limit: u32| at.saturating_sub(1)..(at + 2).min(limit);
        at(column, row)?;
        median(near(row, grid.rows).flat_map(|y| near(column, grid.columns).filter_map(move |x| at(x, y))).collect())
    };

    let classes = [
        LegendClass::new(0x0030ff, ClassOpacity::Full, "blurred"),
        LegendClass::new(0x00c0e0, ClassOpacity::Full, "slightly blurred"),
        LegendClass::new(0xb0e000, ClassOpacity::Faint, "sharp"),
    ];
    let class = |sharpness: f64| match sharpness {
        ..0.4 => 0,
        ..BLURRED_BELOW => 1,
        _ => 2,
    };
    let (image, shape) = overlay(grid, &classes, |column, row| around(column, row).map(class))?;
    let table = table(["tissue", "sharpness"], table_regions(slide), |region| {
        let tissue = counts.region(region)[TISSUE] as f64 / region.pixels(&view);
        [Some(tissue.min(1.0)), median(region.cells().filter_map(|(column, row)| at(column, row)).collect())]
    });

    // Fractions are relative to the measurable tissue.
    let (mut measured, mut blurred) = (0, 0);
    for (column, row) in (0..grid.rows).flat_map(|row| (0..grid.columns).map(move |column| (column, row))) {
        if let Some(sharpness) = around(column, row) {
            let tissue = counts.cell(column, row)[TISSUE];
            measured += tissue;
            blurred += if sharpness < BLURRED_BELOW { tissue } else { 0 };
        }
    }
    let fraction = |part: u64| (measured > 0).then(|| rounded(part as f64 / measured as f64, 4));
    let (width, height) = size(slide);
    let result = json!({
        "sharp": fraction(measured - blurred),
        "blurred": fraction(blurred),
        "sharpness": median(single.iter().flatten().copied().collect()).map(|sharpness| rounded(sharpness, 3)),
        "blurred_below": BLURRED_BELOW,
        "measured_mm2": mm2(slide, &view, measured).map(|mm2| rounded(mm2, 4)),
        "width": width,
        "height": height,
        "overlay": shape,
        "legend": classes,
    });
    Ok(RenderedOutputs {
        result,
        image,
        table,
        doubts: Vec::new(),
        places: counts.typical_places(TISSUE),
        cell_files: Vec::new(),
    })
}

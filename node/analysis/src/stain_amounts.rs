//! `stain`: how much haematoxylin and eosin there is, and where.

use crate::{
    colour_deconvolution::{Stains, UNIT},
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
use microtome_slide::Slide;
use serde_json::json;
use std::ops::ControlFlow;

/// Pixel size in µm. It is fine enough that nuclei are not averaged into their surroundings, and coarse enough to read
/// a smaller level.
pub(crate) const PIXEL_UM: f64 = 4.0;
/// Minimum tissue fraction for a cell to be measurable.
const TISSUE_MIN: f64 = 0.1;

// Indices of the counters in a cell. Only tissue pixels are counted.
const TISSUE: usize = 0;
const SUM: [usize; 2] = [1, 2];
const SQUARES: [usize; 2] = [3, 4];
/// Pixels with more haematoxylin than eosin.
const MAINLY_HAEMATOXYLIN: usize = 5;
const COUNTS: usize = 6;

/// Measures one shard.
pub(crate) fn measure(
    request: &Request<'_>,
    shard: SlideShard,
    step: &mut dyn FnMut(f64) -> ControlFlow<()>,
) -> Result<PartialResult, AnalysisError> {
    let view = ScaledSlide::unblurred(request.slide, PIXEL_UM);
    tissue_tile_scan::measure(Analysis::Stain, request, view, shard, step, |_, calibration| {
        StainCounter(Stains::behind(calibration.glass))
    })
}

struct StainCounter(Stains);

impl BlockCounter<COUNTS> for StainCounter {
    fn count_block(&mut self, survey: &Survey<'_>, block: &TileBlock) -> Result<CellCounts<COUNTS>, AnalysisError> {
        let view = &survey.view;
        let down = view.pixels(block.row..block.row + 1, view.height);
        let mut counts = survey.counts(view.pixels(block.columns.clone(), view.width), down.clone());
        for column in block.columns.clone() {
            let Some(tile) = survey.tile(column, block.row)? else { continue };
            let across = view.pixels(column..column + 1, view.width);
            for (y, row) in down.clone().zip(tile.data.chunks_exact(tile.width as usize * 3)) {
                for run in survey.runs(across.clone()) {
                    let cell = counts.at_pixel(view, run.start, y);
                    let pixels = &row.as_chunks().0[(run.start - across.start) as usize..];
                    for (x, &pixel) in run.zip(pixels) {
                        if survey.is_tissue(x, y) {
                            self.add(pixel, cell);
                        }
                    }
                }
            }
            tile.done();
        }
        Ok(counts)
    }
}

impl StainCounter {
    fn add(&self, pixel: [u8; 3], cell: &mut [u64; COUNTS]) {
        let amounts = self.0.of(pixel).map(|amount| u64::from(amount.max(0).cast_unsigned()));
        cell[TISSUE] += 1;
        for (stain, amount) in amounts.into_iter().take(SUM.len()).enumerate() {
            cell[SUM[stain]] += amount;
            cell[SQUARES[stain]] += amount * amount;
        }
        cell[MAINLY_HAEMATOXYLIN] += u64::from(amounts[0] > amounts[1]);
    }
}

/// Returns the mean and the standard deviation of a stain's optical density.
fn mean_and_deviation(counts: &[u64; COUNTS], stain: usize) -> (f64, f64) {
    let pixels = counts[TISSUE].max(1) as f64;
    let mean = counts[SUM[stain]] as f64 / pixels;
    let variance = counts[SQUARES[stain]] as f64 / pixels - mean * mean;
    (mean * UNIT, variance.max(0.0).sqrt() * UNIT)
}

/// Merges the results of all shards.
pub(crate) fn merge(slide: &Slide, parts: Vec<PartialResult>) -> Result<RenderedOutputs, AnalysisError> {
    let view = ScaledSlide::new(slide, PIXEL_UM);
    let counts = tissue_tile_scan::merge_counts::<COUNTS>(Analysis::Stain, slide, &view, parts)?;
    let grid = CellGrid::new(slide);
    let enough = |counts: &[u64; COUNTS], cells: u64| {
        let all = cells * view.pixels_in(grid.side.pow(2)) as u64;
        counts[TISSUE] as f64 >= TISSUE_MIN * all as f64
    };

    let classes = [
        LegendClass::new(0xffb000, ClassOpacity::Full, "hardly any haematoxylin, below 0.1"),
        LegendClass::new(0xd8d800, ClassOpacity::Full, "0.1 to 0.2"),
        LegendClass::new(0x50c878, ClassOpacity::Full, "0.2 to 0.3"),
        LegendClass::new(0x0090c0, ClassOpacity::Full, "0.3 to 0.45"),
        LegendClass::new(0x0030a0, ClassOpacity::Full, "much haematoxylin, from 0.45"),
    ];
    let (image, shape) = overlay(grid, &classes, |column, row| {
        let cell = counts.cell(column, row);
        let (mean, _) = mean_and_deviation(cell, 0);
        enough(cell, 1).then(|| [0.1, 0.2, 0.3, 0.45].iter().filter(|&&limit| mean >= limit).count())
    })?;
    let table = table(["tissue", "haematoxylin", "eosin", "mainly_haematoxylin"], table_regions(slide), |region| {
        let sums = counts.region(region);
        let pixels = sums[TISSUE] as f64;
        let measurable = enough(&sums, 1).then_some(());
        [
            Some((pixels / region.pixels(&view)).min(1.0)),
            measurable.map(|()| mean_and_deviation(&sums, 0).0),
            measurable.map(|()| mean_and_deviation(&sums, 1).0),
            measurable.map(|()| sums[MAINLY_HAEMATOXYLIN] as f64 / pixels),
        ]
    });

    let sums = counts.sums();
    let fraction = sums[MAINLY_HAEMATOXYLIN] as f64 / sums[TISSUE].max(1) as f64;
    let stain = |stain: usize, fraction: f64| {
        let (mean, deviation) = mean_and_deviation(&sums, stain);
        json!({ "mean": rounded(mean, 4), "deviation": rounded(deviation, 4), "share": rounded(fraction, 4) })
    };
    let (width, height) = size(slide);
    let result = json!({
        "haematoxylin": stain(0, fraction),
        "eosin": stain(1, if sums[TISSUE] > 0 { 1.0 - fraction } else { 0.0 }),
        "tissue_mm2": mm2(slide, &view, sums[TISSUE]).map(|mm2| rounded(mm2, 4)),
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

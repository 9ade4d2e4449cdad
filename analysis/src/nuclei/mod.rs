//! `nuclei`: counts nuclei and maps their density.
//!
//! A nucleus is a blob of haematoxylin that stands out from its surroundings. The haematoxylin channel is smoothed and
//! the local mean is subtracted. Each remaining peak counts if it is large enough and a deep enough valley separates it
//! from any higher neighbour. Elongated nuclei with chromatin clumps count once, and touching nuclei separately.
//!
//! Sizes and thresholds were tuned on a public human-annotated data set: 76 glioma fields with 7,000 nuclei (P. Zhang
//! et al., ISBI 2017). On it, precision is 96 % and recall is 86 %. Twice the resolution was no better. On a stored 1
//! µm level, whose chroma resolution is 2 µm, recall was 77 %. Keratin, hair and folds are also dark, and some of their
//! creases are mistaken for nuclei.

mod contrast;
mod haematoxylin;
mod haematoxylin_window;
mod watershed;

use crate::{
    Analysis, AnalysisError, AnalysisOutput, PartialResult, Region, SlideShard,
    counter_grid::{CellCounts, CellGrid, table_regions},
    output::{ClassOpacity, LegendClass, RenderedOutputs, overlay, rounded, table},
    partial_result::size,
    scaled_slide::{ScaledSlide, pixel_um},
    tissue_tile_scan::{self, mm2},
};
use haematoxylin_window::Band;
use microtome_slide::Slide;
use serde_json::json;
use std::{ops::ControlFlow, path::Path};

/// Size of a pixel in µm; all lengths below are in such pixels.
const PIXEL_UM: f64 = 1.0;
/// Minimum tissue fraction for reporting a density. With less, a single nucleus would give a very high one.
const TISSUE_MIN: f64 = 0.1;
/// Boundaries between the density classes, in nuclei per mm².
const STEPS: [f64; 5] = [500.0, 1500.0, 3000.0, 5000.0, 8000.0];

// Indices of the counters in a cell.
const TISSUE: usize = 0;
const NUCLEI: usize = 1;
const COUNTS: usize = 2;

/// See [`Analysis::measure`].
pub(crate) fn measure(
    slide: &Slide,
    region: Option<&Region>,
    shard: SlideShard,
    step: &mut dyn FnMut(f64) -> ControlFlow<()>,
) -> Result<PartialResult, AnalysisError> {
    tissue_tile_scan::measure(
        Analysis::Nuclei,
        slide,
        ScaledSlide::from_finer(slide, PIXEL_UM),
        region,
        shard,
        step,
        Band::new,
    )
}

/// See [`Analysis::merge`].
pub(crate) fn merge(slide: &Slide, parts: Vec<PartialResult>, folder: &Path) -> Result<AnalysisOutput, AnalysisError> {
    let view = ScaledSlide::from_finer(slide, PIXEL_UM);
    let counts = tissue_tile_scan::merge_counts::<COUNTS>(Analysis::Nuclei, slide, &view, parts)?;
    let grid = CellGrid::new(slide);
    // As elsewhere, an unknown pixel size defaults to 0.5 µm.
    let pixel_mm2 = (view.scale as f64 * pixel_um(slide) / 1e3).powi(2);
    let density = |[tissue, nuclei]: [f64; COUNTS], pixels: f64| {
        (tissue >= TISSUE_MIN * pixels).then(|| nuclei / (tissue * pixel_mm2))
    };

    let classes: Vec<LegendClass> = [0xffffb0, 0xd0e850, 0x60c870, 0x00a8a0, 0x0078d8, 0x0018d0]
        .into_iter()
        .enumerate()
        .map(|(class, colour)| {
            let (strength, label) = match class {
                0 => (ClassOpacity::Faint, format!("below {} nuclei per mm²", STEPS[0])),
                _ => (ClassOpacity::Full, format!("from {} per mm²", STEPS[class - 1])),
            };
            LegendClass::new(colour, strength, label)
        })
        .collect();
    let (smooth, cell_pixels) = (smoothed(&counts, grid), (grid.side / view.scale).pow(2) as f64);
    let (image, shape) = overlay(grid, &classes, |column, row| {
        let smooth = smooth[row as usize * grid.columns as usize + column as usize];
        let density = density(smooth, cell_pixels).filter(|_| counts.cell(column, row)[TISSUE] > 0)?;
        Some(STEPS.iter().filter(|&&step| density >= step).count())
    })?;
    let table = table(["tissue", "nuclei", "nuclei_per_mm2"], table_regions(slide), |line| {
        let pixels = line.pixels(view.scale);
        let found = counts.region(line).map(|count| count as f64);
        let tissue = (found[TISSUE] / pixels).min(1.0);
        [Some(tissue), Some(found[NUCLEI]), density(found, pixels).map(|density| rounded(density, 1))]
    });

    let [tissue, nuclei] = counts.sums();
    let tissue_mm2 = mm2(slide, &view, tissue);
    let (width, height) = size(slide);
    let result = json!({
        "nuclei": nuclei,
        "nuclei_per_mm2": tissue_mm2.filter(|&mm2| mm2 > 0.0).map(|mm2| rounded(nuclei as f64 / mm2, 1)),
        "tissue_mm2": tissue_mm2.map(|mm2| rounded(mm2, 4)),
        "width": width,
        "height": height,
        "overlay": shape,
        "legend": classes,
    });
    Ok(RenderedOutputs { analysis: Analysis::Nuclei, result, image, table }.write(folder)?)
}

/// Smooths the counts with a triangular kernel, because a single cell has few nuclei.
fn smoothed(counts: &CellCounts<COUNTS>, grid: CellGrid) -> Vec<[f64; COUNTS]> {
    const WEIGHTS: [f64; 5] = [1.0, 2.0, 3.0, 2.0, 1.0];
    let (columns, rows) = (grid.columns as usize, grid.rows as usize);
    let pass = |from: &[[f64; COUNTS]], along: usize, across: usize, step: usize, stride: usize| {
        let mut to = vec![[0.0; COUNTS]; from.len()];
        for (line, at) in (0..across).flat_map(|line| (0..along).map(move |at| (line, at))) {
            for (weight, near) in WEIGHTS.iter().zip(at..).filter(|(_, near)| (2..along + 2).contains(near)) {
                let near = from[line * stride + (near - 2) * step];
                let into = &mut to[line * stride + at * step];
                into.iter_mut().zip(near).for_each(|(sum, count)| *sum += weight * count / 9.0);
            }
        }
        to
    };
    let single: Vec<_> = counts.cells().iter().map(|cell| cell.map(|count| count as f64)).collect();
    pass(&pass(&single, columns, rows, 1, columns), rows, columns, columns, 1)
}

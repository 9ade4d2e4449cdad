//! `ihc`: scores a nuclear immunostain by the mean optical density of DAB in each nucleus.

mod doubts;
mod hot_spot;

use crate::{
    calibration::Surface,
    counter_grid::{CellCounts, CellGrid, table_regions},
    error::AnalysisError,
    kind::Analysis,
    nuclei::{CellClass, FoundNuclei, square_feature, write_cells},
    output::{ClassOpacity, LegendClass, RenderedOutputs, overlay, percent, rounded, table},
    partial_result::PartialResult,
    request::Request,
    slide_size::size,
};
use serde_json::json;

/// By intensity. QuPath has the same names.
const CLASSES: [CellClass; 4] =
    [("Negative", [0, 120, 255]), ("1+", [255, 215, 0]), ("2+", [255, 130, 0]), ("3+", [230, 0, 0])];
/// The overlay's classes: the least percentage, and the colour.
const PERCENT_CLASSES: [(f64, u32); 5] =
    [(0.0, 0x0078d8), (5.0, 0x60c870), (20.0, 0xffd700), (40.0, 0xff8200), (60.0, 0xe60000)];

/// Merges the results of all shards.
pub(crate) fn merge(request: &Request<'_>, parts: Vec<PartialResult>) -> Result<RenderedOutputs, AnalysisError> {
    let Request { slide, parameters, .. } = *request;
    let (nuclei, grid) = (FoundNuclei::of(Analysis::Ihc, slide, parts)?, CellGrid::new(slide));
    // All nuclei, and the positive ones.
    let (mut counts, mut by_intensity) = (CellCounts::<2>::whole(grid), [0_u64; 4]);
    nuclei.for_each(|nucleus| {
        let ([x, y], intensity) = (nucleus.position(nuclei.view.scale), parameters.intensity(nucleus));
        let [all, positive] = counts.at(x as u64, y as u64);
        *all += 1;
        *positive += u64::from(intensity > 0);
        by_intensity[intensity] += 1;
        Ok(())
    })?;

    let legend = PERCENT_CLASSES
        .map(|(least, colour)| LegendClass::new(colour, ClassOpacity::Full, format!("from {least} % positive")));
    let smooth = counts.smoothed();
    let (image, shape) = overlay(grid, &legend, |column, row| {
        let [all, positive] = smooth[row as usize * grid.columns as usize + column as usize];
        PERCENT_CLASSES
            .iter()
            .rposition(|(least, _)| counts.cell(column, row)[0] > 0 && 100.0 * positive >= least * all)
    })?;
    let table = table(["cells", "positive", "positive_percent"], table_regions(slide), |line| {
        let [all, positive] = counts.region(line);
        [Some(all as f64), Some(positive as f64), percent(positive, all)]
    });
    // In a region, nuclei are also sought where the mask has glass. That is still no tissue.
    let tissue_mm2 = request.calibration()?.mm2(Surface::Tissue);
    let spot = hot_spot::find(request, &nuclei, &counts)?;
    let outline = spot.as_ref().map(|spot| square_feature(request, "Hot spot", [spot.x, spot.y], spot.side));
    let ([all, positive], [negative, weak, moderate, strong], (width, height)) =
        (counts.sums(), by_intensity, size(slide));
    let result = json!({
        "cells": all,
        "positive": positive,
        "negative": negative,
        "weak": weak,
        "moderate": moderate,
        "strong": strong,
        "positive_percent": percent(positive, all),
        "h_score": percent(weak + 2 * moderate + 3 * strong, all),
        "tissue_mm2": slide.mpp().map(|_| rounded(tissue_mm2, 4)),
        "hot_spot": spot,
        "width": width,
        "height": height,
        "overlay": shape,
        "legend": legend,
    });
    let cell_files =
        write_cells(Analysis::Ihc, request, &nuclei, outline, |nucleus| CLASSES[parameters.intensity(nucleus)])?;
    let mut doubts = doubts::about_positives(request, &nuclei, &counts)?;
    doubts.extend(doubts::about_gaps(request, &nuclei)?);
    Ok(RenderedOutputs { result, doubts, image, table, places: counts.typical_places(0), cell_files })
}

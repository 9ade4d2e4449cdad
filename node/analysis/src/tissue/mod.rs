//! `tissue`: how much of a slide is tissue, and where. It reports the mask of the [calibration](crate::calibration).

#[cfg(test)]
mod tests;

use crate::{
    calibration::{Calibration, GLASS_TINT_MAX, Surface},
    colour_sample::spread,
    counter_grid::{CellGrid, REGION_CELLS, TableRegion, table_regions},
    error::AnalysisError,
    kind::Analysis,
    output::{OverlayShape, RenderedOutputs},
    partial_result::{PartialResult, PartialResults},
    request::Request,
    sharding::SlideShard,
    slide_size::size,
};
use microtome_slide::encode;
use serde_json::json;
use std::{fmt::Write as _, ops::ControlFlow};

/// The most pixels along a side of the picture of the mask. The figures do not depend on it.
const PICTURE_SIDE_MAX: f64 = 4096.0;

/// Measures one shard. The calibration is all the work, so the result has no blocks.
pub(crate) fn measure(
    request: &Request<'_>,
    shard: SlideShard,
    step: &mut dyn FnMut(f64) -> ControlFlow<()>,
) -> Result<PartialResult, AnalysisError> {
    shard.check()?;
    request.calibrate(step)?;
    Ok(PartialResult::new(Analysis::Tissue, request.slide, 0, 0, &[]))
}

/// Merges the results of all shards.
pub(crate) fn merge(request: &Request<'_>, parts: Vec<PartialResult>) -> Result<RenderedOutputs, AnalysisError> {
    let slide = request.slide;
    PartialResults::new(Analysis::Tissue, slide, 0, parts)?;
    let calibration = request.calibration()?;
    let mask = &calibration.mask;
    let (width, height) = size(slide);
    let downsample = mask.scale * (width.max(height) as f64 / mask.scale / PICTURE_SIDE_MAX).ceil();
    let sides = [width, height].map(|side| (side as f64 / downsample).ceil() as usize);
    let shape = OverlayShape { width: sides[0] as u32, height: sides[1] as u32, downsample };
    let shares = mask.shares([shape.downsample; 2], sides, request.region, Surface::is_tissue);
    let picture = shares.map(|share| if share >= 0.5 { u8::MAX } else { 0 });
    let mm2 = |surface: Surface| slide.mpp().map(|_| calibration.mm2(surface));
    let result = json!({
        "fraction": (calibration.area_of(Surface::Tissue) / calibration.area).min(1.0),
        "tissue_mm2": mm2(Surface::Tissue),
        "fat_mm2": mm2(Surface::Fat),
        "threshold": GLASS_TINT_MAX,
        "level": mask.level,
        "width": width,
        "height": height,
        "mask": shape,
    });
    let with_tissue = (0..shares.values.len()).filter(|place| shares.values[*place] > 0.0);
    let on_slide = |place: usize| shares.position(place).map(|at| (at as f64 * shape.downsample) as u64);
    Ok(RenderedOutputs {
        doubts: Vec::new(),
        places: spread(with_tissue.map(on_slide)),
        cell_files: Vec::new(),
        result,
        image: encode::png_gray(shape.width, shape.height, &picture.values)?,
        table: table(request, calibration),
    })
}

fn table(request: &Request<'_>, calibration: &Calibration) -> String {
    let grid = CellGrid::new(request.slide);
    let side = grid.side * u64::from(REGION_CELLS);
    let counts = [grid.columns, grid.rows].map(|cells| cells.div_ceil(REGION_CELLS) as usize);
    let shares = calibration.mask.shares([side as f64; 2], counts, request.region, Surface::is_tissue);
    let mut table = "x,y,width,height,tissue\n".to_owned();
    for TableRegion { x, y, .. } in table_regions(request.slide) {
        let tissue = shares.values[(y.start / side) as usize * shares.width + (x.start / side) as usize];
        let _ = writeln!(table, "{},{},{},{},{tissue:.4}", x.start, y.start, x.end - x.start, y.end - y.start);
    }
    table
}

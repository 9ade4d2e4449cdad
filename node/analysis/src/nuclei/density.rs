//! `nuclei`: the number of nuclei, and a map of their density.

use super::{
    cell_files::write_cells,
    found::{COUNTS, FoundNuclei, NUCLEI, TISSUE},
};
use crate::{
    counter_grid::{CellGrid, table_regions},
    error::AnalysisError,
    kind::Analysis,
    output::{ClassOpacity, LegendClass, RenderedOutputs, overlay, rounded, table},
    partial_result::PartialResult,
    pixel_size::PixelSize,
    request::Request,
    slide_size::size,
};
use serde_json::json;

/// Minimum tissue fraction for reporting a density. With less, a single nucleus would give a very high one.
const TISSUE_MIN: f64 = 0.1;
/// Below this mean optical density in the nuclei that were found, many others are too pale.
const HAEMATOXYLIN_MIN: f64 = 0.33;
/// Boundaries between the density classes, in nuclei per mm².
const STEPS: [f64; 5] = [500.0, 1500.0, 3000.0, 5000.0, 8000.0];

/// Merges the results of all shards.
pub(crate) fn merge(request: &Request<'_>, parts: Vec<PartialResult>) -> Result<RenderedOutputs, AnalysisError> {
    let slide = request.slide;
    let all = FoundNuclei::of(Analysis::Nuclei, slide, parts)?;
    let FoundNuclei { view, counts, .. } = &all;
    let grid = CellGrid::new(slide);
    // As elsewhere, an unknown pixel size defaults to 0.5 µm.
    let pixel_mm2 = (PixelSize::of(slide).mean() / 1e3).powi(2) / view.pixels_in(1);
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
    let smooth = counts.smoothed();
    let cell_pixels = view.pixels_in(grid.side.pow(2));
    let (image, shape) = overlay(grid, &classes, |column, row| {
        let smooth = smooth[row as usize * grid.columns as usize + column as usize];
        let density = density(smooth, cell_pixels).filter(|_| counts.cell(column, row)[TISSUE] > 0)?;
        Some(STEPS.iter().filter(|&&step| density >= step).count())
    })?;
    let table = table(["tissue", "nuclei", "nuclei_per_mm2"], table_regions(slide), |line| {
        let pixels = line.pixels(view);
        let found = counts.region(line).map(|count| count as f64);
        let tissue = (found[TISSUE] / pixels).min(1.0);
        [Some(tissue), Some(found[NUCLEI]), density(found, pixels).map(|density| rounded(density, 1))]
    });

    let nuclei = counts.sums()[NUCLEI];
    let tissue_mm2 = all.tissue_mm2(slide);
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
    let cell_files = write_cells(Analysis::Nuclei, request, &all, None, |_| ("Nucleus", [0, 255, 0]))?;
    Ok(RenderedOutputs {
        result,
        image,
        table,
        doubts: Vec::from_iter(about_stain(&all)?),
        places: counts.typical_places(TISSUE),
        cell_files,
    })
}

fn about_stain(nuclei: &FoundNuclei) -> Result<Option<&'static str>, AnalysisError> {
    let mut haematoxylin = 0.0;
    let mut brown = 0.0;
    nuclei.for_each(|nucleus| {
        haematoxylin += nucleus.haematoxylin();
        brown += nucleus.dab();
        Ok(())
    })?;
    Ok(if brown > haematoxylin {
        Some(
            "What was counted is brown rather than blue. The haematoxylin may be weak beside the eosin or a pigment, or the file has red and blue exchanged. Compare the drawn cells with the slide.",
        )
    } else if haematoxylin < HAEMATOXYLIN_MIN * nuclei.counts.sums()[NUCLEI] as f64 {
        Some("The haematoxylin is pale or has faded, so nuclei may be missed. Compare the drawn cells with the slide.")
    } else {
        None
    })
}

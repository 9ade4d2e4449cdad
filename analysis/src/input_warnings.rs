//! Says when a slide is not what an analysis is made for.

use crate::{
    Analysis,
    colour_sample::{Appearance, appearance},
    output::RenderedOutputs,
    scaled_slide::pixel_um,
};
use microtome_slide::{Slide, SlideError};

/// Even fat has more.
const NUCLEI_PER_MM2_MIN: f64 = 150.0;
/// With fewer, a percentage is uncertain by up to ten points from chance alone.
const SCORED_CELLS_MIN: u64 = 100;

pub(crate) fn input_warnings(
    analysis: Analysis,
    slide: &Slide,
    outputs: &RenderedOutputs,
) -> Result<Vec<String>, SlideError> {
    let appearance = if slide.channels().is_empty() { appearance(slide, &outputs.places)? } else { Appearance::Dark };
    let content = about_stain(analysis, appearance, outputs).or_else(|| about_count(analysis, &outputs.result));
    Ok(content.map(str::to_owned).into_iter().chain(about_scale(analysis, slide)).collect())
}

fn about_stain(analysis: Analysis, appearance: Appearance, outputs: &RenderedOutputs) -> Option<&'static str> {
    Some(match (analysis, appearance) {
        (_, Appearance::Dark) => {
            "This looks like fluorescence, but the analysis is made for brightfield slides. Do not use its figures."
        }
        _ if outputs.places.is_empty() => {
            "No stained tissue was found. Check the region, and whether the stain is very pale."
        }
        (_, Appearance::Grey) => {
            "The tissue has almost no colour, but the analysis needs a stain. Do not use its figures."
        }
        (Analysis::Stain | Analysis::Nuclei, Appearance::BlueOrBrown) => {
            "This looks like an immunostain or haematoxylin alone, but the analysis is made for H&E. For DAB, use 'ihc'."
        }
        (Analysis::Ihc, Appearance::Pink) => {
            "This looks like H&E or a red chromogen, but the analysis is made for DAB with haematoxylin. Do not use its score."
        }
        (Analysis::Stain | Analysis::Nuclei | Analysis::Ihc, Appearance::OtherColours) => {
            "The colours are neither those of H&E nor those of DAB. Do not use the figures."
        }
        _ => return None,
    })
}

fn about_count(analysis: Analysis, result: &serde_json::Value) -> Option<&'static str> {
    match analysis {
        Analysis::Nuclei if result["nuclei_per_mm2"].as_f64()? < NUCLEI_PER_MM2_MIN => Some(
            "Hardly any nuclei stand out, so the haematoxylin may have faded. Compare the drawn cells with the slide.",
        ),
        Analysis::Ihc if result["cells"].as_u64()? < SCORED_CELLS_MIN => {
            Some("There are too few cells for a reliable percentage. Score a larger region.")
        }
        _ => None,
    }
}

fn about_scale(analysis: Analysis, slide: &Slide) -> Option<String> {
    let um = pixel_um(slide);
    let um_max = match analysis {
        Analysis::Focus => 0.75,
        Analysis::Nuclei | Analysis::Ihc => 1.1,
        Analysis::Stain => 8.0,
        Analysis::Tissue => f64::INFINITY,
    };
    let stated = slide.mpp().map(|(x, y)| x.max(y));
    match (stated, analysis) {
        (Some(um), _) => (um > um_max).then(|| {
            format!("The scan is too coarse: it has {um:.2} µm per pixel, and the analysis needs {um_max} or less. Scan at a higher magnification.")
        }),
        (None, Analysis::Tissue | Analysis::Stain) => Some("The file states no pixel size, so areas are left out. Give it as the parameter 'mpp'.".to_owned()),
        (None, _) => Some(format!("The file states no pixel size. {um:.2} µm was assumed, so the figures may be far off. Give it as the parameter 'mpp'.")),
    }
}

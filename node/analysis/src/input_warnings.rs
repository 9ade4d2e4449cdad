//! Says when a slide is not what an analysis is made for.

use crate::{
    calibration::{Background, Calibration, HIDDEN_GLASS},
    colour_sample::{self, Appearance, appearance, is_overexposed},
    drawn_region::Region,
    error::AnalysisError,
    kind::Analysis,
    output::RenderedOutputs,
    pixel_size::{HOW_TO_CORRECT, PixelSize},
    request::Request,
};

/// Even fat has more.
const NUCLEI_PER_MM2_MIN: f64 = 150.0;
/// With fewer, a percentage is uncertain by up to ten points from chance alone.
const SCORED_CELLS_MIN: u64 = 100;
const OVEREXPOSED: &str = "The scan is overexposed, so pale tissue and pale nuclei are lost, and stains measure too low. Scan it again with less light, or without an automatic white point.";

pub(crate) fn input_warnings(
    analysis: Analysis,
    request: &Request<'_>,
    outputs: &RenderedOutputs,
) -> Result<Vec<String>, AnalysisError> {
    let calibration = request.calibration()?;
    let mut warnings = calibration.warnings();
    // These look at contrasts, and a picture without an even area is rightly all tissue.
    if matches!(analysis, Analysis::Nuclei | Analysis::Focus)
        && matches!(calibration.overview.background, Background::Hidden { is_bare: false, .. })
    {
        warnings.retain(|warning| warning != HIDDEN_GLASS);
    }
    if calibration.overview.background != Background::Dark {
        warnings.extend(about_glass(analysis, calibration, request.region).map(str::to_owned));
        let pixels = colour_sample::pixels(request, &outputs.places)?;
        if analysis != Analysis::Focus && is_overexposed(&pixels, calibration.glass) {
            warnings.push(OVEREXPOSED.to_owned());
        }
        if let Some(wrong_stain) = about_stain(analysis, appearance(&pixels, calibration.glass), outputs) {
            warnings.insert(0, wrong_stain.to_owned());
        } else {
            warnings.extend(
                outputs.doubts.iter().copied().chain(about_count(analysis, &outputs.result)).map(str::to_owned),
            );
        }
    }
    warnings.extend(about_scale(analysis, calibration.pixel_size));
    Ok(warnings)
}

fn about_glass(analysis: Analysis, calibration: &Calibration, region: Option<&Region>) -> Option<&'static str> {
    match analysis {
        Analysis::Ihc | Analysis::Stain if calibration.has_film(region) => Some(
            "Some glass beside the tissue is grey, from thin ink, a bubble or uneven light. Stains there measure too high. Clean the slide, or choose a region away from it.",
        ),
        Analysis::Nuclei | Analysis::Ihc | Analysis::Tissue if calibration.is_framed(region) => Some(
            "Much of the tissue borders on black that was not scanned, and its rim there may be left out. Crop the black, or choose a region away from it.",
        ),
        Analysis::Tissue if calibration.is_faint() => Some(
            "Much of the tissue is hardly darker than the glass, so some of it may have been missed. Compare the mask with the slide.",
        ),
        _ => None,
    }
}

fn about_stain(analysis: Analysis, appearance: Appearance, outputs: &RenderedOutputs) -> Option<&'static str> {
    Some(match (analysis, appearance) {
        _ if outputs.places.is_empty() => {
            "No stained tissue was found. Check the region, and whether the stain is very pale. What is grey counts as dust."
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

fn about_scale(analysis: Analysis, size: PixelSize) -> Option<String> {
    let um = size.um[0].max(size.um[1]);
    let um_max = match analysis {
        Analysis::Focus => 0.75,
        Analysis::Nuclei | Analysis::Ihc => 1.1,
        Analysis::Stain => 8.0,
        Analysis::Tissue => f64::INFINITY,
    };
    if um <= um_max {
        return None;
    }
    Some(format!(
        "The scan is too coarse: it has {um:.2} µm per pixel, and the analysis needs {um_max} or less. Scan at a higher magnification. Or is that size wrong? {HOW_TO_CORRECT}"
    ))
}

//! The two steps of every analysis: measuring a shard, and merging the partial results.

use crate::{
    error::AnalysisError,
    focus, ihc, input_warnings,
    kind::Analysis,
    nuclei,
    output::{self, AnalysisOutput},
    partial_result::PartialResult,
    request::Request,
    scaled_slide::ScaledSlide,
    sharding::SlideShard,
    stain_amounts, tissue,
};
use microtome_slide::Slide;
use std::ops::ControlFlow;

/// Measures one shard of the slide, with one thread per processor. `step` receives the progress (0 to 1) a few
/// dozen times per second and can cancel the analysis.
///
/// # Errors
/// `Slide` if the slide cannot be read, `Stopped` if `step` cancelled, `Parts` if the shard is invalid.
pub fn measure(
    analysis: Analysis,
    request: &Request<'_>,
    shard: SlideShard,
    step: &mut dyn FnMut(f64) -> ControlFlow<()>,
) -> Result<PartialResult, AnalysisError> {
    match analysis {
        Analysis::Tissue => tissue::measure(request, shard, step),
        Analysis::Stain => stain_amounts::measure(request, shard, step),
        Analysis::Focus => focus::measure(request, shard, step),
        Analysis::Nuclei | Analysis::Ihc => nuclei::measure(analysis, request, shard, step),
    }
}

/// Merges all partial results, given in any order, and writes the outputs. Reads only what the calibration needs, and a few small fields of the slide.
///
/// # Errors
/// `Parts` if a partial result is missing, duplicated or mismatched, `Write` if the files cannot be written.
pub fn merge(
    analysis: Analysis,
    request: &Request<'_>,
    parts: Vec<PartialResult>,
) -> Result<AnalysisOutput, AnalysisError> {
    let Request { slide, region, folder, .. } = *request;
    let mut outputs = match analysis {
        Analysis::Tissue => tissue::merge(request, parts),
        Analysis::Stain => stain_amounts::merge(slide, parts),
        Analysis::Focus => focus::merge(slide, parts),
        Analysis::Nuclei => nuclei::merge(request, parts),
        Analysis::Ihc => ihc::merge(request, parts),
    }?;
    let warnings = input_warnings::input_warnings(analysis, request, &outputs)?;
    outputs.result["method"] = output::method(request, view(analysis, slide).as_ref())?;
    outputs.result["warnings"] = (!warnings.is_empty()).then_some(warnings).into();
    outputs.result["region_mm2"] =
        region.and_then(|region| region.mm2(slide)).map(|mm2| output::rounded(mm2, 6)).into();
    outputs.result["intended_use"] = "For research and teaching. Not certified for diagnosis.".into();
    Ok(outputs.write(analysis, folder)?)
}

/// The slide at the resolution that the analysis works at. `tissue` needs only the calibration.
fn view(analysis: Analysis, slide: &Slide) -> Option<ScaledSlide> {
    match analysis {
        Analysis::Tissue => None,
        Analysis::Stain => Some(ScaledSlide::new(slide, stain_amounts::PIXEL_UM)),
        Analysis::Focus => Some(focus::view(slide)),
        Analysis::Nuclei | Analysis::Ihc => Some(ScaledSlide::from_finer(slide, nuclei::PIXEL_UM)),
    }
}

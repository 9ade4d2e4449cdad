//! Detects nuclei, for `nuclei` and `ihc`.
//!
//! A nucleus is a blob of stain that stands out from its surroundings. The signal is smoothed and
//! the local mean is subtracted. Each remaining peak counts if it is large enough and a deep enough valley separates it
//! from any higher neighbour. Elongated nuclei with chromatin clumps count once, and touching nuclei separately.
//!
//! Limits for H&E were tuned on a public human-annotated data set: 76 glioma fields with 7,000 nuclei (P. Zhang
//! et al., ISBI 2017). On it, precision is 96 % and recall is 86 %. Twice the resolution was no better. On a stored 1
//! µm level, whose chroma resolution is 2 µm, recall was 77 %. Keratin, hair and folds are also dark, and some of their
//! creases are mistaken for nuclei.

mod cell_files;
mod contrast;
mod density;
mod found;
mod haematoxylin;
mod outlines;
mod record_file;
mod sliding_window;
mod staining;
mod watershed;

pub(crate) use cell_files::{CellClass, square_feature, write_cells};
pub(crate) use density::merge;
pub(crate) use found::{FoundNuclei, PIXEL_UM};

use crate::{
    colour_deconvolution::Stains, error::AnalysisError, kind::Analysis, partial_result::PartialResult,
    request::Request, scaled_slide::ScaledSlide, sharding::SlideShard, tissue_tile_scan,
};
use haematoxylin::Haematoxylin;
use record_file::RecordWriter;
use sliding_window::Band;
use staining::Staining;
use std::ops::ControlFlow;

/// Measures one shard.
pub(crate) fn measure(
    analysis: Analysis,
    request: &Request<'_>,
    shard: SlideShard,
    step: &mut dyn FnMut(f64) -> ControlFlow<()>,
) -> Result<PartialResult, AnalysisError> {
    let records = RecordWriter::new(request.folder)?;
    let view = ScaledSlide::from_finer(request.slide, PIXEL_UM);
    let mut part = tissue_tile_scan::measure(analysis, request, view, shard, step, |view, calibration| {
        let staining = match analysis {
            Analysis::Ihc => Staining::immunostain(calibration.palest()),
            _ => Staining::HaematoxylinAndEosin(Box::new(Haematoxylin::behind(calibration.palest()))),
        };
        Band::new(view, staining, Stains::behind(calibration.glass), &records)
    })?;
    part.nuclei = Some(records.finish()?);
    Ok(part)
}

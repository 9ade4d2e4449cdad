//! The built-in slide analyses: tissue, stains, sharpness, nuclei and immunostains.
//!
//! They are pure functions of a slide.
//!
//! Several machines that hold the same slide can split the work. The slide is divided into blocks in a fixed order.
//! [`measure`] processes one [`SlideShard`] of them and returns a [`PartialResult`]. [`merge`] combines all partial
//! results and writes the files. A block's result depends only on the slide, and unsplit runs take the same path, so
//! the output is byte-identical for any number of shards.
//!
//! [`measure`]: Analysis::measure
//! [`merge`]: Analysis::merge
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod calibration;
mod colour_deconvolution;
mod colour_sample;
mod counter_grid;
mod damage;
mod drawn_region;
mod focus;
mod grid;
mod ihc;
mod input_warnings;
mod label_barcodes;
mod nuclei;
mod nucleus;
mod output;
mod partial_result;
mod pixel_size;
mod request;
mod scaled_slide;
mod scan_check;
mod sharding;
mod stain_amounts;
#[cfg(test)]
mod test_slides;
#[cfg(test)]
mod tests;
mod tissue;
mod tissue_tile_scan;
mod varint;

pub use calibration::{Calibration, CalibrationMemo};
pub use damage::with_place;
pub use drawn_region::Region;
pub use label_barcodes::label_barcodes;
pub use microtome_annotation::Geometry;
pub use output::{AnalysisFile, AnalysisOutput};
pub use partial_result::PartialResult;
pub use pixel_size::{PixelSize, SizeSource};
pub use request::{Parameters, Request};
pub use scan_check::{ScanCheck, check_scan, has_overview, holes_at_tissue};
pub use sharding::SlideShard;

use microtome_slide::{Slide, SlideError};
use scaled_slide::ScaledSlide;
use std::{io, ops::ControlFlow};

/// Results state it. Increment it whenever a measurement or the form of partial results changes: merging those of different
/// versions would give an output that neither produces.
pub const VERSION: u8 = 3;

/// An analysis. Each takes one slide, and optionally a region of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Analysis {
    /// How much of the slide is tissue, and where.
    Tissue,
    /// How much haematoxylin and eosin there is, and where.
    Stain,
    /// Where the slide is sharp, and where blurred.
    Focus,
    /// How many nuclei there are, and where they are dense.
    Nuclei,
    /// How many nuclei are positive in an immunostain, and how strongly.
    Ihc,
}

/// Why an analysis failed.
#[derive(Debug, thiserror::Error)]
pub enum AnalysisError {
    /// The caller cancelled the analysis.
    #[error("stopped")]
    Stopped,
    /// The slide cannot be read.
    #[error(transparent)]
    Slide(#[from] SlideError),
    /// The files cannot be written.
    #[error("the outputs cannot be written: {0}")]
    Write(#[from] io::Error),
    /// The partial results are incomplete, or belong to another analysis or slide.
    #[error("the partial results cannot be merged: {0}")]
    Parts(String),
}

impl Analysis {
    /// All analyses.
    pub const ALL: &[Self] = &[Self::Tissue, Self::Stain, Self::Focus, Self::Nuclei, Self::Ihc];

    /// Looks up an analysis by name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|analysis| analysis.name() == name)
    }

    /// The name of its pipeline.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Tissue => "tissue",
            Self::Stain => "stain",
            Self::Focus => "focus",
            Self::Nuclei => "nuclei",
            Self::Ihc => "ihc",
        }
    }

    /// Label for progress displays.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Tissue => "finding tissue",
            Self::Stain => "separating the stains",
            Self::Focus => "measuring sharpness",
            Self::Nuclei => "counting nuclei",
            Self::Ihc => "scoring nuclei",
        }
    }

    /// The slide at the resolution that the analysis works at. `tissue` needs only the calibration.
    fn view(self, slide: &Slide) -> Option<ScaledSlide> {
        match self {
            Self::Tissue => None,
            Self::Stain => Some(ScaledSlide::new(slide, stain_amounts::PIXEL_UM)),
            Self::Focus => Some(focus::view(slide)),
            Self::Nuclei | Self::Ihc => Some(ScaledSlide::from_finer(slide, nuclei::PIXEL_UM)),
        }
    }

    /// Measures one shard of the slide, with one thread per processor. `step` receives the progress (0 to 1) a few
    /// dozen times per second and can cancel the analysis.
    ///
    /// # Errors
    /// `Slide` if the slide cannot be read, `Stopped` if `step` cancelled, `Parts` if the shard is invalid.
    pub fn measure(
        self,
        request: &Request<'_>,
        shard: SlideShard,
        step: &mut dyn FnMut(f64) -> ControlFlow<()>,
    ) -> Result<PartialResult, AnalysisError> {
        match self {
            Self::Tissue => tissue::measure(request, shard, step),
            Self::Stain => stain_amounts::measure(request, shard, step),
            Self::Focus => focus::measure(request, shard, step),
            Self::Nuclei | Self::Ihc => nuclei::measure(self, request, shard, step),
        }
    }

    /// Merges all partial results, given in any order, and writes the outputs. Reads only what the calibration needs, and a few small fields of the slide.
    ///
    /// # Errors
    /// `Parts` if a partial result is missing, duplicated or mismatched, `Write` if the files cannot be written.
    pub fn merge(self, request: &Request<'_>, parts: Vec<PartialResult>) -> Result<AnalysisOutput, AnalysisError> {
        let Request { slide, region, folder, .. } = *request;
        let mut outputs = match self {
            Self::Tissue => tissue::merge(request, parts),
            Self::Stain => stain_amounts::merge(slide, parts),
            Self::Focus => focus::merge(slide, parts),
            Self::Nuclei => nuclei::merge(request, parts),
            Self::Ihc => ihc::merge(request, parts),
        }?;
        let warnings = input_warnings::input_warnings(self, request, &outputs)?;
        outputs.result["method"] = output::method(self, request)?;
        outputs.result["warnings"] = (!warnings.is_empty()).then_some(warnings).into();
        outputs.result["region_mm2"] =
            region.and_then(|region| region.mm2(slide)).map(|mm2| output::rounded(mm2, 6)).into();
        outputs.result["intended_use"] = "For research and teaching. Not certified for diagnosis.".into();
        Ok(outputs.write(self, folder)?)
    }
}

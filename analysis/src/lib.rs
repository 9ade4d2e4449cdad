//! The built-in slide analyses: tissue, stains, sharpness and nuclei.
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

mod colour_deconvolution;
mod counter_grid;
mod drawn_region;
mod focus;
mod label_barcodes;
mod nuclei;
mod output;
mod partial_result;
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

pub use drawn_region::Region;
pub use label_barcodes::label_barcodes;
pub use microtome_annotation::Geometry;
pub use output::{AnalysisFile, AnalysisOutput};
pub use partial_result::PartialResult;
pub use scan_check::{ScanCheck, check_scan};
pub use sharding::SlideShard;

use microtome_slide::{Slide, SlideError};
use std::{io, ops::ControlFlow, path::Path};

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
    pub const ALL: &[Self] = &[Self::Tissue, Self::Stain, Self::Focus, Self::Nuclei];

    /// Looks up an analysis by name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|analysis| analysis.name() == name)
    }

    /// `tissue`, `stain`, `focus` or `nuclei`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Tissue => "tissue",
            Self::Stain => "stain",
            Self::Focus => "focus",
            Self::Nuclei => "nuclei",
        }
    }

    /// Label for progress displays.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Tissue => "finding tissue",
            Self::Stain => "separating the stains",
            Self::Focus => "measuring sharpness",
            Self::Nuclei => "counting nuclei",
        }
    }

    /// Measures one shard of the slide, with one thread per processor. `step` receives the progress (0 to 1) a few
    /// dozen times per second and can cancel the analysis.
    ///
    /// # Errors
    /// `Slide` if the slide cannot be read, `Stopped` if `step` cancelled, `Parts` if the shard is invalid.
    pub fn measure(
        self,
        slide: &Slide,
        region: Option<&Region>,
        shard: SlideShard,
        step: &mut dyn FnMut(f64) -> ControlFlow<()>,
    ) -> Result<PartialResult, AnalysisError> {
        match self {
            Self::Tissue => tissue::measure(slide, shard, step),
            Self::Stain => stain_amounts::measure(slide, region, shard, step),
            Self::Focus => focus::measure(slide, region, shard, step),
            Self::Nuclei => nuclei::measure(slide, region, shard, step),
        }
    }

    /// Merges all partial results, given in any order, and writes an overlay image, a summary and a table to `folder`.
    /// Takes a few seconds at most and reads no pixels from the slide.
    ///
    /// # Errors
    /// `Parts` if a partial result is missing, duplicated or mismatched, `Write` if the files cannot be written.
    pub fn merge(
        self,
        slide: &Slide,
        region: Option<&Region>,
        parts: Vec<PartialResult>,
        folder: &Path,
    ) -> Result<AnalysisOutput, AnalysisError> {
        match self {
            Self::Tissue => tissue::merge(slide, region, parts, folder),
            Self::Stain => stain_amounts::merge(slide, parts, folder),
            Self::Focus => focus::merge(slide, parts, folder),
            Self::Nuclei => nuclei::merge(slide, parts, folder),
        }
    }
}

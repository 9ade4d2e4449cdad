//! The built-in slide analyses: tissue, stains, sharpness, nuclei and immunostains.
//!
//! They are pure functions of a slide.
//!
//! Several machines that hold the same slide can split the work. The slide is divided into blocks in a fixed order.
//! [`measure`] processes one [`SlideShard`] of them and returns a [`PartialResult`]. [`merge`] combines all partial
//! results and writes the files. A block's result depends only on the slide, and unsplit runs take the same path, so
//! the output is byte-identical for any number of shards.
//!
//! A module uses only those in earlier rows:
//!
//! | modules | job |
//! |---|---|
//! | `error`, `kind`, `slide_size`, `pixel_size`, `damage`, `drawn_region`, `nucleus` | plain types and sizes |
//! | `colour_deconvolution`, `grid`, `varint`, `sharding` | arithmetic; shards and threads |
//! | `scaled_slide`, `label_barcodes`, `nucleus_records` | reading pixels, labels and stored nuclei |
//! | `calibration`, `partial_result` | glass and tissue; the result of a shard |
//! | `request` | what an analysis is asked to do |
//! | `colour_sample` | a sample of the tissue's pixels |
//! | `counter_grid` | counts by place |
//! | `tissue_tile_scan`, `output` | the pass over the tissue; results and their files |
//! | `tissue`, `stain_amounts`, `focus`, `nuclei`, `input_warnings` | four analyses; doubts about the slide |
//! | `ihc`, `scan_check` | immunostains; the check of a new scan |
//! | `steps` | measuring and merging, for any analysis |

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod calibration;
mod colour_deconvolution;
mod colour_sample;
mod counter_grid;
mod damage;
mod drawn_region;
mod error;
mod focus;
mod grid;
mod ihc;
mod input_warnings;
mod kind;
mod label_barcodes;
mod nuclei;
mod nucleus;
mod nucleus_records;
mod output;
mod partial_result;
mod pixel_size;
mod request;
mod scaled_slide;
mod scan_check;
mod sharding;
mod slide_size;
mod stain_amounts;
mod steps;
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
pub use error::AnalysisError;
pub use kind::{Analysis, VERSION};
pub use label_barcodes::label_barcodes;
pub use microtome_annotation::Geometry;
pub use output::{AnalysisFile, AnalysisOutput};
pub use partial_result::PartialResult;
pub use pixel_size::{PixelSize, SizeSource};
pub use request::{Parameters, Request};
pub use scan_check::{ScanCheck, check_scan, has_overview, holes_at_tissue};
pub use sharding::SlideShard;
pub use steps::{measure, merge};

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
mod haematoxylin;
mod outlines;
mod record_file;
mod sliding_window;
mod staining;
mod watershed;

pub(crate) use cell_files::{CellClass, square_feature, write_cells};
pub(crate) use density::merge;

use crate::{
    colour_deconvolution::Stains,
    counter_grid::{CellCounts, CellGrid},
    error::AnalysisError,
    kind::Analysis,
    nucleus::{Nucleus, RECORD_LEN},
    partial_result::{PartialResult, PartialResults},
    request::Request,
    scaled_slide::ScaledSlide,
    sharding::SlideShard,
    slide_size::size,
    tissue_tile_scan,
    varint::damaged,
};
use haematoxylin::Haematoxylin;
use microtome_slide::Slide;
use record_file::RecordWriter;
use sliding_window::Band;
use staining::Staining;
use std::{io, ops::ControlFlow};

/// Size of a pixel in µm; all lengths below are in such pixels.
pub(crate) const PIXEL_UM: f64 = 1.0;

// Indices of the counters in a cell.
const TISSUE: usize = 0;
const NUCLEI: usize = 1;
const COUNTS: usize = 2;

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

/// What all shards have found.
pub(crate) struct FoundNuclei {
    pub(crate) view: ScaledSlide,
    counts: CellCounts<COUNTS>,
    parts: PartialResults,
    slide_size: (u64, u64),
}

impl FoundNuclei {
    pub(crate) fn of(analysis: Analysis, slide: &Slide, parts: Vec<PartialResult>) -> Result<Self, AnalysisError> {
        let view = ScaledSlide::from_finer(slide, PIXEL_UM);
        let parts = PartialResults::new(analysis, slide, view.blocks().len(), parts)?;
        let counts = CellCounts::merged(CellGrid::new(slide), parts.findings())?;
        if parts.nuclei().map(|records| records.len() / RECORD_LEN as u64).sum::<u64>() != counts.sums()[NUCLEI] {
            return Err(AnalysisError::Parts(
                "one lacks its nuclei: run again when all nodes have the same version".to_owned(),
            ));
        }
        Ok(Self { view, counts, parts, slide_size: size(slide) })
    }

    /// `None` if the slide's pixel size is unknown.
    pub(crate) fn tissue_mm2(&self, slide: &Slide) -> Option<f64> {
        tissue_tile_scan::mm2(slide, &self.view, self.counts.sums()[TISSUE])
    }

    /// The order does not depend on the number of shards.
    pub(crate) fn for_each(&self, mut take: impl FnMut(&Nucleus) -> io::Result<()>) -> Result<(), AnalysisError> {
        let (width, height) = self.slide_size;
        self.parts.nuclei().try_for_each(|records| {
            records.for_each(|nucleus| {
                let [x, y] = nucleus.position(self.view.scale);
                if x < width as f64 && y < height as f64 { Ok(take(&nucleus)?) } else { Err(damaged()) }
            })
        })
    }
}

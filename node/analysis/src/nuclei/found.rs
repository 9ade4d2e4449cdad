//! The nuclei and counts of all shards, as the merge reads them.

use crate::{
    counter_grid::{CellCounts, CellGrid},
    error::AnalysisError,
    kind::Analysis,
    nucleus::{Nucleus, RECORD_LEN},
    partial_result::{PartialResult, PartialResults},
    scaled_slide::ScaledSlide,
    slide_size::size,
    tissue_tile_scan,
    varint::damaged,
};
use microtome_slide::Slide;
use std::io;

/// Size of a pixel in µm; all lengths of the detector are in such pixels.
pub(crate) const PIXEL_UM: f64 = 1.0;

// Indices of the counters in a cell.
pub(super) const TISSUE: usize = 0;
pub(super) const NUCLEI: usize = 1;
pub(super) const COUNTS: usize = 2;

/// What all shards have found.
pub(crate) struct FoundNuclei {
    pub(crate) view: ScaledSlide,
    pub(super) counts: CellCounts<COUNTS>,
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

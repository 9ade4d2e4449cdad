//! Signs that the glass or the mask of a slide is not to be trusted.

use super::{edges::UNSCANNED_MAX, findings::Calibration, glass, surfaces::Surface};
use crate::{drawn_region::Region, grid::Grid};

/// Under a film that lets less of the light through, a score is several points too high.
const FILM_LIGHT_MAX: f64 = 0.9;
/// A film this near to tissue probably goes on over it.
const FILM_REACH_UM: f64 = 40.0;
/// The least share of the bare glass beside the tissue.
const FILM_SHARE_MIN: f64 = 0.1;
const FILM_CELLS_MIN: usize = 30;
/// If this share of the tissue barely stands out, much more is taken for glass.
const FAINT_SHARE_MAX: f64 = 0.4;
const FRAMED_SHARE_MAX: f64 = 0.05;

impl Calibration {
    /// Whether some of the glass beside the tissue is grey: from thin ink, a bubble or uneven light.
    pub(crate) fn has_film(&self, region: Option<&Region>) -> bool {
        let tint = &self.overview.tint;
        let colours = &self.overview.squares.colours;
        let stained = colours.with(&self.tissue_in(region), |colour, is_tissue| is_tissue && tint.is_coloured(colour));
        let near = stained.grown(self.overview.squares.across(FILM_REACH_UM) + glass::BARE_RADIUS + 1);
        let grey = colours.with(&self.surfaces, |colour, surface| {
            matches!(surface, Surface::Glass | Surface::Tissue) && !tint.is_coloured(colour)
        });
        let beside = glass::bare_cells(colours).with(&near, bool::min).with(&grey, bool::min);
        let limit = FILM_LIGHT_MAX * f64::from(glass::brightness(self.glass));
        let dark = colours.with(&beside, |colour, is_beside| is_beside && f64::from(glass::brightness(colour)) < limit);
        dark.count() >= FILM_CELLS_MIN && dark.count() as f64 > FILM_SHARE_MIN * beside.count() as f64
    }

    /// Whether much of the tissue lies beside black that was not scanned, against which no nucleus stands out.
    pub(crate) fn is_framed(&self, region: Option<&Region>) -> bool {
        let frame = self.overview.squares.colours.with(&self.surfaces, |colour, surface| {
            surface == Surface::Debris && glass::brightest(colour) <= UNSCANNED_MAX
        });
        let tissue = self.tissue_in(region);
        let beside = frame.grown(self.overview.squares.across(FILM_REACH_UM)).with(&tissue, bool::min);
        beside.count() as f64 > FRAMED_SHARE_MAX * tissue.count() as f64
    }

    pub(crate) fn is_faint(&self) -> bool {
        self.area_of(Surface::Faint) > FAINT_SHARE_MAX * self.area_of(Surface::Tissue)
    }

    fn tissue_in(&self, region: Option<&Region>) -> Grid<bool> {
        let mut tissue = self.surfaces.map(|surface| surface == Surface::Tissue);
        if let Some(region) = region {
            for (place, is_tissue) in tissue.values.iter_mut().enumerate() {
                *is_tissue = *is_tissue && region.contains_point(self.overview.squares.centre(place));
            }
        }
        tissue
    }
}

//! What every analysis of a slide starts from: the size of its pixels, the colour of its glass, and where its tissue is.
//!
//! It is a function of the slide alone, so shards, the check of a scan, the viewer and programs all find the same.

mod cells;
mod doubts;
mod fine_mask;
mod glass;
pub(crate) mod holes;
mod ink;
mod overview;
mod pixel_size;
mod surfaces;

use crate::{
    AnalysisError, Region,
    colour_deconvolution::Densities,
    damage::{self, Area},
    grid::Grid,
};
use microtome_slide::{Slide, SlideError};
use overview::Overview;
use std::ops::ControlFlow;
use surfaces::Tint;

pub(crate) use cells::Cells;
pub(crate) use fine_mask::FineMask;
pub(crate) use glass::Background;
pub(crate) use pixel_size::HOW_TO_CORRECT;
pub use pixel_size::{PixelSize, SizeSource};
pub(crate) use surfaces::{GLASS_TINT_MAX, Surface};

pub(crate) const HIDDEN_GLASS: &str = "No bare glass was found, so a grey background was assumed, and the area of tissue and the amounts of stains may be off. Scan some glass with the tissue, and check the white balance.";

/// The calibration of a slide.
#[derive(Debug)]
pub struct Calibration {
    /// The size of its pixels.
    pub pixel_size: PixelSize,
    /// The colour of bare glass.
    pub glass: [u8; 3],
    pub(crate) background: Background,
    pub(crate) cells: Cells,
    pub(crate) surfaces: Grid<Surface>,
    pub(crate) tissue: FineMask,
    pub(crate) unreadable: Vec<Area>,
    /// Tiles at or in the tissue that the file lacks.
    pub(crate) holes: Vec<Area>,
    doubt_about_size: Option<String>,
}

impl Calibration {
    /// Reads a small level, or the whole slide if it has none.
    ///
    /// # Errors
    /// Fails if the disk does. Damaged tiles are marked instead.
    pub fn of(slide: &Slide) -> Result<Self, SlideError> {
        Self::with_progress(slide, &mut |_| ControlFlow::Continue(())).map_err(|error| match error {
            AnalysisError::Slide(error) => error,
            other => std::io::Error::other(other).into(),
        })
    }

    pub(crate) fn with_progress(
        slide: &Slide,
        step: &mut dyn FnMut(f64) -> ControlFlow<()>,
    ) -> Result<Self, AnalysisError> {
        let overview = Overview::read(slide, step)?;
        let cells = Cells::new(slide, &overview);
        let (background, glass) =
            if slide.is_color_image() { glass::find(&cells.colours) } else { (Background::Dark, [u8::MAX; 3]) };
        let ink = if background == Background::Dark {
            None
        } else {
            Some(ink::find(slide, &cells, &Densities::behind(glass))?)
        };
        let tint = Tint::new(&cells, background, glass);
        let mut surfaces = surfaces::sort(&cells, &tint, ink.as_ref());
        for place in overview.unreadable.iter().flat_map(|area| cells.places_in(*area)) {
            surfaces.values[place] = Surface::Unreadable;
        }
        let pixel_size = PixelSize::of(slide);
        let mut found = Self {
            tissue: FineMask::new(&overview, &cells, &surfaces, &tint),
            unreadable: overview.unreadable,
            holes: Vec::new(),
            doubt_about_size: pixel_size.doubt(slide),
            pixel_size,
            glass,
            background,
            cells,
            surfaces,
        };
        found.holes = holes::near_tissue(slide, Some(&found))?;
        Ok(found)
    }

    /// The columns and rows of the mask.
    pub fn mask_size(&self) -> [u32; 2] {
        self.surfaces.sides().map(|side| side as u32)
    }

    /// The mask row by row, as the number of a surface and how often it repeats.
    pub fn mask_runs(&self) -> Vec<[u32; 2]> {
        self.surfaces.values.chunk_by(PartialEq::eq).map(|run| [run[0] as u32, run.len() as u32]).collect()
    }

    /// The glass, or else the palest tissue. Unlike an assumed grey, it follows the tint of the lamp.
    pub(crate) const fn palest(&self) -> [u8; 3] {
        if let Background::Hidden { palest, .. } = self.background { palest } else { self.glass }
    }

    /// Takes a point of level 0.
    pub(crate) fn surface_at(&self, point: [f64; 2]) -> Surface {
        self.surfaces.values[self.cells.place_at(point)]
    }

    /// In a region that a person has drawn, what looks like debris may be trusted to be tissue.
    pub(crate) fn leaves_out(&self, point: [f64; 2], trusts_debris: bool) -> bool {
        let surface = self.surface_at(point);
        surface == Surface::Ink || (surface == Surface::Debris && !trusts_debris)
    }

    pub(crate) fn has_tissue_in(&self, area: Area) -> bool {
        self.cells.places_in(area).any(|place| self.surfaces.values[place] == Surface::Tissue)
    }

    pub(crate) fn mm2(&self, surface: Surface, region: Option<&Region>) -> f64 {
        let is_counted = |place: &usize| {
            self.surfaces.values[*place] == surface
                && region.is_none_or(|region| region.contains_point(self.cells.centre(*place)))
        };
        (0..self.surfaces.values.len()).filter(is_counted).count() as f64 * (self.cells.um / 1e3).powi(2)
    }

    pub(crate) fn unreadable_in(&self, region: Option<&Region>) -> Option<Area> {
        first_in(&self.unreadable, region)
    }

    /// A sentence for each fallback and each doubt that concerns a region, or else the whole slide.
    pub fn warnings(&self, region: Option<&Region>) -> Vec<String> {
        let mut warnings = Vec::new();
        match self.background {
            Background::Glass => {}
            Background::Hidden { .. } => warnings.push(HIDDEN_GLASS.to_owned()),
            Background::Dark => warnings.push("This looks like fluorescence, so its bright parts were taken for tissue. Do not use the figures of an analysis for brightfield.".to_owned()),
        }
        warnings.extend(self.doubt_about_size.clone());
        let ink = self.mm2(Surface::Ink, region);
        if ink > 0.0 {
            warnings.push(format!("{ink:.3} mm² look like pen ink, and were left out with any tissue under them. Check the mask in the slide's details."));
        }
        if let Some(first) = first_in(&self.holes, region) {
            warnings.push(format!(
                "The file lacks tiles in the tissue, which count as glass. The first is at {}.",
                damage::describe(first)
            ));
        }
        if let Some(first) = self.unreadable_in(region) {
            warnings.push(format!(
                "Damaged tiles were left out: {}, the first at {}.",
                self.unreadable.len(),
                damage::describe(first)
            ));
        }
        warnings
    }
}

fn first_in(areas: &[Area], region: Option<&Region>) -> Option<Area> {
    areas.iter().copied().find(|&[x, y, width, height]| {
        region.is_none_or(|region| region.may_overlap(&(x..x + width), &(y..y + height)))
    })
}

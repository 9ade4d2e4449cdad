//! What the calibration of a slide has found, and what it warns of.

use super::{
    cells::Cells,
    glass::Background,
    holes::{self, Surroundings},
    mask::Mask,
    overview::Overview,
    reading::Damage,
    surfaces::Surface,
};
use crate::{
    damage::{self, Area},
    drawn_region::Region,
    grid::Grid,
    pixel_size::PixelSize,
    slide_size::size,
};
use microtome_slide::{Slide, SlideError};
use std::sync::Arc;

pub(crate) const HIDDEN_GLASS: &str = "No bare glass was found, so a grey background was assumed, and the area of tissue and the amounts of stains may be off. Scan some glass with the tissue, and check the white balance.";

/// A square shows what covers this much of it, so that loose cells and thin strokes do not vanish.
const SHOWN_SHARE_MIN: f32 = 0.125;

/// The calibration of a slide, or of a region of it.
#[derive(Debug)]
pub struct Calibration {
    /// The size of its pixels.
    pub pixel_size: PixelSize,
    /// The colour of bare glass.
    pub glass: [u8; 3],
    pub(crate) overview: Arc<Overview>,
    pub(crate) mask: Mask,
    /// What lies in each square of the overview. Faint tissue is tissue here.
    pub(crate) surfaces: Grid<Surface>,
    /// The area of the slide or region, in pixels of level 0.
    pub(crate) area: f64,
    /// The same for each surface but glass.
    areas: [f64; Surface::COUNT],
    pub(crate) unreadable: Vec<Damage>,
    /// Tiles at or in the tissue that the file lacks.
    pub(crate) holes: Vec<Area>,
    doubt_about_size: Option<String>,
}

impl Calibration {
    pub(super) fn new(
        slide: &Slide,
        region: Option<&Region>,
        overview: Arc<Overview>,
        mask: Mask,
    ) -> Result<Self, SlideError> {
        let mut unreadable: Vec<_> = overview.damage.iter().chain(mask.damage()).copied().collect();
        unreadable.retain(|damage| touches(region, damage.area));
        unreadable.sort_by_key(|damage| (damage.area[1], damage.area[0], damage.level));
        unreadable.dedup_by_key(|damage| damage.area);
        let (width, height) = size(slide);
        let pixel_size = PixelSize::of(slide);
        let mut found = Self {
            pixel_size,
            glass: overview.glass,
            surfaces: in_squares(&mask, &overview.squares),
            area: region.map_or(width as f64 * height as f64, Region::area),
            areas: mask.areas(region),
            overview,
            mask,
            unreadable,
            holes: Vec::new(),
            doubt_about_size: pixel_size.doubt(slide),
        };
        let around = Surroundings { overview: &found.overview, mask: &found.mask, surfaces: &found.surfaces };
        found.holes = holes::near_tissue(slide, Some(around))?;
        found.holes.retain(|hole| touches(region, *hole));
        Ok(found)
    }

    /// The columns and rows of the picture of the mask.
    pub fn mask_size(&self) -> [u32; 2] {
        self.surfaces.sides().map(|side| side as u32)
    }

    /// That picture row by row, as the number of a surface and how often it repeats.
    pub fn mask_runs(&self) -> Vec<[u32; 2]> {
        runs(&self.surfaces.map(Surface::kind))
    }

    /// The same with 1 for fat, and 0 for all else.
    pub fn fat_runs(&self) -> Vec<[u32; 2]> {
        runs(&self.surfaces.map(|surface| u32::from(surface == Surface::Fat)))
    }

    /// The share of tissue and fat in each rectangle of a grid, row by row. `sides` are in pixels of level 0.
    pub fn tissue_shares(&self, sides: [f64; 2], counts: [usize; 2]) -> Vec<Vec<f32>> {
        let shares = self.mask.shares(sides, counts, None, |surface| surface.is_tissue() || surface == Surface::Fat);
        shares.values.chunks(shares.width).map(<[f32]>::to_vec).collect()
    }

    /// The glass, or else the palest tissue. Unlike an assumed grey, it follows the tint of the lamp.
    pub(crate) fn palest(&self) -> [u8; 3] {
        if let Background::Hidden { palest, .. } = self.overview.background { palest } else { self.glass }
    }

    /// In a region that a person has drawn, what looks like debris may be trusted to be tissue.
    pub(crate) fn leaves_out(&self, point: [f64; 2], trusts_debris: bool) -> bool {
        let surface = self.mask.at(point);
        surface == Surface::Ink || (surface == Surface::Debris && !trusts_debris)
    }

    /// In pixels of level 0.
    pub(crate) fn area_of(&self, surface: Surface) -> f64 {
        match surface {
            Surface::Glass => (self.area - self.areas.iter().sum::<f64>()).max(0.0),
            Surface::Tissue => self.areas[Surface::Tissue as usize] + self.areas[Surface::Faint as usize],
            other => self.areas[other as usize],
        }
    }

    pub(crate) fn mm2(&self, surface: Surface) -> f64 {
        self.area_of(surface) * self.pixel_size.um[0] * self.pixel_size.um[1] / 1e6
    }

    /// A sentence for each fallback and each doubt that concerns what was calibrated.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        match self.overview.background {
            Background::Glass => {}
            Background::Hidden { .. } => warnings.push(HIDDEN_GLASS.to_owned()),
            Background::Dark => warnings.push("This looks like fluorescence, so its bright parts were taken for tissue. Do not use the figures of an analysis for brightfield.".to_owned()),
        }
        warnings.extend(self.doubt_about_size.clone());
        let ink = self.mm2(Surface::Ink);
        if ink > 0.0 {
            warnings.push(format!("{ink:.3} mm² look like pen ink, and were left out with any tissue under them. Check the mask in the slide's details."));
        }
        if let Some(first) = self.holes.first() {
            warnings.push(format!(
                "The file lacks tiles in the tissue, which count as glass. The first is at {}.",
                damage::describe(*first)
            ));
        }
        if let Some(first) = self.unreadable.first() {
            warnings.push(format!(
                "Damaged tiles were left out: {}, the first at {}.",
                self.unreadable.len(),
                damage::describe(first.area)
            ));
        }
        warnings
    }
}

fn touches(region: Option<&Region>, [x, y, width, height]: Area) -> bool {
    region.is_none_or(|region| region.may_overlap(&(x..x + width), &(y..y + height)))
}

/// Gives each square the surface that covers most of it, apart from glass.
fn in_squares(mask: &Mask, squares: &Cells) -> Grid<Surface> {
    let mut best = squares.colours.map(|_| (SHOWN_SHARE_MIN, Surface::Glass));
    let present = mask.areas(None);
    for shown in [Surface::Debris, Surface::Fat, Surface::Tissue, Surface::Ink, Surface::Unreadable] {
        if shown != Surface::Tissue && present[shown as usize] == 0.0 {
            continue;
        }
        let wants = |surface: Surface| surface == shown || (shown == Surface::Tissue && surface.is_tissue());
        let shares = mask.shares(squares.scale, best.sides(), None, wants);
        best = best.with(&shares, |best, share| if share >= best.0 { (share, shown) } else { best });
    }
    best.map(|(_, surface)| surface)
}

fn runs(numbers: &Grid<u32>) -> Vec<[u32; 2]> {
    numbers.values.chunk_by(PartialEq::eq).map(|run| [run[0], run.len() as u32]).collect()
}

//! Sorts what is not glass into tissue, ink and debris.

use super::{
    cells::Cells,
    glass::{Background, Colour, brightest, darkest, even_cells},
};
use crate::grid::Grid;

/// The highest [`Tint::strength`] of glass. A faint counterstain has little more.
pub(crate) const GLASS_TINT_MAX: u8 = 6;
/// Shadows and stripes are dark too, so darkness counts this much less than colour.
const DARKNESS_DIVISOR: u8 = 6;
/// From this difference between channels, any hue may be a stain.
pub(super) const VIVID_MIN: u8 = 30;
/// Fluorescence is this much brighter than its background.
const SIGNAL_MIN: u8 = 12;
/// Things within twice this distance are judged together, so that a black nucleus among others is no dust.
pub(super) const NEAR_UM: f64 = 24.0;
/// A stroke fades out within this distance.
pub(super) const SMEAR_UM: f64 = 80.0;
/// The least share of coloured cells in tissue, if what is hardly darker than glass is not counted, and if it is.
const COLOURED_SHARE_MIN: f64 = 0.15;
const COLOURED_SHARE_OF_ALL_MIN: f64 = 0.02;
/// Between stained cells, what is this much darker than the glass is unstained cytoplasm.
const CYTOPLASM_DARKNESS_MIN: u8 = 8;
/// The least share of even cells in a stroke of pale ink.
const WASH_SHARE_MIN: f64 = 0.4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Surface {
    Glass,
    Tissue,
    /// Tissue that hardly stands out.
    Faint,
    /// The clear inside of fat cells.
    Fat,
    Ink,
    /// Dust, the edge of the glass or of a bubble, and what was not scanned.
    Debris,
    Unreadable,
}

impl Surface {
    pub(crate) const COUNT: usize = Self::Unreadable as usize + 1;

    pub(crate) const fn is_tissue(self) -> bool {
        matches!(self, Self::Tissue | Self::Faint)
    }

    /// Its number in the API.
    pub(super) const fn kind(self) -> u32 {
        match self {
            Self::Glass | Self::Fat => 0,
            Self::Tissue | Self::Faint => 1,
            Self::Ink => 2,
            Self::Debris => 3,
            Self::Unreadable => 4,
        }
    }
}

/// Compares colours with the background.
#[derive(Debug)]
pub(super) struct Tint {
    /// Each channel's values as they would be behind white glass.
    whitened: [[u8; 256]; 3],
    /// For fluorescence, the brightness of the background.
    black: Option<u8>,
}

impl Tint {
    pub(super) fn new(colours: &Grid<Colour>, background: Background, glass: Colour) -> Self {
        let whitened =
            glass.map(|glass| std::array::from_fn(|value| (value * 255 / usize::from(glass)).min(255) as u8));
        let mut black = None;
        if background == Background::Dark {
            let mut values = colours.map(brightest).values;
            let rank = values.len() / 10;
            black = Some(*values.select_nth_unstable(rank).1);
        }
        Self { whitened, black }
    }

    fn whiten(&self, colour: Colour) -> Colour {
        [0, 1, 2].map(|channel| self.whitened[channel][usize::from(colour[channel])])
    }

    pub(super) fn strength(&self, colour: Colour) -> u8 {
        let colour = self.whiten(colour);
        brightest(colour) - darkest(colour) + (u8::MAX - brightest(colour)) / DARKNESS_DIVISOR
    }

    pub(super) fn stands_out(&self, colour: Colour) -> bool {
        match self.black {
            Some(black) => brightest(colour).saturating_sub(black) >= SIGNAL_MIN,
            None => self.strength(colour) > GLASS_TINT_MAX,
        }
    }

    /// What a colour is before its surroundings are looked at.
    pub(super) fn surface(&self, colour: Colour) -> Surface {
        if self.stands_out(colour) { Surface::Tissue } else { Surface::Glass }
    }

    /// Whether a colour is far from standing out.
    pub(super) fn is_plain(&self, colour: Colour) -> bool {
        match self.black {
            Some(black) => brightest(colour).saturating_sub(black) < SIGNAL_MIN / 4,
            None => self.strength(colour) <= GLASS_TINT_MAX / 2,
        }
    }

    /// Lenses give dark things a little colour, and mounting medium is yellowish.
    pub(super) fn is_coloured(&self, colour: Colour) -> bool {
        let colour = self.whiten(colour);
        let chroma = brightest(colour) - darkest(colour);
        let absorbs_green = brightest(colour) - colour[1] >= GLASS_TINT_MAX / 2;
        chroma >= GLASS_TINT_MAX.max((u8::MAX - brightest(colour)) / DARKNESS_DIVISOR)
            && (absorbs_green || chroma >= VIVID_MIN)
    }
}

/// Takes surfaces in which all that stands out is tissue.
pub(super) fn sort(surfaces: &mut Grid<Surface>, cells: &Cells, tint: &Tint, ink: &Grid<bool>, edges: &Grid<bool>) {
    for patch in ink.clone().patches() {
        let is_edge = 2 * edges.count_in(&patch) > patch.places.len();
        surfaces.fill(&patch, if is_edge { Surface::Debris } else { Surface::Ink });
    }
    *surfaces = surfaces.with(
        edges,
        |surface, is_edge| {
            if is_edge && surface != Surface::Glass { Surface::Debris } else { surface }
        },
    );
    mark_pale_ink(cells, tint, surfaces);
    *surfaces = surfaces.with(&cells.colours, |surface, colour| {
        let is_faint = surface == Surface::Tissue && tint.strength(colour) <= 2 * GLASS_TINT_MAX;
        if is_faint { Surface::Faint } else { surface }
    });
    mark_dust_and_smears(cells, tint, surfaces);
    mark_cytoplasm(cells, tint, surfaces);
}

fn mark_dust_and_smears(cells: &Cells, tint: &Tint, surfaces: &mut Grid<Surface>) {
    let rest = surfaces.map(Surface::is_tissue);
    let near_ink = surfaces.map(|surface| surface == Surface::Ink).grown(cells.across(SMEAR_UM));
    for mut patch in rest.grown(cells.across(NEAR_UM)).patches() {
        patch.places.retain(|place| rest.values[*place]);
        let mut coloured = 0.0;
        let mut dark_grey = 0.0;
        for place in &patch.places {
            if tint.is_coloured(cells.colours.values[*place]) {
                coloured += 1.0;
            } else if surfaces.values[*place] == Surface::Tissue {
                dark_grey += 1.0;
            }
        }
        if coloured < COLOURED_SHARE_MIN * (coloured + dark_grey)
            || coloured < COLOURED_SHARE_OF_ALL_MIN * patch.places.len() as f64
        {
            surfaces.fill(&patch, Surface::Debris);
        } else if near_ink.count_in(&patch) == patch.places.len() {
            surfaces.fill(&patch, Surface::Ink);
        }
    }
}

/// With a light counterstain, only the nuclei stand out.
fn mark_cytoplasm(cells: &Cells, tint: &Tint, surfaces: &mut Grid<Surface>) {
    let between = surfaces.map(Surface::is_tissue).closed(cells.across(NEAR_UM));
    for (place, surface) in surfaces.values.iter_mut().enumerate() {
        if between.values[place]
            && *surface == Surface::Glass
            && u8::MAX - darkest(tint.whiten(cells.colours.values[place])) >= CYTOPLASM_DARKNESS_MIN
        {
            *surface = Surface::Faint;
        }
    }
}

/// Pale blue ink has the hue of haematoxylin, but on bare glass no structure.
fn mark_pale_ink(cells: &Cells, tint: &Tint, surfaces: &mut Grid<Surface>) {
    let even_blue = cells.colours.with(&even_cells(&cells.colours), |colour, is_even| {
        let [red, green, blue] = tint.whiten(colour);
        is_even && red < green && blue.saturating_sub(red) >= VIVID_MIN
    });
    if even_blue.count() == 0 {
        return;
    }
    for patch in surfaces.map(|surface| surface == Surface::Tissue).patches() {
        if even_blue.count_in(&patch) as f64 > WASH_SHARE_MIN * patch.places.len() as f64 {
            surfaces.fill(&patch, Surface::Ink);
        }
    }
}

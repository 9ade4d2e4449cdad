//! Sorts what is not glass into tissue, ink and debris.

use super::{
    Cells,
    glass::{Background, Colour, brightest, brightness, darkest, even_cells},
};
use crate::grid::{Grid, Patch};

/// The highest [`Tint::strength`] of glass. A faint counterstain has little more.
pub(crate) const GLASS_TINT_MAX: u8 = 6;
/// Shadows and stripes are dark too, so darkness counts this much less than colour.
const DARKNESS_DIVISOR: u8 = 6;
/// From this difference between channels, any hue may be a stain.
const VIVID_MIN: u8 = 30;
/// Fluorescence is this much brighter than its background.
const SIGNAL_MIN: u8 = 12;
/// No ink is as black as what a scanner fills in.
pub(super) const UNSCANNED_MAX: u8 = 14;
/// Things within twice this distance are judged together, so that a black nucleus among others is no dust.
const NEAR_UM: f64 = 24.0;
/// A stroke fades out within this distance.
const SMEAR_UM: f64 = 80.0;
/// The least share of coloured cells in tissue.
const COLOURED_SHARE_MIN: f64 = 0.15;
/// The least share of even cells in a stroke of pale ink.
const WASH_SHARE_MIN: f64 = 0.4;
/// An edge is this many times as long as wide, and lies in this share of the slide along its border.
const EDGE_ASPECT_MIN: usize = 15;
const EDGE_ZONE: f64 = 0.15;
const SHADOW_UM_MIN: f64 = 1_000.0;
const SHADOW_ASPECT_MIN: usize = 4;
/// How far the brightness of a shadow strays from an even slope, summed over the channels.
const SHADOW_RIPPLE_MAX: u16 = 4;

/// The numbers are those of the API.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Surface {
    Glass = 0,
    Tissue = 1,
    Ink = 2,
    /// Dust, the edge of the glass or of a bubble, and what was not scanned.
    Debris = 3,
    Unreadable = 4,
}

/// Compares colours with the background.
pub(super) struct Tint {
    /// Each channel's values as they would be behind white glass.
    whitened: [[u8; 256]; 3],
    /// For fluorescence, the brightness of the background.
    black: Option<u8>,
}

impl Tint {
    pub(super) fn new(cells: &Cells, background: Background, glass: Colour) -> Self {
        let whitened =
            glass.map(|glass| std::array::from_fn(|value| (value * 255 / usize::from(glass)).min(255) as u8));
        let mut black = None;
        if background == Background::Dark {
            let mut values = cells.colours.map(brightest).values;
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

    /// Lenses give dark things a little colour, and mounting medium is yellowish.
    pub(super) fn is_coloured(&self, colour: Colour) -> bool {
        let colour = self.whiten(colour);
        let chroma = brightest(colour) - darkest(colour);
        let absorbs_green = brightest(colour) - colour[1] >= GLASS_TINT_MAX / 2;
        chroma >= GLASS_TINT_MAX.max((u8::MAX - brightest(colour)) / DARKNESS_DIVISOR)
            && (absorbs_green || chroma >= VIVID_MIN)
    }
}

pub(super) fn sort(cells: &Cells, tint: &Tint, ink: Option<&Grid<bool>>) -> Grid<Surface> {
    let mut surfaces =
        cells.colours.map(|colour| if tint.stands_out(colour) { Surface::Tissue } else { Surface::Glass });
    let Some(ink) = ink else { return surfaces };
    let unscanned = cells.colours.map(|colour| brightest(colour) <= UNSCANNED_MAX);
    for patch in ink.clone().patches() {
        let is_frame = 2 * unscanned.count_in(&patch) > patch.places.len() && patch.reaches_border(ink.sides());
        surfaces.fill(
            &patch,
            if is_frame || is_edge(&patch, ink.sides(), EDGE_ASPECT_MIN) { Surface::Debris } else { Surface::Ink },
        );
    }
    // A narrow frame is no ink. The cells beside it are partly black.
    for patch in unscanned.grown(1).patches() {
        if patch.reaches_border(ink.sides()) && (0..2).any(|axis| patch.sides[axis] == ink.sides()[axis]) {
            surfaces.fill(&patch, Surface::Debris);
        }
    }
    let is_long = |patch: &Patch| patch.sides[0].max(patch.sides[1]) >= cells.across(SHADOW_UM_MIN);
    for patch in shadows(cells, tint, &surfaces)
        .patches()
        .filter(|patch| is_edge(patch, ink.sides(), SHADOW_ASPECT_MIN))
        .filter(is_long)
    {
        surfaces.fill(&patch, Surface::Debris);
    }
    mark_pale_ink(cells, tint, &mut surfaces);
    let rest = surfaces.map(|surface| surface == Surface::Tissue);
    let coloured = cells.colours.with(&rest, |colour, is_rest| is_rest && tint.is_coloured(colour));
    let near_ink = surfaces.map(|surface| surface == Surface::Ink).grown(cells.across(SMEAR_UM));
    for mut patch in rest.grown(cells.across(NEAR_UM)).patches() {
        patch.places.retain(|place| rest.values[*place]);
        let is_grey = (coloured.count_in(&patch) as f64) < COLOURED_SHARE_MIN * patch.places.len() as f64;
        if is_grey || is_edge(&patch, rest.sides(), EDGE_ASPECT_MIN) {
            surfaces.fill(&patch, Surface::Debris);
        } else if near_ink.count_in(&patch) == patch.places.len() {
            surfaces.fill(&patch, Surface::Ink);
        }
    }
    surfaces
}

/// Pale blue ink has the hue of haematoxylin, but on bare glass no structure.
fn mark_pale_ink(cells: &Cells, tint: &Tint, surfaces: &mut Grid<Surface>) {
    let even_blue = cells.colours.with(&even_cells(&cells.colours), |colour, is_even| {
        let [red, green, blue] = tint.whiten(colour);
        is_even && red < green && blue.saturating_sub(red) >= VIVID_MIN
    });
    for patch in surfaces.map(|surface| surface == Surface::Tissue).patches() {
        if even_blue.count_in(&patch) as f64 > WASH_SHARE_MIN * patch.places.len() as f64 {
            surfaces.fill(&patch, Surface::Ink);
        }
    }
}

/// The edge of the glass casts a shadow that has a little colour, but no structure.
fn shadows(cells: &Cells, tint: &Tint, surfaces: &Grid<Surface>) -> Grid<bool> {
    let sums = cells.colours.map(brightness);
    let slope = sums.grown(1).with(&sums.shrunk(1), u16::midpoint);
    let smooth = sums.with(&slope, |own, expected| own.abs_diff(expected) <= SHADOW_RIPPLE_MAX);
    let dull =
        cells.colours.with(surfaces, |colour, surface| surface == Surface::Tissue && tint.strength(colour) < VIVID_MIN);
    let cores = dull.with(&smooth.shrunk(1), bool::min);
    cores.grown(cells.across(SMEAR_UM)).with(&dull, bool::min)
}

/// A needle core is as thin, but lies within the scan.
fn is_edge(patch: &Patch, sides: [usize; 2], aspect_min: usize) -> bool {
    let is_along_border = |axis: usize| {
        let depth = (patch.start[axis] + patch.sides[axis]).min(sides[axis] - patch.start[axis]);
        patch.sides[1 - axis] >= aspect_min * patch.sides[axis] && depth as f64 <= EDGE_ZONE * sides[axis] as f64
    };
    patch.reaches_border(sides) && (0..2).any(is_along_border)
}

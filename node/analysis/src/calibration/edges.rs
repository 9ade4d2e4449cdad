//! Finds what belongs to the scan and not to the specimen: the edge of the glass, its shadow, and black that was not scanned.

use super::{
    cells::Cells,
    glass::{brightest, brightness},
    surfaces::{NEAR_UM, SMEAR_UM, Tint, VIVID_MIN},
};
use crate::grid::{Grid, Patch};

/// No ink is as black as what a scanner fills in.
pub(super) const UNSCANNED_MAX: u8 = 14;
/// A larger square is hardly changed by the fringe of an edge, which shows in the cells.
const FRINGE_UM: f64 = 8.0;
/// An edge is this many times as long as wide, and lies in this share of the slide along its border.
const EDGE_ASPECT_MIN: usize = 15;
const EDGE_ZONE: f64 = 0.15;
const SHADOW_UM_MIN: f64 = 1_000.0;
const SHADOW_ASPECT_MIN: usize = 4;
/// How far the brightness of a shadow strays from an even slope, summed over the channels.
const SHADOW_RIPPLE_MAX: u16 = 4;

pub(super) fn find(squares: &Cells, tint: &Tint, ink: &Grid<bool>) -> Grid<bool> {
    let sides = ink.sides();
    let mut frames = ink.map(|_| false);
    let unscanned = squares.colours.map(|colour| brightest(colour) <= UNSCANNED_MAX);
    for patch in ink.clone().patches() {
        let is_frame = 2 * unscanned.count_in(&patch) > patch.places.len() && patch.reaches_border(sides);
        if is_frame || is_edge(&patch, sides, EDGE_ASPECT_MIN) {
            frames.fill(&patch, true);
        }
    }
    // A narrow frame is no ink. The squares beside it are partly black.
    for patch in unscanned.grown(1).patches() {
        if patch.reaches_border(sides) && (0..2).any(|axis| patch.sides[axis] == sides[axis]) {
            frames.fill(&patch, true);
        }
    }
    let known = frames.with(ink, bool::max);
    let mut rest = squares.colours.with(&known, |colour, is_known| !is_known && tint.stands_out(colour));
    let mut edges = ink.map(|_| false);
    for patch in shadows(squares, tint, &rest).patches() {
        let is_long = patch.sides[0].max(patch.sides[1]) >= squares.across(SHADOW_UM_MIN);
        if is_long && is_edge(&patch, sides, SHADOW_ASPECT_MIN) {
            edges.fill(&patch, true);
            rest.fill(&patch, false);
        }
    }
    for mut patch in rest.grown(squares.across(NEAR_UM)).patches() {
        if is_edge(&patch, sides, EDGE_ASPECT_MIN) {
            patch.places.retain(|place| rest.values[*place]);
            edges.fill(&patch, true);
        }
    }
    edges.grown(usize::from(squares.um > FRINGE_UM)).with(&frames, bool::max)
}

/// The edge of the glass casts a shadow that has a little colour, but no structure.
fn shadows(cells: &Cells, tint: &Tint, rest: &Grid<bool>) -> Grid<bool> {
    let sums = cells.colours.map(brightness);
    let slope = sums.grown(1).with(&sums.shrunk(1), u16::midpoint);
    let smooth = sums.with(&slope, |own, expected| own.abs_diff(expected) <= SHADOW_RIPPLE_MAX);
    let dull = cells.colours.with(rest, |colour, is_rest| is_rest && tint.strength(colour) < VIVID_MIN);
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

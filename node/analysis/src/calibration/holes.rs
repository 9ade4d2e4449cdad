//! Finds the tiles that a file lacks where they matter. Scanners leave out those of bare glass.

use super::{mask::Mask, overview::Overview, surfaces::Surface};
use crate::{
    damage::{Area, is_of_the_file},
    grid::{Grid, Patch},
    slide_size::size,
};
use microtome_slide::{Slide, SlideError};

const HOLES_MAX: usize = 10_000;
/// A smaller gap may be rectangular by chance. In cells.
const SIDE_MIN: usize = 5;

/// Where the tissue of the slide is.
#[derive(Clone, Copy)]
pub(crate) struct Surroundings<'a> {
    pub(super) overview: &'a Overview,
    pub(super) mask: &'a Mask,
    pub(super) surfaces: &'a Grid<Surface>,
}

/// Without surroundings, everything counts as tissue.
pub(crate) fn near_tissue(slide: &Slide, around: Option<Surroundings<'_>>) -> Result<Vec<Area>, SlideError> {
    let mut holes = match slide.holes(HOLES_MAX) {
        // The tiles of a damaged table fail by themselves.
        Err(error) if is_of_the_file(&error) => Vec::new(),
        holes => holes?,
    };
    let (width, height) = size(slide);
    let unsearched = holes.get(HOLES_MAX - 1).map(|&[_, top, ..]| [0, top, width, height.saturating_sub(top)]);
    if let Some(around) = around {
        let margin = 2 * around.overview.squares.scale[0].ceil() as u64;
        holes.retain(|&[x, y, width, height]| {
            around.mask.has_tissue_in([
                x.saturating_sub(margin),
                y.saturating_sub(margin),
                width + 2 * margin,
                height + 2 * margin,
            ])
        });
        if holes.is_empty() {
            holes = white_rectangles(around);
        }
    }
    holes.extend(unsearched);
    Ok(holes)
}

/// Only Aperio's files tell a lost tile from one of glass. In others, it is whiter than the glass, and has tissue on most sides.
fn white_rectangles(Surroundings { overview, surfaces, .. }: Surroundings<'_>) -> Vec<Area> {
    let cells = &overview.squares;
    if overview.glass == [u8::MAX; 3] {
        return Vec::new();
    }
    let beside_tissue = surfaces.map(|surface| surface == Surface::Tissue).grown(1);
    let is_hole = |patch: &Patch| {
        let [width, height] = patch.sides;
        width.min(height) >= SIDE_MIN
            && 10 * patch.places.len() >= 9 * width * height
            && !patch.reaches_border(surfaces.sides())
            && beside_tissue.count_in(patch) > width + height
    };
    let white = cells.colours.with(surfaces, |colour, surface| colour == [u8::MAX; 3] && surface == Surface::Glass);
    white.patches().filter(is_hole).map(|patch| cells.bounds(&patch)).collect()
}

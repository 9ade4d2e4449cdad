//! Finds the surfaces of one block of the mask. It is seen with a margin, so that its borders change nothing.

use super::{
    cells::Cells,
    fat,
    glass::Background,
    ink,
    mask::Block,
    overview::Overview,
    reading::{Damage, Picture, Window},
    surfaces::{self, Surface},
};
use crate::{colour_deconvolution::Densities, damage::Area, grid::Grid, scaled_slide::ScaledSlide};
use microtome_slide::{Slide, SlideError};

/// In cells. No rule looks further.
const MARGIN: u32 = 64;

pub(super) fn find(slide: &Slide, overview: &Overview, view: &ScaledSlide, own: &Window) -> Result<Block, SlideError> {
    let ends = [view.width, view.height];
    let window = [0, 1].map(|axis| own[axis].start.saturating_sub(MARGIN)..ends[axis].min(own[axis].end + MARGIN));
    let picture = match &overview.cells {
        Some(pixels) => Picture { pixels: pixels.clone(), damage: Vec::new() },
        None => Picture::read(slide, view, &window)?,
    };
    let cells = Cells::new(slide, view, &window, &picture.pixels);
    let mut surfaces = cells.colours.map(|colour| overview.tint.surface(colour));
    if overview.background != Background::Dark && surfaces.values.contains(&Surface::Tissue) {
        let ink = ink::find(slide, &cells, &Densities::behind(overview.glass))?;
        surfaces::sort(&mut surfaces, &cells, &overview.tint, &ink, &edges_in(overview, &cells));
        fat::mark(&mut surfaces, &cells);
    }
    for Damage { area, .. } in overview.damage.iter().chain(&picture.damage) {
        if overlap(*area, view.area_of(&window)) {
            cells.places_in(*area).for_each(|place| surfaces.values[place] = Surface::Unreadable);
        }
    }
    let in_window = [0, 1].map(|axis| {
        let start = (own[axis].start - window[axis].start) as usize;
        start..start + own[axis].len()
    });
    Ok(Block {
        start: [0, 1].map(|axis| own[axis].start as usize),
        surfaces: surfaces.part(in_window),
        damage: picture.damage,
    })
}

/// The overview's edges, for each of these cells.
fn edges_in(Overview { squares, edges, .. }: &Overview, cells: &Cells) -> Grid<bool> {
    let [width, height] = cells.colours.sides();
    let columns: Vec<_> = (0..width).map(|x| squares.line_at(0, cells.centre(x)[0])).collect();
    let mut values = Vec::with_capacity(width * height);
    for y in 0..height {
        let row = &edges.values[squares.line_at(1, cells.centre(y * width)[1]) * edges.width..];
        values.extend(columns.iter().map(|column| row[*column]));
    }
    Grid { width, values }
}

fn overlap(one: Area, other: Area) -> bool {
    (0..2).all(|axis| one[axis] < other[axis] + other[axis + 2] && other[axis] < one[axis] + one[axis + 2])
}

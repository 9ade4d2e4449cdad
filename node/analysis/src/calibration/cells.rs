//! A picture of a slide, or of a part of it, that knows where its cells are and how large.

use super::{glass::Colour, reading::Window};
use crate::{
    damage::Area,
    grid::{Grid, Patch},
    pixel_size::PixelSize,
    scaled_slide::ScaledSlide,
};
use microtome_slide::{Rgb, Slide};
use std::ops::RangeInclusive;

#[derive(Debug)]
pub(crate) struct Cells {
    pub(crate) colours: Grid<Colour>,
    /// Pixels of level 0 in a cell, across and down.
    pub(crate) scale: [f64; 2],
    pub(crate) um: f64,
    /// The top left corner, in pixels of level 0.
    origin: [f64; 2],
}

impl Cells {
    /// Takes the pixels of a window of a view.
    pub(super) fn new(slide: &Slide, view: &ScaledSlide, window: &Window, pixels: &Rgb) -> Self {
        Self {
            colours: Grid { width: pixels.width as usize, values: pixels.data.as_chunks().0.to_vec() },
            scale: view.scale,
            um: view.scale[0] * PixelSize::of(slide).mean(),
            origin: [0, 1].map(|axis| f64::from(window[axis].start) * view.scale[axis]),
        }
    }

    /// Takes all pixels of a view, and averages them if they are more than `side_max` along a side.
    pub(super) fn averaged(slide: &Slide, view: &ScaledSlide, pixels: &Rgb, side_max: u32) -> Self {
        let sides = [pixels.width, pixels.height].map(f64::from);
        let factor = (sides[0].max(sides[1]) / f64::from(side_max)).max(1.0);
        let counts = sides.map(|side| (side / factor).round().max(1.0));
        let means = pixels.clone().area_scaled(0.0..sides[0], 0.0..sides[1], counts[0] as u32, counts[1] as u32);
        let mut cells = Self::new(slide, view, &[0..means.width, 0..means.height], &means);
        cells.scale = [0, 1].map(|axis| view.scale[axis] * sides[axis] / counts[axis]);
        cells.um *= factor;
        cells
    }

    /// The number of cells in a length, at least one.
    pub(crate) fn across(&self, um: f64) -> usize {
        ((um / self.um).round() as usize).max(1)
    }

    /// In pixels of level 0, like all points and areas.
    pub(crate) fn centre(&self, place: usize) -> [f64; 2] {
        let position = self.colours.position(place);
        [0, 1].map(|axis| self.origin[axis] + (position[axis] as f64 + 0.5) * self.scale[axis])
    }

    /// The column or row.
    pub(crate) fn line_at(&self, axis: usize, at: f64) -> usize {
        (((at - self.origin[axis]) / self.scale[axis]) as usize).min(self.colours.sides()[axis] - 1)
    }

    pub(super) fn places_in(&self, area: Area) -> impl Iterator<Item = usize> {
        let lines = move |axis: usize| -> RangeInclusive<usize> {
            self.line_at(axis, area[axis] as f64)..=self.line_at(axis, (area[axis] + area[axis + 2]) as f64)
        };
        lines(1).flat_map(move |row| lines(0).map(move |column| row * self.colours.width + column))
    }

    pub(crate) fn area(&self, in_cells: [usize; 4]) -> Area {
        let offsets = [self.origin[0], self.origin[1], 0.0, 0.0];
        std::array::from_fn(|nth| (offsets[nth] + in_cells[nth] as f64 * self.scale[nth % 2]) as u64)
    }

    pub(crate) fn bounds(&self, Patch { start, sides, .. }: &Patch) -> Area {
        self.area([start[0], start[1], sides[0], sides[1]])
    }
}

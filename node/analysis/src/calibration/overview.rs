//! What only the whole slide shows: the colour of its glass, the edges of the scan, and where there may be more than glass.

use super::{
    cells::Cells,
    edges,
    glass::{self, Background, Colour, brightness},
    ink,
    reading::{self, Damage, Picture, Window},
    scales::{self, OVERVIEW_UM_MAX},
    surfaces::Tint,
};
use crate::{
    colour_deconvolution::Densities, error::AnalysisError, grid::Grid, pixel_size::PixelSize,
    scaled_slide::ScaledSlide, sharding,
};
use microtome_slide::{Rgb, Slide, SlideError};
use std::ops::ControlFlow;

/// The most squares along a side.
const SQUARES_MAX: u32 = 1024;
/// Neighbouring pixels of clean glass differ by no more than this, summed over the channels. A single cell adds more.
const GLASS_RIPPLE_MAX: u16 = 7;
const BARE_SHARE_MIN: f64 = 0.02;

#[derive(Debug)]
pub(crate) struct Overview {
    /// For what spans the slide, and for the picture of the mask. A larger slide has larger ones.
    pub(crate) squares: Cells,
    pub(crate) background: Background,
    pub(crate) glass: Colour,
    /// Otherwise the colour of the glass is that of small gaps in the tissue.
    pub(crate) has_bare_glass: bool,
    pub(super) tint: Tint,
    /// The squares at the edge of the glass, or in what was not scanned.
    pub(super) edges: Grid<bool>,
    /// The squares that are not surely glass.
    occupied: Grid<bool>,
    pub(super) damage: Vec<Damage>,
    /// The cells, if the slide is so small that the overview has read them.
    pub(super) cells: Option<Rgb>,
}

impl Overview {
    pub(super) fn read(slide: &Slide, step: &mut dyn FnMut(f64) -> ControlFlow<()>) -> Result<Self, AnalysisError> {
        if slide.levels().first().is_none_or(|level| level.width == 0 || level.height == 0) {
            return Err(SlideError::Damaged("the slide has no pixels".into()).into());
        }
        let view = scales::of_overview(slide);
        let Picture { pixels, damage } = read_whole(slide, &view, step)?;
        let squares = Cells::averaged(slide, &view, &pixels, SQUARES_MAX);
        // Averaged over a large square, pale tissue would be as even as glass.
        let samples = sampled(&pixels, squares.colours.sides());
        let (background, glass) =
            if slide.is_color_image() { glass::find(&samples) } else { (Background::Dark, [u8::MAX; 3]) };
        let tint = Tint::new(&samples, background, glass);
        let edges = if background == Background::Dark {
            samples.map(|_| false)
        } else {
            edges::find(&squares, &tint, &ink::find(slide, &squares, &Densities::behind(glass))?)
        };
        let bare = glass::bare_cells(&samples).with(&samples, |is_bare, colour| is_bare && !tint.stands_out(colour));
        let occupied = if view.scale[0] * PixelSize::of(slide).mean() <= OVERVIEW_UM_MAX {
            occupied_squares(&pixels, &view, &squares, &tint)
        } else {
            samples.map(|_| true)
        };
        let are_cells = view.scale == scales::of_cells(slide).scale && view.width.max(view.height) <= SQUARES_MAX;
        Ok(Self {
            has_bare_glass: bare.count() as f64 > BARE_SHARE_MIN * bare.values.len() as f64,
            cells: if are_cells { Some(pixels) } else { None },
            squares,
            background,
            glass,
            tint,
            edges,
            occupied,
            damage,
        })
    }

    /// The part of a window outside of which there is surely only glass.
    pub(super) fn occupied_part(&self, view: &ScaledSlide, window: &Window) -> Option<Window> {
        if self.cells.is_some() {
            return Some(window.clone());
        }
        let mut first = [usize::MAX; 2];
        let mut last = [0; 2];
        for place in self.squares.places_in(view.area_of(window)) {
            if self.occupied.values[place] {
                let position = self.occupied.position(place);
                first = [0, 1].map(|axis| first[axis].min(position[axis]));
                last = [0, 1].map(|axis| last[axis].max(position[axis]));
            }
        }
        if first[0] == usize::MAX {
            return None;
        }
        let in_view = |axis: usize, line: usize| line as f64 * self.squares.scale[axis] / view.scale[axis];
        let part = [0, 1].map(|axis| {
            let start = window[axis].start.max(in_view(axis, first[axis]) as u32);
            start..window[axis].end.min(in_view(axis, last[axis] + 1).ceil() as u32)
        });
        if part[0].is_empty() || part[1].is_empty() { None } else { Some(part) }
    }

    pub(super) fn len_in_memory(&self) -> usize {
        self.edges.values.len() * (size_of::<Colour>() + 2) + self.cells.as_ref().map_or(0, |cells| cells.data.len())
    }
}

fn read_whole(
    slide: &Slide,
    view: &ScaledSlide,
    step: &mut dyn FnMut(f64) -> ControlFlow<()>,
) -> Result<Picture, AnalysisError> {
    let whole = [0..view.width, 0..view.height];
    let pieces = reading::pieces(slide, view, &whole);
    let costs: Vec<_> = pieces.iter().map(|[columns, rows]| (columns.len() * rows.len()) as u64).collect();
    let parts = sharding::map_blocks(0..pieces.len(), &costs, step, || {
        |nth| Ok(Some(Picture::read(slide, view, &pieces[nth])?))
    })?;
    let mut picture = Picture::white(&whole);
    for (piece, part) in pieces.iter().zip(parts.into_iter().flatten()) {
        picture.paste(&whole, piece, &part.pixels);
        picture.damage.extend(part.damage);
    }
    Ok(picture)
}

/// Takes one pixel from each square.
fn sampled(pixels: &Rgb, [columns, rows]: [usize; 2]) -> Grid<Colour> {
    let width = pixels.width as usize;
    let colours = pixels.data.as_chunks().0;
    let mut values = Vec::with_capacity(columns * rows);
    for row in 0..rows {
        let line = &colours[row * pixels.height as usize / rows * width..];
        values.extend((0..columns).map(|column| line[column * width / columns]));
    }
    Grid { width: columns, values }
}

fn occupied_squares(pixels: &Rgb, view: &ScaledSlide, squares: &Cells, tint: &Tint) -> Grid<bool> {
    let line = |axis: usize, at: usize| squares.line_at(axis, (at as f64 + 0.5) * view.scale[axis]);
    let columns: Vec<_> = (0..pixels.width as usize).map(|x| line(0, x)).collect();
    let mut occupied = squares.colours.map(|_| false);
    let colours = pixels.data.as_chunks().0;
    let mut above = &colours[..columns.len()];
    for (y, row) in colours.chunks(columns.len()).enumerate() {
        let marks = &mut occupied.values[line(1, y) * occupied.width..];
        for (x, colour) in row.iter().enumerate() {
            let differs = |other: Colour| brightness(*colour).abs_diff(brightness(other)) > GLASS_RIPPLE_MAX;
            if differs(row[x.saturating_sub(1)]) || differs(above[x]) || !tint.is_plain(*colour) {
                marks[columns[x]] = true;
            }
        }
        above = row;
    }
    occupied.grown(1)
}

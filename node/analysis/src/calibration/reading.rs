//! Reads a part of a slide at a small scale, also around damaged tiles.

use crate::{
    damage::{Area, is_of_the_file},
    scaled_slide::ScaledSlide,
};
use microtome_slide::{Rgb, Slide, SlideError};
use std::ops::Range;

/// So many pixels of the stored level are decoded at once along a side, which takes tens of megabytes at most.
const PIECE_SIDE: f64 = 2560.0;
/// Limits the reads of a damaged piece, if its tiles are tiny.
const RETRIED_SIDE_MIN: u32 = 64;

/// Columns and rows of a view.
pub(super) type Window = [Range<u32>; 2];

/// A tile that cannot be decoded.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Damage {
    pub(crate) level: usize,
    pub(crate) area: Area,
}

#[derive(Debug, Clone)]
pub(super) struct Picture {
    /// What is damaged is white.
    pub(super) pixels: Rgb,
    pub(super) damage: Vec<Damage>,
}

impl Picture {
    pub(super) fn white(window: &Window) -> Self {
        Self { pixels: Rgb::white(window[0].len() as u32, window[1].len() as u32), damage: Vec::new() }
    }

    pub(super) fn read(slide: &Slide, view: &ScaledSlide, window: &Window) -> Result<Self, SlideError> {
        let mut picture = Self::white(window);
        for piece in pieces(slide, view, window) {
            match view.read(slide, &piece) {
                Ok(pixels) => picture.paste(window, &piece, &pixels),
                Err(error) if is_damage(&error) => picture.read_by_tiles(slide, view, window, &piece)?,
                Err(error) => return Err(error),
            }
        }
        Ok(picture)
    }

    /// This picture shows `window`, and `pixels` show `piece`.
    pub(super) fn paste(&mut self, window: &Window, piece: &Window, pixels: &Rgb) {
        let corner = (piece[0].start - window[0].start, piece[1].start - window[1].start);
        self.pixels.paste(corner, pixels, (0, 0), (pixels.width, pixels.height));
    }

    fn read_by_tiles(
        &mut self,
        slide: &Slide,
        view: &ScaledSlide,
        window: &Window,
        piece: &Window,
    ) -> Result<(), SlideError> {
        let level = view.level(slide);
        let stored = &slide.levels()[level];
        let sides = [stored.tile_width, stored.tile_height]
            .map(|side| f64::from(side.max(RETRIED_SIDE_MIN)) * stored.downsample);
        for (y, rows) in within_tiles(view, &piece[1], sides[1]) {
            for (x, columns) in within_tiles(view, &piece[0], sides[0]) {
                let part = [columns, rows.clone()];
                match view.read(slide, &part) {
                    Ok(pixels) => self.paste(window, &part, &pixels),
                    Err(error) if is_damage(&error) => {
                        self.damage.push(Damage { level, area: [x, y, sides[0], sides[1]].map(|at| at as u64) });
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }
}

fn is_damage(error: &SlideError) -> bool {
    is_of_the_file(error) && !matches!(error, SlideError::TooLarge(_))
}

/// Cuts a window into pieces that can be read at once.
pub(super) fn pieces(slide: &Slide, view: &ScaledSlide, window: &Window) -> Vec<Window> {
    let downsample = slide.levels()[view.level(slide)].downsample;
    let side = (PIECE_SIDE * downsample / view.scale[0]).max(1.0) as u32;
    let mut pieces = Vec::new();
    for y in window[1].clone().step_by(side as usize) {
        for x in window[0].clone().step_by(side as usize) {
            pieces.push([x..window[0].end.min(x + side), y..window[1].end.min(y + side)]);
        }
    }
    pieces
}

/// Where each tile begins in level 0, with those of the view's pixels that are read from it alone.
fn within_tiles(view: &ScaledSlide, pixels: &Range<u32>, tile_side: f64) -> Vec<(f64, Range<u32>)> {
    let scale = view.scale[0];
    // Reads are widened to whole steps of a power of two.
    let margin = u32::from(!view.is_read_exactly());
    let first = (f64::from(pixels.start) * scale / tile_side) as u32;
    let end = (f64::from(pixels.end) * scale / tile_side).ceil() as u32;
    let mut tiles = Vec::new();
    for tile in first..end {
        let start = f64::from(tile) * tile_side;
        let from = pixels.start.max((start / scale).ceil() as u32 + margin);
        let to = pixels.end.min((((start + tile_side) / scale) as u32).saturating_sub(margin));
        if from < to {
            tiles.push((start, from..to));
        }
    }
    tiles
}

//! Finds the place of the tile that has made a read fail.

use microtome_slide::{Slide, SlideError};
use std::io;

/// x, y, width and height in pixels of level 0.
pub(crate) type Area = [u64; 4];

/// Whether the file is at fault, and not the disk.
pub(crate) fn is_of_the_file(error: &SlideError) -> bool {
    !matches!(error, SlideError::Io(cause) if cause.kind() != io::ErrorKind::UnexpectedEof)
}

pub(crate) fn describe([x, y, width, height]: Area) -> String {
    format!("x = {x}, y = {y} ({width} × {height} pixels of level 0)")
}

/// Adds the first tile of a level that is damaged within these areas to the error of reading them.
pub fn with_place(error: SlideError, slide: &Slide, level: usize, areas: impl IntoIterator<Item = Area>) -> SlideError {
    if let SlideError::Damaged(reason) = &error
        && let Some(place) = areas.into_iter().find_map(|area| damaged_tile(slide, level, area))
    {
        return SlideError::Damaged(format!(
            "the tile at {} cannot be read: {reason}. Analyse a region away from it, or scan the slide again",
            describe(place)
        ));
    }
    error
}

/// Returns the error of an area that is known to be unreadable.
pub(crate) fn error_in(slide: &Slide, level: usize, area: Area) -> SlideError {
    let [x, y, width, height] = area.map(|at| (at as f64 / slide.levels()[level].downsample).ceil() as u64);
    match slide.level_region(x, y, level, width as u32, height as u32) {
        Err(error) => with_place(error, slide, level, [area]),
        Ok(_) => SlideError::Damaged(format!("the tile at {} could not be read", describe(area))),
    }
}

fn damaged_tile(slide: &Slide, number: usize, [x, y, width, height]: Area) -> Option<Area> {
    let level = &slide.levels()[number];
    let sides = [level.tile_width, level.tile_height].map(|side| f64::from(side) * level.downsample);
    let tiles = |start: u64, len: u64, side: f64, count: u32| {
        (start as f64 / side) as u32..count.min(((start as f64 + len as f64) / side).ceil() as u32)
    };
    for row in tiles(y, height, sides[1], level.rows) {
        for column in tiles(x, width, sides[0], level.columns) {
            if matches!(slide.tile(number, column, row), Err(SlideError::Damaged(_))) {
                return Some(
                    [f64::from(column) * sides[0], f64::from(row) * sides[1], sides[0], sides[1]].map(|at| at as u64),
                );
            }
        }
    }
    None
}

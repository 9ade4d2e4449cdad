//! Geometry of tile grids, rectangles within tiles and windows within levels.

use crate::{SlideError, error::Result};
use std::ops::Range;

/// Log2 of the largest reduction when drawing a tile: one pixel per 8 × 8 JPEG block.
pub(crate) const SHRINK_MAX: u32 = 3;

/// Image and tile dimensions in pixels. All are non-zero.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Grid {
    pub(crate) width: u32,
    pub(crate) height: u32,
    pub(crate) tile_width: u32,
    pub(crate) tile_height: u32,
    pub(crate) columns: u32,
    pub(crate) rows: u32,
}

/// A rectangle within a tile, in downscaled pixels.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TilePart {
    pub(crate) x: u32,
    pub(crate) y: u32,
    pub(crate) width: u32,
    pub(crate) height: u32,
    /// Each pixel is the mean of a square of `1 << shrink` pixels; at most [`SHRINK_MAX`].
    pub(crate) shrink: u32,
}

impl Grid {
    /// All dimensions must be non-zero.
    pub(crate) fn new(width: u32, height: u32, tile_width: u32, tile_height: u32) -> Self {
        let (columns, rows) = (width.div_ceil(tile_width), height.div_ceil(tile_height));
        Self { width, height, tile_width, tile_height, columns, rows }
    }

    /// Rejects a tile outside the grid.
    pub(crate) fn check(&self, column: u32, row: u32) -> Result<()> {
        if column < self.columns && row < self.rows {
            return Ok(());
        }
        Err(SlideError::Outside(format!("tile {column}, {row} of a grid of {} × {}", self.columns, self.rows)))
    }

    /// Returns the total number of tiles.
    pub(crate) fn tiles(&self) -> u64 {
        u64::from(self.columns) * u64::from(self.rows)
    }

    /// Returns the row-major index of a tile.
    pub(crate) fn index(&self, column: u32, row: u32) -> u64 {
        u64::from(row) * u64::from(self.columns) + u64::from(column)
    }

    /// Returns the top left pixel of a tile.
    pub(crate) fn corner(&self, column: u32, row: u32) -> (u32, u32) {
        (column * self.tile_width, row * self.tile_height)
    }

    /// Returns the largest `shrink` up to `wanted` for which `1 << shrink` divides both tile dimensions.
    pub(crate) fn shrink(&self, wanted: u32) -> u32 {
        let even = |shrink: &u32| (self.tile_width | self.tile_height).trailing_zeros() >= *shrink;
        (0..=wanted.min(SHRINK_MAX)).rev().find(even).unwrap_or(0)
    }

    /// Returns the grid downscaled by `1 << shrink`. The value must come from [`shrink`](Self::shrink).
    pub(crate) fn shrunk(&self, shrink: u32) -> Self {
        let side = |pixels: u32| pixels.div_ceil(1 << shrink);
        Self {
            width: side(self.width),
            height: side(self.height),
            tile_width: side(self.tile_width),
            tile_height: side(self.tile_height),
            ..*self
        }
    }

    /// Returns the pixel columns and rows that `part` of a tile covers, clipped to the image.
    pub(crate) fn covered(&self, (column, row): (u32, u32), part: TilePart) -> (Range<u32>, Range<u32>) {
        let (left, top) = self.corner(column, row);
        let pixels = |corner: u32, start: u32, len: u32, side: u32| {
            let first = corner + (start << part.shrink);
            first.min(side)..(first + (len << part.shrink)).min(side)
        };
        (pixels(left, part.x, part.width, self.width), pixels(top, part.y, part.height, self.height))
    }

    /// If a downscaled `part` extends past the image edge, returns the portion inside the image at full resolution.
    pub(crate) fn beyond_edge(&self, column: u32, row: u32, part: TilePart) -> Option<TilePart> {
        let (left, top) = self.corner(column, row);
        let (x, y) = (part.x << part.shrink, part.y << part.shrink);
        let (width, height) = (part.width << part.shrink, part.height << part.shrink);
        let inside = |corner: u32, start: u32, len: u32, side: u32| len.min(side.saturating_sub(corner + start));
        let inside = (inside(left, x, width, self.width), inside(top, y, height, self.height));
        let beyond = part.shrink > 0 && inside != (width, height);
        beyond.then_some(TilePart { x, y, width: inside.0, height: inside.1, shrink: 0 })
    }
}

impl TilePart {
    /// Returns a rectangle covering a whole tile at full resolution.
    pub(crate) fn whole(grid: &Grid) -> Self {
        Self { x: 0, y: 0, width: grid.tile_width, height: grid.tile_height, shrink: 0 }
    }
}

/// A rectangle in level pixels, with fractional coordinates.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Window {
    pub(crate) x: f64,
    pub(crate) y: f64,
    pub(crate) width: f64,
    pub(crate) height: f64,
}

impl Window {
    /// Returns the window downscaled by the factor `by`.
    pub(crate) fn shrunk(self, by: f64) -> Self {
        Self { x: self.x / by, y: self.y / by, width: self.width / by, height: self.height / by }
    }
}

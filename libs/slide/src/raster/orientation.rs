//! Applies the Orientation tag (274) in the same way as OpenSlide.
//!
//! One would expect the whole image to be mirrored or rotated. OpenSlide instead keeps the image size and tile
//! positions and has libtiff decode each tile separately. libtiff mirrors the part of the tile inside the image and
//! ignores the quarter turn of orientations 5 to 8. A slide with several tiles therefore looks scrambled. Colour JPEG
//! and JPEG 2000 bypass libtiff and are not mirrored.
//!
//! This module does the same, so that both readers agree on coordinates. No scanner is known to write such tiles.

use super::{StoredTiles, TileSource};
use crate::{Compression, ReadAt, Rgb, error::Result, grid::Grid};

/// How the pixels of a tile are mirrored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Flip {
    horizontal: bool,
    vertical: bool,
}

impl Flip {
    /// Returns the flip that libtiff applies for top-left output. Ignores values above 8, and 0, which some writers
    /// use.
    pub(super) fn from_orientation(orientation: u64) -> Option<Self> {
        match orientation {
            2 | 6 => Some(Self { horizontal: true, vertical: false }),
            3 | 7 => Some(Self { horizontal: true, vertical: true }),
            4 | 8 => Some(Self { horizontal: false, vertical: true }),
            _ => None,
        }
    }
}

/// Tiles that are mirrored after decoding, and so can never be served natively.
#[derive(Debug)]
pub(super) struct FlippedTiles {
    pub(super) stored: StoredTiles,
    pub(super) flip: Flip,
}

impl TileSource for FlippedTiles {
    fn compression(&self) -> Compression {
        self.stored.compression()
    }

    fn pixels(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Rgb>> {
        let Some(mut tile) = self.stored.pixels(grid, source, column, row)? else { return Ok(None) };
        let (x, y) = grid.corner(column, row);
        let inside = |len: u32, side: u32, corner: u32| len.min(side - corner) as usize;
        let (width, height) = (inside(tile.width, grid.width, x), inside(tile.height, grid.height, y));
        let tile_width = tile.width as usize;
        let pixels = tile.data.as_chunks_mut::<3>().0;
        if self.flip.horizontal {
            pixels.chunks_exact_mut(tile_width).take(height).for_each(|row| row[..width].reverse());
        }
        if self.flip.vertical {
            for upper in 0..height / 2 {
                let (above, below) = pixels.split_at_mut((height - 1 - upper) * tile_width);
                above[upper * tile_width..][..width].swap_with_slice(&mut below[..width]);
            }
        }
        Ok(Some(tile))
    }
}

//! Compressed strips that are too large for a tile. Each is decoded once and cached, like a standalone image.

use super::{PieceSource, StoredTiles, TileSource as _, color_tags::unsupported};
use crate::{
    Compression, ReadAt, Rgb, SlideError,
    error::Result,
    grid::Grid,
    limits::{IMAGE_PIXELS_MAX, JPEG_2000_IMAGE_PIXELS_MAX},
};

#[derive(Debug)]
pub(super) struct LargeStrips {
    grid: Grid,
    stored: StoredTiles,
}

impl LargeStrips {
    pub(super) fn new(grid: Grid, stored: StoredTiles) -> Result<Self> {
        let (width, height) = (grid.tile_width, grid.tile_height);
        let pixels_max = match stored.compression() {
            Compression::None | Compression::Lzw | Compression::Deflate | Compression::PackBits | Compression::Zstd => {
                IMAGE_PIXELS_MAX
            }
            // Image codecs need many times the memory of their output.
            _ => JPEG_2000_IMAGE_PIXELS_MAX,
        };
        let fits = u64::from(width) * u64::from(height) <= pixels_max
            && stored.format.raw_len(width, height) * stored.format.planes() as u64 <= 3 * IMAGE_PIXELS_MAX;
        if fits {
            Ok(Self { grid, stored })
        } else {
            Err(unsupported(&format!(
                "compressed strips of {width} × {height} pixels; the limits are {pixels_max} pixels and {} bytes",
                3 * IMAGE_PIXELS_MAX
            )))
        }
    }
}

impl PieceSource for LargeStrips {
    fn compression(&self) -> Compression {
        self.stored.compression()
    }

    fn grid(&self) -> Grid {
        self.grid
    }

    fn decode(&self, source: &dyn ReadAt, column: u32, row: u32) -> Result<Rgb> {
        let strip = self.stored.pixels(&self.grid, source, column, row)?;
        strip.ok_or_else(|| SlideError::Damaged(format!("strip {row} is missing")))
    }
}

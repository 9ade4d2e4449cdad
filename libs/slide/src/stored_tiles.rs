//! Tells other programs where the tiles of a level are in the file, and how to decode them.

use crate::{Compression, JpegColor, Slide, error::Result};
use std::ops::Range;

/// How the tiles of a level are encoded. Each decodes to 8-bit RGB at the full tile size.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct StoredEncoding {
    /// The codec.
    pub compression: Compression,
    /// Whether each sample is stored as the difference to the pixel on its left.
    pub is_predicted: bool,
    /// The tables that all JPEG tiles share, between SOI and EOI markers.
    pub jpeg_tables: Option<Vec<u8>>,
    /// Whether JPEG tiles hold RGB without saying so.
    pub is_unmarked_rgb: bool,
}

impl Slide {
    /// Returns `None` unless the level is a plain grid of 8-bit RGB tiles in a TIFF file.
    ///
    /// # Errors
    /// `Outside` if the level does not exist. `Damaged` or `Io` if its first tile cannot be read.
    pub fn stored_encoding(&self, level: usize) -> Result<Option<StoredEncoding>> {
        self.raster(level)?.stored_encoding(self.source())
    }

    /// Returns the colour space of a level's native tiles, from a few of them or else from its tags. Single tiles may differ.
    ///
    /// # Errors
    /// `Outside` if the level does not exist. `Io` if reading fails.
    pub fn native_color(&self, level: usize) -> Result<JpegColor> {
        /// Its multiples are spread evenly over a grid of any width.
        const GOLDEN_RATIO: f64 = 0.618_033_988_749_895;
        let (raster, mut colors) = (self.raster(level)?, Vec::new());
        let (tiles, columns) = (raster.grid.tiles() as f64, u64::from(raster.grid.columns));
        for number in (0..256).map(|nth| ((0.5 + f64::from(nth) * GOLDEN_RATIO).fract() * tiles) as u64) {
            let mut tile = Vec::new();
            if raster.native(self.source(), (number % columns) as u32, (number / columns) as u32, &mut tile)?
                && let Some(color) = JpegColor::of(&tile)
            {
                if colors.contains(&color) {
                    return Ok(color);
                }
                colors.push(color);
            }
        }
        Ok(colors.pop().unwrap_or(if raster.is_rgb_jpeg { JpegColor::Rgb } else { JpegColor::YCbCr }))
    }

    /// Returns the position of a tile in the file. `None` if it is missing, or is not stored as a tile of a TIFF file.
    ///
    /// # Errors
    /// `Outside` if the level or tile does not exist. `Damaged` if the tile is not inside the file.
    pub fn stored_range(&self, level: usize, column: u32, row: u32) -> Result<Option<Range<u64>>> {
        self.raster(level)?.stored_range(self.source(), column, row)
    }
}

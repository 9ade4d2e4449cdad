//! Tells other programs where the tiles of a level are in the file, and how to decode them.

use crate::{Compression, Slide, error::Result};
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

    /// Returns the position of a tile in the file. `None` if it is missing, or is not stored as a tile of a TIFF file.
    ///
    /// # Errors
    /// `Outside` if the level or tile does not exist. `Damaged` if the tile is not inside the file.
    pub fn stored_range(&self, level: usize, column: u32, row: u32) -> Result<Option<Range<u64>>> {
        self.raster(level)?.stored_range(self.source(), column, row)
    }
}

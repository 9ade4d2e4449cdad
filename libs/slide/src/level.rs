//! Describes a slide's levels and associated images.

use crate::raster::Raster;
use std::fmt;

/// How the tiles of a level are compressed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Compression {
    /// Uncompressed.
    None,
    /// LZW as in TIFF 6.0.
    Lzw,
    /// zlib.
    Deflate,
    /// PackBits run-length encoding.
    PackBits,
    /// Zstandard.
    Zstd,
    /// JPEG, with tables in the tile or shared by all.
    Jpeg,
    /// Old-style JPEG from TIFF 6.0, with its parameters in tags.
    OldJpeg,
    /// JPEG 2000.
    Jpeg2000,
    /// WebP, lossy or lossless.
    WebP,
    /// A standalone PNG image.
    Png,
    /// JPEG XR.
    JpegXr,
    /// JPEG-LS.
    JpegLs,
    /// JPEG XL.
    JpegXl,
    /// Blosc, around any of its codecs.
    Blosc,
}

impl fmt::Display for Compression {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::None => "none",
            Self::Lzw => "lzw",
            Self::Deflate => "deflate",
            Self::PackBits => "packbits",
            Self::Zstd => "zstd",
            Self::Jpeg => "jpeg",
            Self::OldJpeg => "old-jpeg",
            Self::Jpeg2000 => "jpeg2000",
            Self::WebP => "webp",
            Self::Png => "png",
            Self::JpegXr => "jpeg-xr",
            Self::JpegLs => "jpeg-ls",
            Self::JpegXl => "jpeg-xl",
            Self::Blosc => "blosc",
        })
    }
}

/// One level of the pyramid; level 0 is the largest.
#[derive(Debug, Clone, PartialEq)]
pub struct Level {
    /// Width in pixels of this level.
    pub width: u64,
    /// Height in pixels of this level.
    pub height: u64,
    /// Downsample factor relative to level 0, computed from the sizes as in OpenSlide. It is 1 for level 0 and rarely
    /// an integer otherwise.
    pub downsample: f64,
    /// Tile width in pixels.
    pub tile_width: u32,
    /// Tile height in pixels.
    pub tile_height: u32,
    /// Number of tile columns.
    pub columns: u32,
    /// Number of tile rows.
    pub rows: u32,
    /// Compression of the tiles.
    pub compression: Compression,
    /// Whether tiles can be served as JPEG without decoding. Individual tiles may still need rendering.
    pub native: bool,
}

impl Level {
    pub(crate) fn new(raster: &Raster, top: &Raster) -> Self {
        let ratio = |top: u32, this: u32| f64::from(top) / f64::from(this);
        let (grid, top) = (&raster.grid, &top.grid);
        Self {
            width: grid.width.into(),
            height: grid.height.into(),
            downsample: (ratio(top.width, grid.width) + ratio(top.height, grid.height)) / 2.0,
            tile_width: grid.tile_width,
            tile_height: grid.tile_height,
            columns: grid.columns,
            rows: grid.rows,
            compression: raster.compression(),
            native: raster.is_native(),
        }
    }
}

/// An associated image: one that is not part of the pyramid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Associated {
    /// `label`, `macro`, `thumbnail`, …
    pub name: String,
    /// Width in pixels.
    pub width: u64,
    /// Height in pixels.
    pub height: u64,
}

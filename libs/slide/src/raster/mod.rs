//! One image as a grid of tiles, independent of how it is stored.
//!
//! A [`Raster`] is a grid plus a [`TileSource`]. This one trait hides the storage from the rest of the crate. Tiles may
//! be read through a TIFF's tables (`tiff_tiles`) or an index, cut from a standalone image or from restart intervals
//! (`retiled`), blended from channels, or assembled from areas, photos or pieces that have their own positions.

mod assembled_tiles;
mod blended_channels;
mod canvas;
mod clipped;
mod color_tags;
mod downscaled_jpeg_levels;
mod in_archive;
mod indexed_tiles;
mod jpeg_restart_markers;
mod large_strips;
mod mosaic;
mod old_jpeg_header;
mod orientation;
mod photo_mosaic;
mod placed_pieces;
mod planes;
mod retiled;
mod shared_jpeg_header;
mod short_edge_tiles;
mod standalone;
mod tiff_tiles;
mod tile_format;

pub(crate) use blended_channels::ChannelRaster;
pub(crate) use color_tags::palette_color;
pub(crate) use downscaled_jpeg_levels::{Halved, JpegPieces};
pub(crate) use indexed_tiles::{IndexedTile, IndexedTiles, TileCodec};
pub(crate) use jpeg_restart_markers::{IntervalStarts, ROW_RECORD_LEN, RestartIndex};
pub(crate) use mosaic::MosaicArea;
pub(crate) use photo_mosaic::{PhotoLayout, PhotoLevel};
pub(crate) use placed_pieces::{Bitmap, PieceDecoder, PieceMask, PlacedPiece};
pub(crate) use retiled::PieceSource;
pub(crate) use shared_jpeg_header::JpegPrefix;
pub(crate) use standalone::{StandaloneFormat, StandaloneImage};

use crate::{
    Compression, ReadAt, Rgb, SlideError, StoredEncoding,
    error::Result,
    grid::{Grid, TilePart},
    jpeg::TaggedColor,
    limits::{REGION_PIXELS_MAX, TILE_PIXELS_MAX},
    resample::BoxMean,
    tiff::{Directory, Tiff, tags},
};
use large_strips::LargeStrips;
use orientation::FlippedTiles;
use std::{fmt, ops::Range, sync::Arc};
use tiff_tiles::StoredTiles;
use tile_format::TileFormat;

/// The number and depth of a pixel's samples, as [`TileSource::samples`] returns them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SampleFormat {
    pub(crate) count: usize,
    pub(crate) bits: u32,
}

impl SampleFormat {
    /// Returns the bytes of a pixel whose samples each take one or two.
    pub(crate) fn pixel_len(self) -> usize {
        self.count * self.bits.div_ceil(8) as usize
    }
}

/// Supplies the tiles of an image. Callers guarantee that columns and rows are inside the grid.
pub(crate) trait TileSource: fmt::Debug + Send + Sync {
    fn compression(&self) -> Compression;

    /// Returns true if tiles can be served as JPEG without decoding.
    fn is_native(&self) -> bool {
        false
    }

    /// Appends the tile to `out` as a complete JPEG. Returns `false` and leaves `out` unchanged if a browser could not
    /// display it at the tile size.
    fn native(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32, out: &mut Vec<u8>) -> Result<bool> {
        let _ = (grid, source, column, row, out);
        Ok(false)
    }

    /// See [`Slide::stored_encoding`](crate::Slide::stored_encoding).
    fn stored_encoding(&self, grid: &Grid, source: &dyn ReadAt) -> Result<Option<StoredEncoding>> {
        let _ = (grid, source);
        Ok(None)
    }

    /// See [`Slide::stored_range`](crate::Slide::stored_range).
    fn stored_range(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Range<u64>>> {
        let _ = (grid, source, column, row);
        Ok(None)
    }

    /// Returns true if any tile in the index range is missing. Sources without a tile table have no missing tiles.
    fn any_missing(&self, source: &dyn ReadAt, tiles: Range<u64>) -> Result<bool> {
        let _ = (source, tiles);
        Ok(false)
    }

    /// Decodes a tile at full size, padding a short last strip with white. Returns `None` if the tile is missing.
    fn pixels(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Rgb>>;

    /// Returns the format of the stored samples, or `None` if only RGB pixels are available.
    fn sample_format(&self) -> Option<SampleFormat> {
        None
    }

    /// Decodes a tile's stored samples. Only called if there is a [`sample_format`](Self::sample_format).
    fn samples(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Vec<u16>>> {
        let _ = (grid, source, column, row);
        Ok(None)
    }

    /// Draws part of a tile into the output image at `at`. Returns `false` without drawing if the tile is missing.
    /// Rounding of downscaled pixels may differ between implementations.
    fn draw(
        &self,
        grid: &Grid,
        source: &dyn ReadAt,
        (column, row): (u32, u32),
        part: TilePart,
        image: &mut Rgb,
        at: (u32, u32),
    ) -> Result<bool> {
        let Some(tile) = self.pixels(grid, source, column, row)? else { return Ok(false) };
        part.draw(&tile, image, at);
        Ok(true)
    }
}

/// A tile grid and the source of its tiles.
#[derive(Debug, Clone)]
pub(crate) struct Raster {
    pub(crate) grid: Grid,
    /// Tile size in the file. Differs from the grid's if the image is re-tiled.
    pub(crate) tile: (u32, u32),
    /// Whether the file has more than 8 bits per sample, but [`samples`](Self::samples) only provides 8.
    pub(crate) loses_bits: bool,
    /// Whether the tags say that the tiles are JPEG in RGB, so that it is useless to try transcoding them.
    pub(crate) is_rgb_jpeg: bool,
    tiles: Arc<dyn TileSource>,
}

impl Raster {
    pub(crate) fn new(grid: Grid, tiles: impl TileSource + 'static) -> Self {
        let tile = (grid.tile_width, grid.tile_height);
        Self { grid, tile, loses_bits: false, is_rgb_jpeg: false, tiles: Arc::new(tiles) }
    }

    /// Reads the size of a JPEG that is decoded whole, such as a label.
    pub(crate) fn jpeg_image(source: &dyn ReadAt, bytes: &Range<u64>) -> Result<Self> {
        let len = bytes.end - bytes.start;
        let size = JpegPrefix::read(source, bytes.start, len)?.size;
        Ok(Self::retiled(StandaloneImage::new(StandaloneFormat::Jpeg, size, bytes.start, len)?))
    }

    /// Decodes a JPEG that is in memory.
    pub(crate) fn decode_jpeg(bytes: &Vec<u8>) -> Result<Rgb> {
        let len = ReadAt::len(bytes);
        StandaloneImage::new(StandaloneFormat::Jpeg, JpegPrefix::read(bytes, 0, len)?.size, 0, len)?.decode(bytes, 0, 0)
    }

    /// Returns true if the image has tiles rather than strips.
    pub(crate) fn is_tiled(directory: &Directory) -> bool {
        directory.has(tags::TILE_WIDTH)
    }

    /// Reads the image's tags, but not its tile tables or pixels.
    pub(crate) fn read(tiff: &Tiff<'_>, directory: &Directory) -> Result<Self> {
        tiff.count_raster()?;
        let (grid, stored) = StoredTiles::read(tiff, directory)?;
        let is_large = u64::from(grid.tile_width) * u64::from(grid.tile_height) > TILE_PIXELS_MAX;
        let is_rgb_jpeg = matches!(stored.format, TileFormat::Jpeg { tagged: TaggedColor::Rgb, .. });
        let raster = match stored.format.flip(tiff, directory, !Self::is_tiled(directory))? {
            None if is_large => Self::retiled(LargeStrips::new(grid, stored)?),
            None => Self::new(grid, stored),
            Some(flip) => Self::new(grid, FlippedTiles { stored, flip }),
        };
        let bits = tiff.uint(directory, tags::BITS_PER_SAMPLE)?.unwrap_or(1);
        Ok(Self { loses_bits: bits > raster.sample_format().bits.into(), is_rgb_jpeg, ..raster })
    }

    pub(crate) fn compression(&self) -> Compression {
        self.tiles.compression()
    }

    /// See [`TileSource::is_native`].
    pub(crate) fn is_native(&self) -> bool {
        self.tiles.is_native()
    }

    /// See [`TileSource::native`].
    pub(crate) fn native(&self, source: &dyn ReadAt, column: u32, row: u32, out: &mut Vec<u8>) -> Result<bool> {
        self.grid.check(column, row)?;
        self.tiles.native(&self.grid, source, column, row, out)
    }

    pub(crate) fn stored_encoding(&self, source: &dyn ReadAt) -> Result<Option<StoredEncoding>> {
        self.tiles.stored_encoding(&self.grid, source)
    }

    pub(crate) fn stored_range(&self, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Range<u64>>> {
        self.grid.check(column, row)?;
        self.tiles.stored_range(&self.grid, source, column, row)
    }

    /// See [`TileSource::any_missing`].
    pub(crate) fn any_missing(&self, source: &dyn ReadAt, tiles: Range<u64>) -> Result<bool> {
        self.tiles.any_missing(source, tiles)
    }

    /// See [`TileSource::pixels`].
    pub(crate) fn pixels(&self, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Rgb>> {
        self.grid.check(column, row)?;
        self.tiles.pixels(&self.grid, source, column, row)
    }

    pub(crate) fn sample_format(&self) -> SampleFormat {
        self.tiles.sample_format().unwrap_or(SampleFormat { count: 3, bits: 8 })
    }

    /// Decodes a tile to unscaled samples in the [`sample_format`](Self::sample_format), at the full tile size. Returns
    /// `None` if the tile is missing.
    pub(crate) fn samples(&self, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Vec<u16>>> {
        self.grid.check(column, row)?;
        match self.tiles.sample_format() {
            Some(_) => self.tiles.samples(&self.grid, source, column, row),
            None => Ok(self.pixels(source, column, row)?.map(|tile| tile.data.into_iter().map(u16::from).collect())),
        }
    }

    /// See [`TileSource::draw`]. Padding beyond the image edge does not contribute to downscaled pixels.
    pub(crate) fn draw(
        &self,
        source: &dyn ReadAt,
        (column, row): (u32, u32),
        part: TilePart,
        image: &mut Rgb,
        at: (u32, u32),
    ) -> Result<bool> {
        self.grid.check(column, row)?;
        let Some(edge) = self.grid.beyond_edge(column, row, part) else {
            return self.tiles.draw(&self.grid, source, (column, row), part, image, at);
        };
        let mut whole = Rgb::white(edge.width, edge.height);
        if !self.tiles.draw(&self.grid, source, (column, row), edge, &mut whole, (0, 0))? {
            return Ok(false);
        }
        let (across, down) = (0..edge.width, 0..edge.height);
        let mut mean = BoxMean::new(across.clone(), down.clone(), 1 << part.shrink);
        mean.add(&whole, 0, 0, &across, &down);
        let mean = mean.finish();
        image.paste(at, &mean, (0, 0), (part.width, part.height));
        Ok(true)
    }

    /// Decodes the whole image, subject to the size limit for regions.
    pub(crate) fn whole(&self, source: &dyn ReadAt) -> Result<Rgb> {
        let Grid { width, height, .. } = self.grid;
        if u64::from(width) * u64::from(height) > REGION_PIXELS_MAX {
            return Err(SlideError::TooLarge(format!(
                "an image of {width} × {height} pixels exceeds the limit of {REGION_PIXELS_MAX} per request"
            )));
        }
        let mut whole: Option<Rgb> = None;
        for row in 0..self.grid.rows {
            for column in 0..self.grid.columns {
                let tile = self
                    .pixels(source, column, row)?
                    .ok_or_else(|| SlideError::Damaged(format!("tile {column}, {row} of an image is missing")))?;
                // Allocate only after the first tile has decoded.
                let whole = whole.get_or_insert_with(|| Rgb::white(width, height));
                whole.paste(self.grid.corner(column, row), &tile, (0, 0), (tile.width, tile.height));
            }
        }
        whole.ok_or_else(|| SlideError::Damaged("an image has no tiles".into()))
    }
}

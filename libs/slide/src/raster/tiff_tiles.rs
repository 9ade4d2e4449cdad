//! Locates and decodes the tiles listed in a TIFF directory. Strips are treated as tiles as wide as the image.

use super::{Raster, SampleFormat, TileSource, color_tags::unsupported, tile_format::TileFormat};
use crate::{
    Compression, ReadAt, Rgb, SlideError, StoredEncoding,
    codec::ColorModel,
    error::Result,
    grid::{Grid, TilePart},
    jpeg,
    limits::{NATIVE_LEN_MAX, TILE_PIXELS_MAX},
    tiff::{Directory, TagTable, Tiff, tags},
};
use std::{cell::Cell, ops::Range};

/// Maximum size in bytes of the JPEG buffer that a thread keeps for reuse.
const JPEG_KEPT_LEN_MAX: usize = 1 << 20;
/// Size in pixels of the parts in which a large uncompressed strip is read.
const STRIP_PART_PIXELS: u32 = 1 << 20;

thread_local! {
    /// Buffer for the JPEG being decoded.
    static JPEG: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// The tile tables and format of an image.
#[derive(Debug)]
pub(super) struct StoredTiles {
    striped: bool,
    /// Rows of the grid for each entry of the tables. More than 1 if uncompressed strips are read in parts.
    parts: u32,
    offsets: TagTable,
    /// Some old writers omit this table for uncompressed data.
    lengths: Option<TagTable>,
    pub(super) format: TileFormat,
}

/// The byte range of a tile.
#[derive(Debug, Clone, Copy)]
pub(super) struct Extent {
    pub(super) offset: u64,
    pub(super) len: usize,
}

impl StoredTiles {
    /// Reads the image's tags, but not its tile tables or pixels.
    pub(super) fn read(tiff: &Tiff<'_>, directory: &Directory) -> Result<(Grid, Self)> {
        let side = |tag, default: Option<u32>| match tiff.uint(directory, tag)? {
            Some(value) => u32::try_from(value)
                .ok()
                .filter(|&value| value > 0)
                .ok_or_else(|| SlideError::Damaged(format!("tag {tag}, a size in pixels, is {value}"))),
            None => default.ok_or_else(|| SlideError::NotASlide(format!("an image lacks tag {tag}, a size in pixels"))),
        };
        let (width, height) = (side(tags::IMAGE_WIDTH, None)?, side(tags::IMAGE_LENGTH, None)?);
        let striped = !Raster::is_tiled(directory);
        let (tile_width, tile_height) = if striped {
            (width, side(tags::ROWS_PER_STRIP, Some(height))?.min(height))
        } else {
            (side(tags::TILE_WIDTH, None)?, side(tags::TILE_LENGTH, None)?)
        };
        let is_large = u64::from(tile_width) * u64::from(tile_height) > TILE_PIXELS_MAX;
        if (is_large && !striped) || u64::from(tile_width) > TILE_PIXELS_MAX {
            return Err(unsupported(&format!(
                "{} of {tile_width} × {tile_height} pixels; the limit is {TILE_PIXELS_MAX}",
                if striped { "strips" } else { "tiles" }
            )));
        }
        let format = TileFormat::read(tiff, directory, tile_width)?;
        let grid = Grid::new(width, height, tile_width, tile_height);
        let count = (u64::from(grid.columns) * u64::from(grid.rows)).saturating_mul(format.planes() as u64);
        let table = |tile_tag, strip_tag| match tiff.table(directory, if striped { strip_tag } else { tile_tag })? {
            // Like libtiff, accept tile tables stored in the strip tags.
            None if !striped => tiff.table(directory, strip_tag),
            found => Ok(found),
        };
        let enough = |table: TagTable| {
            (table.count >= count).then_some(table).ok_or_else(|| {
                SlideError::Damaged(format!("an image of {count} tiles has only {} table entries", table.count))
            })
        };
        let offsets = table(tags::TILE_OFFSETS, tags::STRIP_OFFSETS)?
            .ok_or_else(|| SlideError::NotASlide("an image has neither tiles nor strips".into()))?;
        let lengths = table(tags::TILE_BYTE_COUNTS, tags::STRIP_BYTE_COUNTS)?;
        if lengths.is_none() && format.compression() != Compression::None {
            return Err(SlideError::Damaged("an image's tiles have no lengths".into()));
        }
        let (offsets, lengths) = (enough(offsets)?, lengths.map(enough).transpose()?);
        let has_parts = is_large && format.has_plain_rows();
        if has_parts && format.raw_len(width, tile_height) > tiff.file_len() {
            return Err(SlideError::Damaged(format!(
                "strips of {width} × {tile_height} pixels are larger than the file"
            )));
        }
        let part_height = if has_parts {
            // Parts must not span two strips.
            (1..=STRIP_PART_PIXELS / width).rfind(|rows| grid.rows == 1 || tile_height % rows == 0).unwrap_or(1)
        } else {
            tile_height
        };
        let parts = tile_height.div_ceil(part_height);
        Ok((Grid::new(width, height, tile_width, part_height), Self { striped, parts, offsets, lengths, format }))
    }

    fn assembled(&self, source: &dyn ReadAt, extent: Extent, out: &mut Vec<u8>) -> Result<jpeg::FrameHeader> {
        let TileFormat::Jpeg { tables, tagged, .. } = &self.format else {
            return Err(SlideError::Damaged("a tile is not a JPEG".into()));
        };
        let read = |tile: &mut [u8]| Ok(source.read_exact_at(tile, extent.offset)?);
        let frame = jpeg::assemble(tables.as_ref(), *tagged, extent.len, read, out)?;
        if (frame.components == 1) != (*tagged == jpeg::TaggedColor::Grey) {
            return Err(SlideError::Damaged(format!("a tile's JPEG has {} components", frame.components)));
        }
        Ok(frame)
    }

    /// Assembles a tile's JPEG, checks its size against the grid and passes it to `take`.
    fn with_jpeg<T>(
        &self,
        grid: &Grid,
        source: &dyn ReadAt,
        extent: Extent,
        row: u32,
        take: impl FnOnce(&[u8], &jpeg::FrameHeader) -> Result<T>,
    ) -> Result<T> {
        let mut jpeg = JPEG.take();
        jpeg.clear();
        let taken = self.assembled(source, extent, &mut jpeg).and_then(|frame| {
            let height = u32::from(frame.height);
            if u32::from(frame.width) == grid.tile_width && self.heights(grid, row).contains(&height) {
                return take(&jpeg, &frame);
            }
            Err(SlideError::Damaged(format!(
                "a tile of {} × {} pixels contains a JPEG of {} × {height}",
                grid.tile_width, grid.tile_height, frame.width
            )))
        });
        if jpeg.capacity() <= JPEG_KEPT_LEN_MAX {
            JPEG.set(jpeg);
        }
        taken
    }

    /// Locates a tile. Returns `None` if it is missing, which an offset or length of 0 indicates.
    fn extent(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Extent>> {
        self.extent_in(grid, source, (column, row), 0)
    }

    /// Locates a tile in one plane.
    pub(super) fn extent_in(
        &self,
        grid: &Grid,
        source: &dyn ReadAt,
        (column, row): (u32, u32),
        plane: usize,
    ) -> Result<Option<Extent>> {
        let tiles_per_plane = u64::from(grid.columns) * u64::from(grid.rows.div_ceil(self.parts));
        let index = plane as u64 * tiles_per_plane + grid.index(column, row / self.parts);
        let offset = self.offsets.get(source, index)?;
        let raw_len = self.format.raw_len(grid.tile_width, self.height_of(grid, row));
        let len = self.lengths.map_or(Ok(raw_len), |lengths| lengths.get(source, index))?;
        if offset == 0 || len == 0 {
            return Ok(None);
        }
        let whole_len = self.format.raw_len(grid.tile_width, grid.tile_height);
        let (offset, len) = match self.parts {
            1 => (offset, len),
            parts => {
                let skipped = u64::from(row % parts) * whole_len;
                (
                    offset.saturating_add(skipped),
                    self.lengths.map_or(raw_len, |_| len.saturating_sub(skipped).min(raw_len)),
                )
            }
        };
        // Compression can expand data, but only so far: LZW uses at most 12 bits per byte. The last strip may be padded
        // to full height.
        if len > whole_len * 2 + self.format.overhead_max() {
            return Err(SlideError::Damaged(format!(
                "tile {column}, {row} declares {len} bytes, but has only {whole_len} bytes of samples"
            )));
        }
        match offset.checked_add(len) {
            Some(end) if end <= source.len() => Ok(Some(Extent { offset, len: len as usize })),
            _ => Err(SlideError::Damaged(format!(
                "tile {column}, {row} of {len} bytes at byte {offset} is outside the file"
            ))),
        }
    }

    /// Returns the tile height in a row. The last strip may be shorter.
    pub(super) fn height_of(&self, grid: &Grid, row: u32) -> u32 {
        if self.striped { (grid.height - row * grid.tile_height).min(grid.tile_height) } else { grid.tile_height }
    }

    /// Returns the valid JPEG heights for a row. Writers either shorten or pad the last strip.
    pub(super) fn heights(&self, grid: &Grid, row: u32) -> [u32; 2] {
        [grid.tile_height, self.height_of(grid, row)]
    }
}

impl TileSource for StoredTiles {
    fn compression(&self) -> Compression {
        self.format.compression()
    }

    fn is_native(&self) -> bool {
        matches!(self.format, TileFormat::Jpeg { inverted: false, .. })
    }

    fn native(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32, out: &mut Vec<u8>) -> Result<bool> {
        let start = out.len();
        let native = match self.extent(grid, source, column, row) {
            Ok(Some(extent)) if self.is_native() && extent.len <= NATIVE_LEN_MAX => self.assembled(source, extent, out),
            Ok(_) => return Ok(false),
            Err(error) => Err(error),
        };
        let fits = |frame: &jpeg::FrameHeader| {
            frame.is_browser_compatible()
                && u32::from(frame.width) == grid.tile_width
                && u32::from(frame.height) == grid.tile_height
        };
        let native = match native {
            Ok(frame) => Ok(fits(&frame)),
            Err(SlideError::Damaged(_)) => Ok(false),
            Err(error) => Err(error),
        };
        if !matches!(native, Ok(true)) {
            out.truncate(start);
        }
        native
    }

    fn stored_encoding(&self, grid: &Grid, source: &dyn ReadAt) -> Result<Option<StoredEncoding>> {
        let compression = self.compression();
        let plain = StoredEncoding { compression, is_predicted: false, jpeg_tables: None, is_unmarked_rgb: false };
        Ok(match &self.format {
            _ if self.striped => None,
            TileFormat::Jpeg { tables, tagged, .. } if *tagged != jpeg::TaggedColor::Grey => {
                let mut places = (0..grid.rows).flat_map(|row| (0..grid.columns).map(move |column| (column, row)));
                let first = places.find_map(|(column, row)| self.extent(grid, source, column, row).transpose());
                let mut tile = Vec::new();
                first.transpose()?.map(|extent| self.assembled(source, extent, &mut tile)).transpose()?;
                let jpeg_tables = tables.as_ref().map(jpeg::JpegTables::to_bytes);
                Some(StoredEncoding { jpeg_tables, is_unmarked_rgb: jpeg::has_rgb_marker(&tile), ..plain })
            }
            TileFormat::Samples(layout) if !layout.lsb_first && matches!(layout.samples.color, ColorModel::Rgb) => {
                let is_rgb8 = (layout.samples.count, layout.stored_bits) == (3, 8);
                is_rgb8.then_some(StoredEncoding { is_predicted: layout.predicted, ..plain })
            }
            _ => None,
        })
    }

    fn stored_range(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Range<u64>>> {
        Ok(self.extent(grid, source, column, row)?.map(|Extent { offset, len }| offset..offset + len as u64))
    }

    fn sample_format(&self) -> Option<SampleFormat> {
        let encoding = self.format.unscaled_encoding()?;
        Some(SampleFormat { count: encoding.samples.color.count(), bits: encoding.stored_bits })
    }

    fn samples(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Vec<u16>>> {
        let Some(encoding) = self.format.unscaled_encoding() else { return Ok(None) };
        let (width, rows) = (grid.tile_width as usize, self.height_of(grid, row) as usize);
        let count = encoding.samples.color.count();
        // Planes and samples beyond the colours are alpha or unspecified.
        let (planes, stored, used) = match self.format {
            TileFormat::Planes { .. } => (count, 1, 1),
            _ => (1, encoding.samples.count, count),
        };
        let mut tile = Vec::new();
        for plane in 0..planes {
            let Some(extent) = self.extent_in(grid, source, (column, row), plane)? else { return Ok(None) };
            let mut compressed = vec![0; extent.len];
            source.read_exact_at(&mut compressed, extent.offset)?;
            let samples = encoding.unscaled(compressed, width, rows, stored)?;
            tile.resize(width * grid.tile_height as usize * count, 0);
            for (to, from) in tile.chunks_exact_mut(count).zip(samples.chunks_exact(stored)) {
                to[plane..plane + used].copy_from_slice(&from[..used]);
            }
        }
        Ok(Some(tile))
    }

    fn any_missing(&self, source: &dyn ReadAt, tiles: Range<u64>) -> Result<bool> {
        self.lengths.map_or(Ok(false), |lengths| lengths.any_zero(source, tiles))
    }

    fn pixels(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Rgb>> {
        let Some(extent) = self.extent(grid, source, column, row)? else { return Ok(None) };
        let (mut data, height) = match &self.format {
            TileFormat::Jpeg { inverted, .. } => self.with_jpeg(grid, source, extent, row, |jpeg, frame| {
                let mut pixels = jpeg::decode(jpeg, frame)?;
                if *inverted {
                    pixels.iter_mut().for_each(|sample| *sample = 255 - *sample);
                }
                Ok((pixels, u32::from(frame.height)))
            })?,
            TileFormat::Samples(layout) => {
                let mut compressed = vec![0; extent.len];
                source.read_exact_at(&mut compressed, extent.offset)?;
                let height = self.height_of(grid, row);
                (layout.rgb(compressed, grid.tile_width as usize, height as usize)?, height)
            }
            TileFormat::Old(old) => {
                let mut scan = vec![0; extent.len];
                source.read_exact_at(&mut scan, extent.offset)?;
                let height = self.height_of(grid, row);
                let data = old.rgb(&scan, grid.tile_width as usize, height as usize);
                (data.map_err(|why| SlideError::Damaged(format!("a tile's old-style JPEG: {why}")))?, height)
            }
            TileFormat::Planes { layout, tables } => {
                let Some(data) = self.decode_planes(layout, tables.as_ref(), grid, source, (column, row))? else {
                    return Ok(None);
                };
                (data, self.height_of(grid, row))
            }
        };
        if height < grid.tile_height {
            data.resize(grid.tile_width as usize * grid.tile_height as usize * 3, 255);
        }
        Ok(Some(Rgb { width: grid.tile_width, height: grid.tile_height, data }))
    }

    fn draw(
        &self,
        grid: &Grid,
        source: &dyn ReadAt,
        (column, row): (u32, u32),
        part: TilePart,
        image: &mut Rgb,
        at: (u32, u32),
    ) -> Result<bool> {
        if let TileFormat::Jpeg { inverted, .. } = &self.format {
            let Some(extent) = self.extent(grid, source, column, row)? else { return Ok(false) };
            let drawn = self.with_jpeg(grid, source, extent, row, |jpeg, frame| {
                let whole = u32::from(frame.height) == grid.tile_height;
                whole.then(|| jpeg::draw(jpeg, frame, *inverted, part, image, at)).transpose()
            })?;
            if drawn.is_some() {
                return Ok(true);
            }
        }
        let Some(tile) = self.pixels(grid, source, column, row)? else { return Ok(false) };
        part.draw(&tile, image, at);
        Ok(true)
    }
}

//! Tiles that are located through an index in memory, for formats whose own index cannot be searched in place.

use super::{
    PieceSource as _, Raster, SampleFormat, StandaloneFormat, StandaloneImage, TileSource,
    short_edge_tiles::{decode_padded, fills_tile, padded, states_size, visible_size},
};
use crate::{
    Compression, ReadAt, Rgb, SlideError,
    codec::{ColorModel, TileEncoding, YCbCr, jpeg2000::ColorCoding, swap_red_and_blue},
    error::Result,
    grid::{Grid, TilePart},
    jpeg,
    limits::{NATIVE_LEN_MAX, TILE_PIXELS_MAX},
};

/// A tile may have this many bytes beyond those of its samples, for tables, profiles and comments.
const OVERHEAD_LEN_MAX: u64 = 1 << 20;
const BMP_HEADER_LEN: usize = 54;

/// The bytes of a tile, or one of several fragments of them.
#[derive(Debug, Clone, Copy)]
pub(crate) struct IndexedTile {
    /// Row-major position in the grid.
    pub(crate) number: u32,
    pub(crate) len: u32,
    pub(crate) offset: u64,
}

#[derive(Debug)]
pub(crate) enum TileCodec {
    Jpeg(jpeg::TaggedColor),
    /// Three colours of 8 bits. `is_ycbcr` applies to the tiles whose codestream does not tell.
    Jpeg2000 {
        is_ycbcr: bool,
    },
    Png,
    /// Uncompressed, with 24 bits per pixel.
    Bmp,
    Samples(TileEncoding),
    /// Uncompressed, with blue first.
    Bgr(TileEncoding),
    /// Uncompressed, with one colour after the other.
    Planar(TileEncoding),
}

#[derive(Debug)]
pub(crate) struct IndexedTiles {
    /// Sorted by number. Fragments of a tile keep their order.
    index: Box<[IndexedTile]>,
    codec: TileCodec,
    /// The colour where nothing was scanned.
    pub(super) background: [u8; 3],
}

impl Raster {
    /// Fails if a size is 0 or beyond the limits.
    pub(crate) fn indexed_grid((width, height): (u64, u64), (tile_width, tile_height): (u64, u64)) -> Result<Grid> {
        let sides =
            [width, height, tile_width, tile_height].map(|side| i32::try_from(side).ok().filter(|side| *side > 0));
        if let [Some(width), Some(height), Some(across), Some(down)] = sides.map(|side| side.map(i32::cast_unsigned)) {
            let grid = Grid::new(width, height, across, down);
            if tile_width * tile_height <= TILE_PIXELS_MAX && grid.tiles() <= u32::MAX.into() {
                return Ok(grid);
            }
        }
        Err(SlideError::Damaged(format!(
            "an image of {width} × {height} pixels in tiles of {tile_width} × {tile_height}"
        )))
    }
}

impl IndexedTiles {
    pub(crate) fn new(mut index: Vec<IndexedTile>, codec: TileCodec, background: [u8; 3]) -> Self {
        index.sort_by_key(|tile| tile.number);
        Self { index: index.into(), codec, background }
    }

    fn fragments(&self, grid: &Grid, column: u32, row: u32) -> Result<&[IndexedTile]> {
        let number = grid.index(column, row);
        let rest = &self.index[self.index.partition_point(|tile| u64::from(tile.number) < number)..];
        let fragments = &rest[..rest.partition_point(|tile| u64::from(tile.number) == number)];
        // An empty fragment costs a read too.
        let len: u64 = fragments.iter().map(|fragment| u64::from(fragment.len.max(64))).sum();
        if len <= 6 * u64::from(grid.tile_width) * u64::from(grid.tile_height) + OVERHEAD_LEN_MAX {
            Ok(fragments)
        } else {
            Err(SlideError::Damaged(format!("tile {column}, {row} declares {len} bytes")))
        }
    }

    fn bytes(&self, source: &dyn ReadAt, fragments: &[IndexedTile]) -> Result<Vec<u8>> {
        let mut bytes = vec![0; total_len(fragments)];
        read(source, fragments, &mut bytes)?;
        if let TileCodec::Bgr(encoding) = &self.codec {
            swap_red_and_blue(&mut bytes, encoding.stored_bits);
        }
        if let TileCodec::Planar(encoding) = &self.codec {
            let (len, plane_len) = (encoding.stored_bits as usize / 8, bytes.len() / 3);
            let starts = (0..plane_len).step_by(len).flat_map(|at| [at, plane_len + at, 2 * plane_len + at]);
            bytes = starts.filter_map(|at| bytes.get(at..at + len)).flatten().copied().collect();
        }
        Ok(bytes)
    }

    /// Like [`decode`](Self::decode), but only for a part of the tile, which is faster for a JPEG.
    pub(super) fn decode_part(
        &self,
        grid: &Grid,
        source: &dyn ReadAt,
        tile: (u32, u32),
        part: TilePart,
    ) -> Result<Option<Rgb>> {
        if self.fragments(grid, tile.0, tile.1)?.is_empty() {
            return Ok(None);
        }
        let mut image = Rgb::white(part.width, part.height);
        Ok(self.draw(grid, source, tile, part, &mut image, (0, 0))?.then_some(image))
    }

    /// Returns the encoding, if its samples are intensities.
    fn unscaled_encoding(&self) -> Option<&TileEncoding> {
        let (TileCodec::Samples(encoding) | TileCodec::Bgr(encoding) | TileCodec::Planar(encoding)) = &self.codec
        else {
            return None;
        };
        matches!(encoding.samples.color, ColorModel::Grey | ColorModel::Rgb).then_some(encoding)
    }

    /// Decodes a tile, or returns `None` if nothing was scanned there.
    pub(super) fn decode(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Rgb>> {
        let fragments = self.fragments(grid, column, row)?;
        let Some(first) = fragments.first() else { return Ok(None) };
        let (width, height) = (grid.tile_width, grid.tile_height);
        let bytes = || self.bytes(source, fragments);
        let data = match &self.codec {
            TileCodec::Jpeg(color) => {
                let mut whole = Vec::new();
                let frame = assemble(grid, (column, row), source, fragments, *color, &mut whole)?;
                padded(jpeg::decode(&whole, &frame)?, frame.width.into(), 3, grid, 255)
            }
            TileCodec::Jpeg2000 { is_ycbcr } => decode_padded(grid, column, row, 255, |width, height| {
                let bytes = bytes()?;
                let color = match (ColorCoding::read(&bytes), is_ycbcr) {
                    (Some(ColorCoding::Subsampled), _) | (Some(ColorCoding::Unstated), true) => {
                        ColorModel::YCbCr(Box::new(YCbCr::full()))
                    }
                    _ => ColorModel::Rgb,
                };
                TileEncoding::little_endian(Compression::Jpeg2000, color, 8).rgb(bytes, width, height)
            })?,
            TileCodec::Samples(encoding) if states_size(encoding) => {
                decode_padded(grid, column, row, 255, |width, height| encoding.rgb(bytes()?, width, height))?
            }
            TileCodec::Png => {
                StandaloneImage::new(StandaloneFormat::Png, (width, height), first.offset, first.len.into())?
                    .decode(source, 0, 0)?
                    .data
            }
            TileCodec::Bmp => decode_bmp(&bytes()?, width, height)
                .ok_or_else(|| SlideError::Damaged(format!("a tile is no 24-bit BMP of {width} × {height} pixels")))?,
            TileCodec::Samples(encoding) | TileCodec::Bgr(encoding) | TileCodec::Planar(encoding) => {
                encoding.rgb(bytes()?, width as usize, height as usize)?
            }
        };
        Ok(Some(Rgb { width, height, data }))
    }
}

impl TileSource for IndexedTiles {
    fn compression(&self) -> Compression {
        match &self.codec {
            TileCodec::Jpeg(_) => Compression::Jpeg,
            TileCodec::Jpeg2000 { .. } => Compression::Jpeg2000,
            TileCodec::Png => Compression::Png,
            TileCodec::Bmp => Compression::None,
            TileCodec::Samples(encoding) | TileCodec::Bgr(encoding) | TileCodec::Planar(encoding) => {
                encoding.compression
            }
        }
    }

    fn is_native(&self) -> bool {
        matches!(self.codec, TileCodec::Jpeg(_))
    }

    fn native(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32, out: &mut Vec<u8>) -> Result<bool> {
        let (TileCodec::Jpeg(color), Ok(fragments @ [_, ..])) = (&self.codec, self.fragments(grid, column, row)) else {
            return Ok(false);
        };
        if total_len(fragments) > NATIVE_LEN_MAX {
            return Ok(false);
        }
        let start = out.len();
        let assembled = assemble(grid, (column, row), source, fragments, *color, out);
        if assembled.as_ref().is_ok_and(|frame| frame.is_browser_compatible() && fills_tile(frame, grid)) {
            return Ok(true);
        }
        out.truncate(start);
        match assembled {
            Err(error @ SlideError::Io(_)) => Err(error),
            _ => Ok(false),
        }
    }

    fn pixels(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Rgb>> {
        let (width, height) = (grid.tile_width, grid.tile_height);
        let background = || Rgb { width, height, data: self.background.repeat(width as usize * height as usize) };
        Ok(Some(self.decode(grid, source, column, row)?.unwrap_or_else(background)))
    }

    fn sample_format(&self) -> Option<SampleFormat> {
        self.unscaled_encoding()
            .map(|encoding| SampleFormat { count: encoding.samples.count, bits: encoding.stored_bits })
    }

    fn samples(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Vec<u16>>> {
        let (Some(encoding), fragments @ [_, ..]) = (self.unscaled_encoding(), self.fragments(grid, column, row)?)
        else {
            return Ok(None);
        };
        let decode =
            |width, height| encoding.unscaled(self.bytes(source, fragments)?, width, height, encoding.samples.count);
        if states_size(encoding) {
            decode_padded(grid, column, row, 0, decode).map(Some)
        } else {
            decode(grid.tile_width as usize, grid.tile_height as usize).map(Some)
        }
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
        if let (TileCodec::Jpeg(color), fragments @ [_, ..]) = (&self.codec, self.fragments(grid, column, row)?) {
            let mut whole = Vec::new();
            let frame = assemble(grid, (column, row), source, fragments, *color, &mut whole)?;
            if fills_tile(&frame, grid) {
                jpeg::draw(&whole, &frame, false, part, image, at)?;
                return Ok(true);
            }
        }
        if let Some(tile) = self.pixels(grid, source, column, row)? {
            part.draw(&tile, image, at);
        }
        Ok(true)
    }
}

fn total_len(fragments: &[IndexedTile]) -> usize {
    fragments.iter().map(|fragment| fragment.len as usize).sum()
}

fn read(source: &dyn ReadAt, fragments: &[IndexedTile], mut out: &mut [u8]) -> Result<()> {
    for fragment in fragments {
        let (part, rest) = out.split_at_mut(fragment.len as usize);
        source.read_exact_at(part, fragment.offset)?;
        out = rest;
    }
    Ok(())
}

/// Appends a tile's JPEG to `out`, and checks its size.
fn assemble(
    grid: &Grid,
    tile: (u32, u32),
    source: &dyn ReadAt,
    fragments: &[IndexedTile],
    color: jpeg::TaggedColor,
    out: &mut Vec<u8>,
) -> Result<jpeg::FrameHeader> {
    let frame = jpeg::assemble(None, color, total_len(fragments), |bytes| read(source, fragments, bytes), out)?;
    let (width, height) = (u32::from(frame.width), u32::from(frame.height));
    let visible = visible_size(grid, tile.0, tile.1);
    if (visible.0..=grid.tile_width).contains(&width) && (visible.1..=grid.tile_height).contains(&height) {
        Ok(frame)
    } else {
        Err(SlideError::Damaged(format!(
            "a tile of {} × {} pixels contains a JPEG of {width} × {height}",
            grid.tile_width, grid.tile_height
        )))
    }
}

/// Rows are padded to four bytes and hold blue, green, red. A positive height means that the last row comes first.
fn decode_bmp(bytes: &[u8], width: u32, height: u32) -> Option<Vec<u8>> {
    let header = bytes.get(..BMP_HEADER_LEN).filter(|header| header.starts_with(b"BM"))?;
    let [pixels_at, stored_width, stored_height, planes_and_bits, compression] =
        [10, 18, 22, 26, 30].map(|at| i32::from_le_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]]));
    if (stored_width.cast_unsigned(), stored_height.unsigned_abs(), planes_and_bits >> 16, compression)
        != (width, height, 24, 0)
    {
        return None;
    }
    let row_len = (3 * width as usize).next_multiple_of(4);
    let mut rows: Vec<_> = bytes
        .get(usize::try_from(pixels_at).ok()?..)?
        .get(..row_len * height as usize)?
        .chunks_exact(row_len)
        .collect();
    if stored_height > 0 {
        rows.reverse();
    }
    let pixels = rows.into_iter().flat_map(|row| &row.as_chunks::<3>().0[..width as usize]);
    Some(pixels.flat_map(|&[blue, green, red]| [red, green, blue]).collect())
}

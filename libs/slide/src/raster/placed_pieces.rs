//! Assembles an image from pieces that each have their own position and size, such as the subblocks of a CZI. Pieces
//! can only be decoded whole, so the process-wide [cache](crate::decoded_piece_cache) keeps them.

use super::{
    Raster, SampleFormat,
    assembled_tiles::{Assembly, DecodingBudget},
    canvas::Canvas,
};
use crate::{
    Compression, ReadAt, Rgb,
    decoded_piece_cache::{CacheHandle, DecodedPiece},
    error::Result,
    grid::TilePart,
    limits::{MOSAIC_PIXELS_MAX, TILE_COST_PIXELS},
    region::overlap,
};
use std::{fmt, ops::Range, sync::Arc};

/// This many pieces may meet in a tile, however large they are.
const LARGE_PIECES_MAX: u64 = 8;

/// Pairs are for x and y, in pixels of the level.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PlacedPiece {
    pub(crate) at: [f64; 2],
    pub(crate) size: [u32; 2],
    /// Identifies the piece for its decoder.
    pub(crate) key: u64,
}

impl PlacedPiece {
    pub(crate) fn pixels(&self) -> u64 {
        u64::from(self.size[0]) * u64::from(self.size[1])
    }
}

pub(crate) trait PieceDecoder: fmt::Debug + Send + Sync {
    fn compression(&self) -> Compression;

    /// One or three samples, of 8 to 16 bits.
    fn format(&self) -> SampleFormat;

    fn decode(&self, source: &dyn ReadAt, piece: &PlacedPiece) -> Result<Bitmap>;
}

/// A decoded piece.
pub(crate) struct Bitmap {
    /// All samples of the piece. Those of more than 8 bits take two bytes, little-endian.
    pub(crate) samples: Vec<u8>,
    pub(crate) mask: Option<PieceMask>,
}

/// A bit for each pixel, highest first, that is set if the pixel is part of the image.
pub(crate) struct PieceMask {
    pub(crate) row_len: usize,
    pub(crate) bits: Vec<u8>,
}

impl PieceMask {
    fn is_set(&self, x: usize, y: usize) -> bool {
        self.bits.get(y * self.row_len + x / 8).is_some_and(|byte| byte & (0x80 >> (x % 8)) != 0)
    }
}

impl DecodedPiece for Bitmap {
    fn byte_len(&self) -> usize {
        self.samples.len() + self.mask.as_ref().map_or(0, |mask| mask.bits.len())
    }
}

#[derive(Debug)]
struct PlacedPieces<D> {
    /// From top to bottom, each with its rank from the front.
    pieces: Box<[(PlacedPiece, u32)]>,
    height_max: f64,
    background: [u8; 3],
    decoder: D,
    cache: CacheHandle,
}

impl Raster {
    /// Earlier pieces cover later ones. The dimensions must be non-zero.
    pub(crate) fn of_pieces(
        (width, height): (u32, u32),
        pieces: Vec<PlacedPiece>,
        decoder: impl PieceDecoder + 'static,
        background: [u8; 3],
    ) -> Self {
        let height_max = pieces.iter().map(|piece| piece.size[1]).max().unwrap_or(0).into();
        let mut pieces: Box<[_]> = pieces.into_iter().zip(0..).collect();
        pieces.sort_by(|(a, _), (b, _)| a.at[1].total_cmp(&b.at[1]));
        let cache = CacheHandle::new();
        Self::assembled(width, height, PlacedPieces { pieces, height_max, background, decoder, cache })
    }
}

impl<D: PieceDecoder> PlacedPieces<D> {
    /// Returns the pieces that touch an area, the front one first. Fails if they are too many to decode.
    fn touching(&self, across: &Range<u32>, down: &Range<u32>) -> Result<Vec<&(PlacedPiece, u32)>> {
        let touches = |piece: &PlacedPiece, axis: usize, pixels: &Range<u32>| {
            piece.at[axis] < pixels.end.into() && piece.at[axis] + f64::from(piece.size[axis]) > pixels.start.into()
        };
        let first = self.pieces.partition_point(|(piece, _)| piece.at[1] + self.height_max <= down.start.into());
        let (mut found, mut budget) = (Vec::new(), DecodingBudget::new());
        for ranked @ (piece, _) in self.pieces[first..].iter().take_while(|(piece, _)| piece.at[1] < down.end.into()) {
            if touches(piece, 0, across) && touches(piece, 1, down) {
                budget.spend(piece.pixels().clamp(TILE_COST_PIXELS, MOSAIC_PIXELS_MAX / LARGE_PIECES_MAX))?;
                found.push(ranked);
            }
        }
        found.sort_by_key(|(_, rank)| *rank);
        Ok(found)
    }

    fn bitmap(&self, source: &dyn ReadAt, (piece, rank): &(PlacedPiece, u32)) -> Result<Arc<Bitmap>> {
        self.cache.get((*rank).into(), piece.pixels(), || self.decoder.decode(source, piece))
    }

    /// Converts part of a piece to RGB. Like OpenSlide, takes the highest 8 bits of each sample.
    fn colors(&self, bitmap: &Bitmap, width: u32, part: TilePart) -> Canvas {
        let format @ SampleFormat { count, bits } = self.decoder.format();
        let pixel_len = format.pixel_len();
        let narrowed = |pair: &[u8; 2]| (u16::from_le_bytes(*pair) >> (bits - 8)) as u8;
        let mut data = Vec::with_capacity(3 * part.width as usize * part.height as usize);
        let rows = bitmap.samples.chunks_exact(width as usize * pixel_len);
        for row in rows.skip(part.y as usize).take(part.height as usize) {
            let row = &row[part.x as usize * pixel_len..][..part.width as usize * pixel_len];
            match (count, bits) {
                (3, 8) => data.extend(row),
                (3, _) => data.extend(row.as_chunks().0.iter().map(narrowed)),
                (_, 8) => data.extend(row.iter().flat_map(|grey| [*grey; 3])),
                _ => data.extend(row.as_chunks().0.iter().flat_map(|grey| [narrowed(grey); 3])),
            }
        }
        let mut canvas = Canvas::opaque(Rgb { width: part.width, height: part.height, data });
        if let Some(mask) = &bitmap.mask {
            canvas.mask(|x, y| mask.is_set(part.x as usize + x, part.y as usize + y));
        }
        canvas
    }
}

impl<D: PieceDecoder> Assembly for PlacedPieces<D> {
    fn compression(&self) -> Compression {
        self.decoder.compression()
    }

    fn paint(&self, source: &dyn ReadAt, across: &Range<u32>, down: &Range<u32>) -> Result<Rgb> {
        let mut canvas = Canvas::empty([across.len(), down.len()]);
        for ranked @ (piece, _) in self.touching(across, down)? {
            let at = [piece.at[0] - f64::from(across.start), piece.at[1] - f64::from(down.start)];
            canvas.add_behind(at, piece.size, |part| {
                Ok(Some(self.colors(&*self.bitmap(source, ranked)?, piece.size[0], part)))
            })?;
        }
        Ok(canvas.on_background(self.background))
    }

    fn sample_format(&self) -> Option<SampleFormat> {
        Some(self.decoder.format())
    }

    /// Stored values are not interpolated: positions are rounded down.
    fn samples(&self, source: &dyn ReadAt, across: &Range<u32>, down: &Range<u32>) -> Result<Option<Vec<u16>>> {
        let SampleFormat { count, bits } = self.decoder.format();
        let mut samples = vec![0; across.len() * down.len() * count];
        for ranked @ (piece, _) in self.touching(across, down)?.into_iter().rev() {
            let bitmap = self.bitmap(source, ranked)?;
            let [left, top] =
                [(0, across), (1, down)].map(|(axis, pixels)| piece.at[axis].floor() as i64 - i64::from(pixels.start));
            let columns = overlap(left, piece.size[0], across.len() as u32);
            for y in overlap(top, piece.size[1], down.len() as u32).filter(|_| !columns.is_empty()) {
                let (first_x, piece_y) = ((i64::from(columns.start) - left) as usize, (i64::from(y) - top) as usize);
                let from = (piece_y * piece.size[0] as usize + first_x) * count;
                let row = &mut samples[(y as usize * across.len() + columns.start as usize) * count..];
                for (index, sample) in row[..columns.len() * count].iter_mut().enumerate() {
                    if bitmap.mask.as_ref().is_none_or(|mask| mask.is_set(first_x + index / count, piece_y)) {
                        *sample = match bits {
                            8 => bitmap.samples[from + index].into(),
                            _ => u16::from_le_bytes(bitmap.samples.as_chunks().0[from + index]),
                        };
                    }
                }
            }
        }
        Ok(Some(samples))
    }
}

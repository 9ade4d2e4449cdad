//! Assembles an image from freely positioned areas: several scanned regions, or overlapping tiles.
//!
//! Gaps are white. As in OpenSlide, pieces further right and down are on top, and earlier areas cover later ones.
//! Positions are rounded to whole pixels, whereas OpenSlide interpolates.

use super::{
    Raster, SampleFormat,
    assembled_tiles::{Assembly, DecodingBudget},
};
use crate::{Compression, ReadAt, Rgb, SlideError, error::Result, grid::TilePart, limits::TILE_PIXELS_MAX};
use std::{collections::HashMap, ops::Range};

/// Minimum cost of a piece in decoded pixels, even if it is not visible.
const PIECE_COST: u64 = 1 << 10;

/// A grid of equally sized pieces from one source image, and its position in the mosaic.
#[derive(Debug)]
pub(crate) struct MosaicArea {
    /// Index of the source image.
    pub(crate) image: usize,
    /// Columns and rows of pieces.
    pub(crate) columns: Range<u32>,
    pub(crate) rows: Range<u32>,
    /// Piece size in pixels. Positive.
    pub(crate) piece: (f64, f64),
    /// Distance between adjacent pieces in the mosaic, in pixels. Positive.
    pub(crate) advance: (f64, f64),
    /// Mosaic position of the source's piece (0, 0), even if that piece is not in the area.
    pub(crate) at: (f64, f64),
}

impl MosaicArea {
    /// Places all of the image with the index `image`.
    fn whole(image: usize, raster: &Raster, at: (f64, f64)) -> Self {
        let piece = (f64::from(raster.grid.width), f64::from(raster.grid.height));
        Self { image, columns: 0..1, rows: 0..1, piece, advance: piece, at }
    }
}

#[derive(Debug)]
struct Mosaic {
    images: Vec<Raster>,
    areas: Vec<MosaicArea>,
    /// Only for a channel, whose areas are whole images.
    format: Option<SampleFormat>,
}

impl Raster {
    /// Creates a mosaic. The dimensions must be non-zero and `images` must not be empty.
    pub(crate) fn mosaic(width: u32, height: u32, images: Vec<Self>, areas: Vec<MosaicArea>) -> Self {
        Self::assembled(width, height, Mosaic { images, areas, format: None })
    }

    /// Creates a mosaic of whole images at the given positions. The gaps of a channel have the value 0.
    pub(crate) fn mosaic_of_images(
        width: u32,
        height: u32,
        placed: Vec<(Self, (f64, f64))>,
        is_channel: bool,
    ) -> Result<Self> {
        let areas =
            placed.iter().enumerate().map(|(index, (image, at))| MosaicArea::whole(index, image, *at)).collect();
        let images: Vec<_> = placed.into_iter().map(|(image, _)| image).collect();
        let format = images.first().filter(|_| is_channel).map(Self::sample_format);
        if format.is_some_and(|format| images.iter().any(|image| image.sample_format() != format)) {
            return Err(SlideError::Unsupported("a channel whose areas have different kinds of samples".into()));
        }
        Ok(Self::assembled(width, height, Mosaic { images, areas, format }))
    }
}

impl Assembly for Mosaic {
    fn compression(&self) -> Compression {
        self.images.first().map_or(Compression::None, Raster::compression)
    }

    fn paint(&self, source: &dyn ReadAt, across: &Range<u32>, down: &Range<u32>) -> Result<Rgb> {
        let mut output = Rgb::white(across.len() as u32, down.len() as u32);
        let mut decoder =
            MosaicDecoder { source, budget: DecodingBudget::new(), cache: HashMap::new(), cached_pixels: 0 };
        for area in self.areas.iter().rev() {
            let Some(image) = self.images.get(area.image) else { continue };
            let near = |pixels: &Range<u32>, pieces: &Range<u32>, at: f64, advance: f64, piece: f64| {
                let first = ((f64::from(pixels.start) - at - piece - 1.0) / advance).floor().max(0.0) as u32;
                let end = ((f64::from(pixels.end) - at + 1.0) / advance).ceil().max(0.0) as u32;
                first.max(pieces.start)..end.min(pieces.end)
            };
            let columns = near(across, &area.columns, area.at.0, area.advance.0, area.piece.0);
            for row in near(down, &area.rows, area.at.1, area.advance.1, area.piece.1) {
                let (y, rows) = placed(row, area.at.1, area.advance.1, area.piece.1, image.grid.height);
                for column in columns.clone() {
                    let (x, columns) = placed(column, area.at.0, area.advance.0, area.piece.0, image.grid.width);
                    decoder.budget.spend(PIECE_COST)?;
                    let image = (area.image, image);
                    decoder.copy(image, area.piece, (&columns, &rows), (x, y), (across, down), &mut output)?;
                }
            }
        }
        Ok(output)
    }

    fn sample_format(&self) -> Option<SampleFormat> {
        self.format
    }

    fn samples(&self, source: &dyn ReadAt, across: &Range<u32>, down: &Range<u32>) -> Result<Option<Vec<u16>>> {
        let Some(SampleFormat { count, .. }) = self.format else { return Ok(None) };
        let (mut samples, mut budget) = (vec![0; across.len() * down.len() * count], DecodingBudget::new());
        for (image, area) in self.images.iter().zip(&self.areas).rev() {
            let grid = &image.grid;
            for (row, rows, top) in tile_spans(down, area.at.1, grid.height, grid.tile_height) {
                for (column, columns, left) in tile_spans(across, area.at.0, grid.width, grid.tile_width) {
                    budget.spend(PIECE_COST.max(u64::from(grid.tile_width) * u64::from(grid.tile_height)))?;
                    let Some(tile) = image.samples(source, column, row)? else { continue };
                    let from = tile.chunks_exact(grid.tile_width as usize * count).take(rows.end).skip(rows.start);
                    for (to, from) in samples.chunks_exact_mut(across.len() * count).skip(top).zip(from) {
                        to[left * count..][..columns.len() * count]
                            .copy_from_slice(&from[columns.start * count..columns.end * count]);
                    }
                }
            }
        }
        Ok(Some(samples))
    }
}

/// Along one axis of an image at `at`, returns each visible tile, its visible pixels and their position in the output.
fn tile_spans(visible: &Range<u32>, at: f64, side: u32, tile: u32) -> impl Iterator<Item = (u32, Range<usize>, usize)> {
    let shift = f64::from(visible.start) - at.round();
    let [start, end] = [shift, shift + visible.len() as f64].map(|pixel| (pixel as u32).min(side));
    (start / tile..end.div_ceil(tile)).filter(move |_| start < end).map(move |index| {
        let (corner, first) = (index * tile, start.max(index * tile));
        (index, (first - corner) as usize..(end - corner).min(tile) as usize, (f64::from(first) - shift) as usize)
    })
}

/// Returns a piece's position in the mosaic and its pixel range in the source, along one axis.
fn placed(index: u32, at: f64, advance: f64, piece: f64, side: u32) -> (i64, Range<u32>) {
    let pixel = |index: u32| (f64::from(index) * piece).round().min(f64::from(side)) as u32;
    ((at + f64::from(index) * advance).round() as i64, pixel(index)..pixel(index + 1))
}

/// Decodes source tiles for one output image.
struct MosaicDecoder<'s> {
    source: &'s dyn ReadAt,
    budget: DecodingBudget,
    /// Cache of tiles that contain several small pieces, by image, column and row. `None` marks a missing tile.
    cache: HashMap<(usize, u32, u32), Option<Rgb>>,
    cached_pixels: u64,
}

impl MosaicDecoder<'_> {
    /// Copies the source pixels `from`, positioned at `at` in the mosaic, into an output that shows the `visible` area.
    fn copy(
        &mut self,
        (index, image): (usize, &Raster),
        piece: (f64, f64),
        from: (&Range<u32>, &Range<u32>),
        at: (i64, i64),
        visible: (&Range<u32>, &Range<u32>),
        output: &mut Rgb,
    ) -> Result<()> {
        // Visible source pixels, and the offset from source to output coordinates.
        let common = |from: &Range<u32>, at: i64, visible: &Range<u32>| {
            let shift = at - i64::from(from.start);
            let clamp = |position: u32| (i64::from(position) - shift).clamp(from.start.into(), from.end.into()) as u32;
            (clamp(visible.start)..clamp(visible.end), shift - i64::from(visible.start))
        };
        let (columns, right) = common(from.0, at.0, visible.0);
        let (rows, below) = common(from.1, at.1, visible.1);
        if columns.is_empty() || rows.is_empty() {
            return Ok(());
        }
        let grid = &image.grid;
        let small = piece.0 * 2.0 <= f64::from(grid.tile_width) && piece.1 * 2.0 <= f64::from(grid.tile_height);
        let touched = |pixels: &Range<u32>, tile: u32| pixels.start / tile..pixels.end.div_ceil(tile);
        for row in touched(&rows, grid.tile_height) {
            for column in touched(&columns, grid.tile_width) {
                let (left, top) = grid.corner(column, row);
                let x = columns.start.max(left)..columns.end.min(left.saturating_add(grid.tile_width));
                let y = rows.start.max(top)..rows.end.min(top.saturating_add(grid.tile_height));
                let part = TilePart {
                    x: x.start - left,
                    y: y.start - top,
                    width: x.end - x.start,
                    height: y.end - y.start,
                    shrink: 0,
                };
                let into = ((i64::from(x.start) + right) as u32, (i64::from(y.start) + below) as u32);
                // Missing tiles stay white.
                if !small {
                    self.budget.spend(u64::from(grid.tile_width) * u64::from(grid.tile_height))?;
                    image.draw(self.source, (column, row), part, output, into)?;
                } else if let Some(tile) = self.cached_tile(index, image, column, row)? {
                    part.draw(tile, output, into);
                }
            }
        }
        Ok(())
    }

    /// Returns a whole tile, decoding it on first use.
    fn cached_tile(&mut self, index: usize, image: &Raster, column: u32, row: u32) -> Result<Option<&Rgb>> {
        let key = (index, column, row);
        if !self.cache.contains_key(&key) {
            let pixels = u64::from(image.grid.tile_width) * u64::from(image.grid.tile_height);
            self.budget.spend(pixels)?;
            self.cached_pixels += pixels;
            if self.cached_pixels > TILE_PIXELS_MAX {
                self.cache.clear();
                self.cached_pixels = pixels;
            }
            self.cache.insert(key, image.pixels(self.source, column, row)?);
        }
        Ok(self.cache.get(&key).and_then(Option::as_ref))
    }
}

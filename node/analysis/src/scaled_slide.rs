//! A slide scaled to an analysis's resolution and divided into tiles and blocks.

use crate::{
    damage::{Area, with_place},
    pixel_size::PixelSize,
    slide_size::size,
};
use microtome_slide::{
    Rgb, Slide, SlideError,
    iiif::{Plan, Request, Version},
};
use std::ops::Range;

/// Minimum tile size, in pixels.
const TILE_MIN: u32 = 128;
/// Tile size used if the file's tiles are not square or are very large.
const TILE_FALLBACK: u32 = 2048;
/// Maximum side of a tile in level-0 pixels. All of these are decoded if the file has no smaller levels.
const TILE_DECODED_MAX: u64 = 8192;
/// The most pixels of level 0 along one of the view. A coarser view shows nothing useful.
const SCALE_MAX: f64 = 256.0;
/// A slide is read at a power of two if that is within this share of the wanted scale, as 0.499 µm is. That spares it
/// the resampling, and changes a count by less than this share.
const TOLERANCE: f64 = 0.012;
/// Tiles that do not follow those of the file are larger, because the ones at their borders are decoded twice.
const RESAMPLED_TILE: u32 = 384;
/// Approximate width of a block in pixels. With 256-pixel tiles, a block's buffers take a few megabytes.
const BLOCK_WIDTH: u32 = 8192;

/// A slide at a requested pixel size, or at its own if that is larger.
///
/// Pixels are read at a power of two, which JPEG decodes cheaply, and then averaged by the area that they cover.
#[derive(Debug)]
pub(crate) struct ScaledSlide {
    /// The power of two.
    read_scale: u64,
    /// Pixels of level 0 in one pixel, across and down.
    pub(crate) scale: [f64; 2],
    /// Width in pixels.
    pub(crate) width: u32,
    /// Height in pixels.
    pub(crate) height: u32,
    /// Side of a tile in pixels.
    pub(crate) tile: u32,
    /// Tiles across.
    pub(crate) columns: u32,
    /// Tiles down.
    pub(crate) rows: u32,
}

/// The unit of work: a row of tiles, or a part of one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TileBlock {
    /// Columns of tiles.
    pub(crate) columns: Range<u32>,
    /// The row of tiles.
    pub(crate) row: u32,
}

impl ScaledSlide {
    /// A view with pixels of `um` µm.
    pub(crate) fn new(slide: &Slide, um: f64) -> Self {
        let sides = <[u64; 2]>::from(size(slide)).map(|side| side as f64);
        let wanted = PixelSize::of(slide).um.map(|own| (um / own).clamp(1.0, SCALE_MAX));
        let power = 1_u64 << ((wanted[0].min(wanted[1]) * (1.0 + TOLERANCE)) as u64).ilog2();
        let is_near = wanted.iter().all(|scale| scale / power as f64 <= 1.0 + TOLERANCE);
        let mut scale = [power as f64; 2];
        if !is_near {
            scale = [0, 1].map(|axis| sides[axis] / (sides[axis] / wanted[axis]).round().max(1.0));
        }
        let mut tile = if scale == [power as f64; 2] { aligned_tile(slide) } else { RESAMPLED_TILE };
        while f64::from(tile) * scale[0].max(scale[1]) > TILE_DECODED_MAX as f64 && tile >= TILE_MIN {
            tile /= 2;
        }
        let [width, height] = [0, 1].map(|axis| (sides[axis] / scale[axis] - 1e-6).ceil() as u32);
        Self {
            read_scale: power,
            scale,
            width,
            height,
            tile,
            columns: width.div_ceil(tile),
            rows: height.div_ceil(tile),
        }
    }

    /// A view with exactly this scale, which lacks the pixels that the slide does not fill. It is not read by tiles.
    pub(crate) fn at_scale(slide: &Slide, scale: f64) -> Self {
        let [width, height] = <[u64; 2]>::from(size(slide)).map(|side| ((side as f64 / scale) as u32).max(1));
        let read_scale = 1 << (scale as u64).ilog2();
        Self { read_scale, scale: [scale; 2], width, height, tile: width.max(height), columns: 1, rows: 1 }
    }

    /// Like [`Self::new`], but as sharp for every scanner. Averaging pixels of nearly the same size would blur them, and on a stored
    /// level, JPEG chroma subsampling would halve the resolution at which haematoxylin and eosin can be separated.
    pub(crate) fn from_finer(slide: &Slide, um: f64) -> Self {
        let mut view = Self::new(slide, um);
        let read = view.read_scale as f64;
        let is_stored = slide.levels().iter().any(|level| (0.75..1.05).contains(&(level.downsample / read)));
        if is_stored || !view.is_read_exactly() {
            view.read_scale = view.read_scale.div_ceil(2);
        }
        view
    }

    /// Like [`Self::new`], for a measure that even a slight blur changes.
    pub(crate) fn unblurred(slide: &Slide, um: f64) -> Self {
        let mut view = Self::new(slide, um);
        if !view.is_read_exactly() {
            view.read_scale = view.read_scale.div_ceil(4);
        }
        view
    }

    /// Reads a tile, cropped at the slide's edge.
    pub(crate) fn tile(&self, slide: &Slide, column: u32, row: u32) -> Result<Rgb, SlideError> {
        self.read(slide, &[self.pixels(column..column + 1, self.width), self.pixels(row..row + 1, self.height)])
    }

    /// Reads these columns and rows of pixels.
    pub(crate) fn read(&self, slide: &Slide, pixels: &[Range<u32>; 2]) -> Result<Rgb, SlideError> {
        let sides = <[u64; 2]>::from(size(slide));
        let [across, down] =
            [0, 1].map(|axis| ReadSpan::new(&pixels[axis], self.scale[axis], self.read_scale, sides[axis]));
        let area = [across.start, down.start, across.len, down.len];
        // The IIIF renderer chooses the level, and has JPEG decode at the smaller size.
        let region = area.map(|number| number.to_string()).join(",");
        let plan = Request::parse(Version::V3, &region, &format!("{},{}", across.read, down.read), "0", "default.png")
            .and_then(|request| Plan::new(slide, &request))
            .map_err(|error| SlideError::Outside(error.to_string()))?;
        let read = plan.draw(slide).map_err(|error| with_place(error, slide, self.level(slide), [area]))?;
        Ok(read.area_scaled(across.window, down.window, pixels[0].len() as u32, pixels[1].len() as u32))
    }

    /// The stored level that is read.
    pub(crate) fn level(&self, slide: &Slide) -> usize {
        slide.level_for_scale([self.read_scale as f64; 2].into()).0
    }

    /// Whether its pixels are read as they are, without resampling.
    pub(crate) fn is_read_exactly(&self) -> bool {
        self.scale == [self.read_scale as f64; 2]
    }

    pub(crate) fn area_of(&self, pixels: &[Range<u32>; 2]) -> Area {
        let [x, y] = [0, 1].map(|axis| self.on_slide(axis, pixels[axis].start));
        [x, y, self.on_slide(0, pixels[0].end) - x, self.on_slide(1, pixels[1].end) - y]
    }

    /// The pixel of level 0 in which a column (axis 0) or a row begins.
    pub(crate) fn on_slide(&self, axis: usize, at: u32) -> u64 {
        (f64::from(at) * self.scale[axis]) as u64
    }

    /// The centre of a pixel, in those of level 0.
    pub(crate) fn centre(&self, pixel: [u32; 2]) -> [f64; 2] {
        [0, 1].map(|axis| (f64::from(pixel[axis]) + 0.5) * self.scale[axis])
    }

    /// The number of pixels in an area that is given in those of level 0.
    pub(crate) fn pixels_in(&self, area: u64) -> f64 {
        area as f64 / (self.scale[0] * self.scale[1])
    }

    /// Returns the pixel range of a range of tile rows or columns, clamped to `side`.
    pub(crate) fn pixels(&self, tiles: Range<u32>, side: u32) -> Range<u32> {
        tiles.start.saturating_mul(self.tile).min(side)..tiles.end.saturating_mul(self.tile).min(side)
    }

    /// Returns all blocks, lane by lane, as partial results list them.
    pub(crate) fn blocks(&self) -> Vec<TileBlock> {
        let width = (BLOCK_WIDTH / self.tile).max(1);
        let lanes = (0..self.columns.div_ceil(width)).map(|lane| lane * width..((lane + 1) * width).min(self.columns));
        lanes.flat_map(|columns| (0..self.rows).map(move |row| TileBlock { columns: columns.clone(), row })).collect()
    }
}

/// A multiple of the file's tiles if these are square, so that none is decoded twice.
fn aligned_tile(slide: &Slide) -> u32 {
    match slide.levels().first().map(|level| (level.tile_width, level.tile_height)) {
        Some((width, height)) if width == height && width <= TILE_FALLBACK && width.is_multiple_of(2) => {
            width * TILE_MIN.div_ceil(width)
        }
        _ => TILE_FALLBACK,
    }
}

/// What is read along one axis.
struct ReadSpan {
    /// In pixels of level 0, like `len`.
    start: u64,
    len: u64,
    /// The number of pixels that this gives.
    read: u64,
    /// The part of those that is wanted.
    window: Range<f64>,
}

impl ReadSpan {
    fn new(pixels: &Range<u32>, scale: f64, read_scale: u64, side: u64) -> Self {
        let [from, to] = [pixels.start, pixels.end].map(|at| (f64::from(at) * scale).min(side as f64));
        let start = from as u64 / read_scale * read_scale;
        let len = (to.ceil() as u64).next_multiple_of(read_scale).min(side) - start;
        let read = len.div_ceil(read_scale);
        let [from, to] = [from, to].map(|at| (at - start as f64) * read as f64 / len as f64);
        Self { start, len, read, window: from..to }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_slides;

    #[test]
    fn a_view_has_the_requested_pixel_size_unless_the_slide_is_coarser() {
        // A slide without a pixel size defaults to 0.5 µm.
        let slide = test_slides::slide(&[(1001, 700), (250, 175)], |x, _| [x as u8; 3]);
        for (um, width, height) in [(0.4, 1001, 700), (0.7, 715, 500), (1.0, 501, 350), (4.0, 126, 88), (1e9, 4, 3)] {
            let view = ScaledSlide::new(&slide, um);
            assert_eq!((view.width, view.height), (width, height), "{um} µm");
        }
    }

    #[test]
    fn the_glass_around_the_tissue_does_not_decide_whether_it_is_resampled() {
        for side in [300, 4100] {
            let slide = test_slides::slide(&[(side, side)], |_, _| [9; 3]);
            assert!(ScaledSlide::new(&slide, 1.002).is_read_exactly(), "{side}");
        }
    }

    #[test]
    fn from_finer_skips_the_stored_level() {
        let paint = |x: u32, y: u32| [(x * 3) as u8, (y * 5) as u8, 90];
        let with = test_slides::slide(&[(1000, 700), (500, 350)], paint);
        let without = test_slides::slide(&[(1000, 700)], paint);
        let (folded, drawn) = (ScaledSlide::from_finer(&with, 1.0), ScaledSlide::from_finer(&without, 1.0));
        assert_eq!((folded.read_scale, drawn.read_scale), (1, 2));
        assert_eq!((folded.scale, folded.width, folded.height), (drawn.scale, drawn.width, drawn.height));
        let (one, other) = (folded.tile(&with, 0, 0).unwrap(), drawn.tile(&without, 0, 0).unwrap());
        assert_eq!(one, other);
    }

    #[test]
    fn blocks_cover_each_tile_once() {
        let view = ScaledSlide::new(&test_slides::slide(&[(20_000, 300)], |_, _| [9; 3]), 0.5);
        let blocks = view.blocks();
        let mut tiles: Vec<_> =
            blocks.iter().flat_map(|block| block.columns.clone().map(|column| (column, block.row))).collect();
        tiles.sort_unstable();
        tiles.dedup();
        assert_eq!(tiles.len() as u32, view.columns * view.rows);
        assert_eq!(tiles.len(), blocks.iter().map(|block| block.columns.len()).sum::<usize>());
        assert!(blocks.len() as u32 > view.rows, "several side by side");
        assert_eq!(view.pixels(view.columns - 1..view.columns, view.width).end, 20_000);
    }
}

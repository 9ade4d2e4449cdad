//! A slide scaled to an analysis's resolution and divided into tiles and blocks.

use crate::partial_result::size;
use microtome_slide::{
    Rgb, Slide, SlideError,
    iiif::{Plan, Request, Version},
};
use std::ops::Range;

/// Level-0 pixel size in µm for slides that do not specify one. Corresponds to a 20× objective.
const PIXEL_UM_ASSUMED: f64 = 0.5;
/// Plausible pixel sizes, in µm.
const PIXEL_UM_RANGE: Range<f64> = 0.05..20.0;
/// Minimum tile size, in pixels.
const TILE_MIN: u32 = 128;
/// Tile size used if the file's tiles are not square or are very large.
const TILE_FALLBACK: u32 = 2048;
/// Maximum side of a tile in level-0 pixels. All of these are decoded if the file has no smaller levels.
const TILE_DECODED_MAX: u64 = 8192;
/// Maximum number of halvings. A coarser view shows nothing useful.
const HALVINGS_MAX: u32 = 8;
/// Approximate width of a block in pixels. With 256-pixel tiles, a block's buffers take a few megabytes.
const BLOCK_WIDTH: u32 = 8192;

/// Width of a pixel of level 0 in µm.
pub(crate) fn pixel_um(slide: &Slide) -> f64 {
    let declared = slide.mpp().map(|(x, y)| (x + y) / 2.0);
    let by_objective = slide.objective_power().map(|power| 10.0 / power);
    let is_plausible = |um: &f64| PIXEL_UM_RANGE.contains(um);
    declared.filter(is_plausible).or(by_objective.filter(is_plausible)).unwrap_or(PIXEL_UM_ASSUMED)
}

/// A slide downsampled by the power of two that comes closest to a requested pixel size.
///
/// Tiles are aligned with the file's tiles if these are square, so none is decoded twice. Missing levels are rendered
/// from the next finer one, using scaled JPEG decoding.
#[derive(Debug)]
pub(crate) struct ScaledSlide {
    /// Whether tiles are rendered at twice the resolution and then averaged 2 × 2.
    folded: bool,
    /// Width of a pixel in level-0 pixels: a power of two.
    pub(crate) scale: u64,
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
    /// A view with pixels of about `um` µm.
    pub(crate) fn new(slide: &Slide, um: f64) -> Self {
        Self::halved(slide, halvings(slide, um), false)
    }

    /// Like [`Self::new`], but never uses a stored level at that scale. JPEG chroma subsampling would halve the
    /// resolution at which haematoxylin and eosin can be separated.
    pub(crate) fn from_finer(slide: &Slide, um: f64) -> Self {
        let times = halvings(slide, um);
        let scale = (1_u64 << times) as f64;
        let mut stored = slide.levels().iter().map(|level| level.downsample / scale);
        Self::halved(slide, times, times > 0 && stored.any(|scale| (0.75..1.05).contains(&scale)))
    }

    fn halved(slide: &Slide, times: u32, folded: bool) -> Self {
        let scale = 1 << times;
        let mut tile = match slide.levels().first().map(|level| (level.tile_width, level.tile_height)) {
            Some((width, height)) if width == height && width <= TILE_FALLBACK && width.is_multiple_of(2) => {
                width * TILE_MIN.div_ceil(width)
            }
            _ => TILE_FALLBACK,
        };
        while u64::from(tile) * scale > TILE_DECODED_MAX {
            tile /= 2;
        }
        let side = |pixels: u64| u32::try_from(pixels.div_ceil(scale)).unwrap_or(u32::MAX);
        let (width, height) = size(slide);
        let (width, height) = (side(width), side(height));
        Self { folded, scale, width, height, tile, columns: width.div_ceil(tile), rows: height.div_ceil(tile) }
    }

    /// Reads a tile, cropped at the slide's edge.
    pub(crate) fn tile(&self, slide: &Slide, column: u32, row: u32) -> Result<Rgb, SlideError> {
        let across = self.pixels(column..column + 1, self.width);
        let down = self.pixels(row..row + 1, self.height);
        let (width, height) = size(slide);
        let region = |pixels: &Range<u32>, side: u64| {
            let start = u64::from(pixels.start) * self.scale;
            (start, (u64::from(pixels.end) * self.scale).min(side) - start)
        };
        let ((x, width), (y, height)) = (region(&across, width), region(&down, height));
        let render_scale = if self.folded { self.scale / 2 } else { self.scale };
        // The IIIF renderer handles arbitrary output sizes.
        let size = format!("{},{}", width.div_ceil(render_scale), height.div_ceil(render_scale));
        let plan = Request::parse(Version::V3, &format!("{x},{y},{width},{height}"), &size, "0", "default.png")
            .and_then(|request| Plan::new(slide, &request))
            .map_err(|error| SlideError::Outside(error.to_string()))?;
        let tile = plan.draw(slide)?;
        if !self.folded {
            return Ok(tile);
        }
        let folded = fold(&tile);
        tile.done();
        Ok(folded)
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

/// Returns the number of halvings that brings the pixel size closest to `um` µm.
fn halvings(slide: &Slide, um: f64) -> u32 {
    let mut pixel = pixel_um(slide) * std::f64::consts::SQRT_2;
    let mut times = 0;
    while pixel < um && times < HALVINGS_MAX {
        pixel *= 2.0;
        times += 1;
    }
    times
}

/// Averages 2 × 2 pixels. The last row or column of an odd side is duplicated.
fn fold(from: &Rgb) -> Rgb {
    let (width, height) = (from.width.div_ceil(2), from.height.div_ceil(2));
    let mut data = Vec::with_capacity(width as usize * height as usize * 3);
    for rows in from.data.chunks(from.width as usize * 6) {
        let (above, below) = rows.split_at(from.width as usize * 3);
        let below = if below.is_empty() { above } else { below };
        let (pairs, last) = above.as_chunks::<6>();
        let (pairs_below, last_below) = below.as_chunks::<6>();
        data.extend(pairs.iter().zip(pairs_below).flat_map(|(a, b)| {
            [0, 1, 2].map(|c| {
                ((u16::from(a[c]) + u16::from(a[c + 3]) + u16::from(b[c]) + u16::from(b[c + 3]) + 2) / 4) as u8
            })
        }));
        data.extend(last.iter().zip(last_below).map(|(a, b)| u8::midpoint(*a, *b)));
    }
    Rgb { width, height, data }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_slides;

    #[test]
    fn a_view_has_about_the_requested_pixel_size() {
        // A slide without a pixel size defaults to 0.5 µm.
        let slide = test_slides::slide(&[(1001, 700), (250, 175)], |x, _| [x as u8; 3]);
        for (um, scale, width, height) in [(0.4, 1, 1001, 700), (1.0, 2, 501, 350), (4.0, 8, 126, 88)] {
            let view = ScaledSlide::new(&slide, um);
            assert_eq!((view.scale, view.width, view.height), (scale, width, height), "{um} µm");
        }
        let coarse = ScaledSlide::new(&slide, 1e9);
        assert_eq!((coarse.width, coarse.scale * u64::from(coarse.tile)), (4, TILE_DECODED_MAX));
    }

    #[test]
    fn from_finer_skips_the_stored_level() {
        let paint = |x: u32, y: u32| [(x * 3) as u8, (y * 5) as u8, 90];
        let with = test_slides::slide(&[(1000, 700), (500, 350)], paint);
        let without = test_slides::slide(&[(1000, 700)], paint);
        let (folded, drawn) = (ScaledSlide::from_finer(&with, 1.0), ScaledSlide::from_finer(&without, 1.0));
        assert!(folded.folded && !drawn.folded);
        assert_eq!((folded.scale, folded.width, folded.height), (drawn.scale, drawn.width, drawn.height));
        let (one, other) = (folded.tile(&with, 0, 0).unwrap(), drawn.tile(&without, 0, 0).unwrap());
        assert_eq!(one, other);
    }

    #[test]
    fn the_last_pixel_of_an_odd_side_is_duplicated() {
        let source = Rgb { width: 3, height: 3, data: (0..9).flat_map(|pixel| [pixel * 4; 3]).collect() };
        // Rows 0 4 8, 12 16 20, 24 28 32.
        let folded = fold(&source);
        assert_eq!((folded.width, folded.height), (2, 2));
        assert_eq!(folded.data, [[8; 3], [14; 3], [26; 3], [32; 3]].concat());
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

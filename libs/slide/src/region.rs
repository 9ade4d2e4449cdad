//! Renders areas that span tiles: regions at a level's resolution, and downscaled windows. Tiles are drawn into the
//! output one at a time, so only the output and one tile are in memory.

use crate::{
    Rgb, Slide, SlideError,
    edge_interpolation::{self, AxisTiling},
    error::Result,
    grid::{Grid, TilePart, Window},
    limits::{
        DECODED_PER_PIXEL_MAX, DECODED_PIXELS_BASE, DECODED_PIXELS_MAX, INTERMEDIATE_PIXELS_MAX, REGION_PIXELS_MAX,
        RENDER_PIXELS_MAX, TILE_COST_PIXELS,
    },
    raster::Raster,
    resample::{self, BoxMean},
    subpixel::SubpixelPoint,
};
use std::ops::Range;

impl Slide {
    /// Reads a rectangle, like OpenSlide's `read_region`. `x` and `y` are in level 0 pixels, `width` and `height` in
    /// pixels of `level`. Areas outside the slide are white.
    ///
    /// If the corner is more than 1/512 of a pixel off the level's grid on either axis, the region is interpolated
    /// bilinearly, with white beyond the edge. Negative coordinates are truncated to whole pixels.
    ///
    /// The result is bit-identical to OpenSlide's for levels of opaque tiles on a regular grid. Known differences:
    ///
    /// - Levels assembled from freely positioned areas are interpolated in one pass across the areas.
    /// - In NDPI files, OpenSlide uses weights in 128ths within a restart interval, so a sample may differ by 1.
    /// - OpenSlide splits regions larger than 4096 pixels per side into pieces that start at whole level 0 pixels.
    ///   These may be offset by up to one level 0 pixel from this function's result.
    ///
    /// # Errors
    /// `Outside` if the level does not exist. `TooLarge` if the region exceeds 64 Mi pixels. `Damaged` or `Unsupported`
    /// if a tile cannot be decoded.
    pub fn region(&self, x: i64, y: i64, level: usize, width: u32, height: u32) -> Result<Rgb> {
        self.raster(level)?;
        let point = SubpixelPoint::new(x, y, self.levels()[level].downsample);
        self.interpolated_region(point, level, width, height)
    }

    /// Reads a rectangle whose corner is also given in pixels of `level`. Never interpolates.
    ///
    /// # Errors
    /// See [`region`](Self::region).
    pub fn level_region(&self, x: u64, y: u64, level: usize, width: u32, height: u32) -> Result<Rgb> {
        let point = |at: u64| at.min(1 << 40) as i64;
        self.interpolated_region(SubpixelPoint::integral(point(x), point(y)), level, width, height)
    }

    pub(crate) fn interpolated_region(
        &self,
        point: SubpixelPoint,
        level: usize,
        width: u32,
        height: u32,
    ) -> Result<Rgb> {
        if u64::from(width) * u64::from(height) > REGION_PIXELS_MAX {
            return Err(SlideError::TooLarge(format!(
                "a region of {width} × {height} pixels exceeds the limit of {REGION_PIXELS_MAX} per request"
            )));
        }
        let Raster { grid, tile, .. } = self.raster(level)?;
        if width == 0 || height == 0 {
            return Ok(Rgb::white(width, height));
        }
        let (right, below) = point.margin();
        let (width, height) = (width + right, height + below);
        let (columns, rows) = (overlap(point.x, width, grid.width), overlap(point.y, height, grid.height));
        let draw =
            |tile: (u32, u32), part: TilePart, image: &mut Rgb, at: (u32, u32)| self.draw(level, tile, part, image, at);
        let mut region = paste(grid, &columns, &rows, 0, draw)?;
        if (region.width, region.height) != (width, height) {
            let mut whole = Rgb::white(width, height);
            let (across, down) = (i64::from(columns.start) - point.x, i64::from(rows.start) - point.y);
            whole.paste((across as u32, down as u32), &region, (0, 0), (region.width, region.height));
            region.done();
            region = whole;
        }
        if (right, below) == (0, 0) {
            return Ok(region);
        }
        let mut interpolated_region = point.interpolated(&region);
        let (across, down) =
            (AxisTiling { len: grid.width, tile: tile.0 }, AxisTiling { len: grid.height, tile: tile.1 });
        edge_interpolation::paint(&region, point, across, down, &mut interpolated_region);
        region.done();
        Ok(interpolated_region)
    }
}

/// Renders `window` at `width` × `height` pixels by area averaging. The `draw` callback draws part of a tile into an
/// image at a given position.
pub(crate) fn render(
    grid: &Grid,
    window: Window,
    width: u32,
    height: u32,
    mut draw: impl FnMut((u32, u32), TilePart, &mut Rgb, (u32, u32)) -> Result<()>,
) -> Result<Rgb> {
    let (columns, rows) = covered(grid, &window);
    if columns.len() as u64 * rows.len() as u64 > RENDER_PIXELS_MAX {
        return Err(SlideError::TooLarge(format!(
            "cannot render {width} × {height} pixels from {} × {}: the slide has no smaller level",
            columns.len(),
            rows.len()
        )));
    }
    // First reduce by an integer factor, which needs memory only for its result. The tile decoders do as much of this
    // as they can, and a box filter does the rest.
    let square = ((window.width / f64::from(width)).min(window.height / f64::from(height)) + 1e-3).floor();
    let square = (square as u32).max(1);
    let kept = |pixels: &Range<u32>| pixels.len().div_ceil(square as usize) as u64;
    if kept(&columns) * kept(&rows) > INTERMEDIATE_PIXELS_MAX {
        return Err(SlideError::TooLarge(format!(
            "cannot render {width} × {height} pixels from a window of {:.0} × {:.0}: it is too long and thin",
            window.width, window.height
        )));
    }
    let shrink = grid.shrink(square.ilog2());
    let (shrunk, window) = (grid.shrunk(shrink), window.shrunk(f64::from(1 << shrink)));
    let (columns, rows) = covered(&shrunk, &window);
    let (image, side) = match square >> shrink {
        1 => (paste(&shrunk, &columns, &rows, shrink, draw)?, 1),
        side => {
            let mut mean = BoxMean::new(columns.clone(), rows.clone(), side);
            let mut piece = Rgb::white(0, 0);
            tiles_in(&shrunk, &columns, &rows, shrink, |tile, across, down| {
                piece.reset(across.len() as u32, down.len() as u32);
                draw(tile, part(&shrunk, tile, &across, &down, shrink), &mut piece, (0, 0))?;
                mean.add(&piece, across.start, down.start, &across, &down);
                Ok(())
            })?;
            let side = mean.side();
            (mean.finish(), side)
        }
    };
    let window = Window { x: window.x - f64::from(columns.start), y: window.y - f64::from(rows.start), ..window };
    Ok(resample::resize(image, window.shrunk(f64::from(side)), width, height))
}

/// Rejects windows that together exceed the decoding budget of one request.
pub(crate) fn check_cost(grid: &Grid, windows: impl Iterator<Item = Window>) -> Result<()> {
    let cost = |window: Window| {
        let (columns, rows) = covered(grid, &window);
        DecodeCost::of(grid, &columns, &rows, 0)
    };
    windows.map(cost).fold(DecodeCost::default(), DecodeCost::plus).check()
}

/// Cost of decoding tiles, in full-resolution pixels.
#[derive(Debug, Clone, Copy, Default)]
struct DecodeCost {
    /// Pixels in the decoded tiles.
    decoded: u64,
    /// Pixels in the requested area.
    requested: u64,
}

impl DecodeCost {
    /// Returns the cost of the tiles that intersect `columns` × `rows`.
    fn of(grid: &Grid, columns: &Range<u32>, rows: &Range<u32>, shrink: u32) -> Self {
        let tiles = touched(columns, grid.tile_width).len() as u64 * touched(rows, grid.tile_height).len() as u64;
        let tile_pixels = (u64::from(grid.tile_width) * u64::from(grid.tile_height)) << (2 * shrink);
        let requested = (columns.len() as u64 * rows.len() as u64) << (2 * shrink);
        Self { decoded: tiles.saturating_mul(tile_pixels.max(TILE_COST_PIXELS)), requested }
    }

    fn plus(self, other: Self) -> Self {
        let Self { decoded, requested } = other;
        Self { decoded: self.decoded.saturating_add(decoded), requested: self.requested.saturating_add(requested) }
    }

    fn check(self) -> Result<()> {
        let budget = DECODED_PIXELS_BASE.saturating_add(self.requested.saturating_mul(DECODED_PER_PIXEL_MAX));
        if self.decoded > budget.min(DECODED_PIXELS_MAX) {
            return Err(SlideError::TooLarge(format!("the request would decode {} pixels of tiles", self.decoded)));
        }
        Ok(())
    }
}

/// Returns the tiles along one axis that intersect a pixel range.
fn touched(pixels: &Range<u32>, tile: u32) -> Range<u32> {
    if pixels.is_empty() { 0..0 } else { pixels.start / tile..pixels.end.div_ceil(tile) }
}

/// Returns the pixel columns and rows that a window intersects.
fn covered(grid: &Grid, window: &Window) -> (Range<u32>, Range<u32>) {
    (enclosing_pixels(window.x, window.width, grid.width), enclosing_pixels(window.y, window.height, grid.height))
}

/// Assembles the pixels `columns` × `rows` from tiles downscaled by `1 << shrink`. `grid` must be at that scale.
fn paste(
    grid: &Grid,
    columns: &Range<u32>,
    rows: &Range<u32>,
    shrink: u32,
    mut draw: impl FnMut((u32, u32), TilePart, &mut Rgb, (u32, u32)) -> Result<()>,
) -> Result<Rgb> {
    let mut image = Rgb::white_recycled(columns.len() as u32, rows.len() as u32);
    tiles_in(grid, columns, rows, shrink, |tile, across, down| {
        let at = (across.start - columns.start, down.start - rows.start);
        draw(tile, part(grid, tile, &across, &down, shrink), &mut image, at)
    })?;
    Ok(image)
}

/// Converts the pixels `across` × `down` to tile coordinates.
fn part(grid: &Grid, (column, row): (u32, u32), across: &Range<u32>, down: &Range<u32>, shrink: u32) -> TilePart {
    let (left, top) = grid.corner(column, row);
    let (width, height) = (across.len() as u32, down.len() as u32);
    TilePart { x: across.start - left, y: down.start - top, width, height, shrink }
}

/// Calls `visit` with each tile that intersects `columns` × `rows` and the pixel ranges of the intersection.
fn tiles_in(
    grid: &Grid,
    columns: &Range<u32>,
    rows: &Range<u32>,
    shrink: u32,
    mut visit: impl FnMut((u32, u32), Range<u32>, Range<u32>) -> Result<()>,
) -> Result<()> {
    let part = |pixels: &Range<u32>, index: u32, tile: u32| {
        let start = index * tile;
        pixels.start.max(start)..pixels.end.min(start.saturating_add(tile))
    };
    DecodeCost::of(grid, columns, rows, shrink).check()?;
    let across = touched(columns, grid.tile_width);
    for row in touched(rows, grid.tile_height) {
        for column in across.clone() {
            visit((column, row), part(columns, column, grid.tile_width), part(rows, row, grid.tile_height))?;
        }
    }
    Ok(())
}

/// Clips `start..start + len` to `0..side`.
pub(crate) fn overlap(start: i64, len: u32, side: u32) -> Range<u32> {
    let inside = |at: i64| at.clamp(0, i64::from(side)) as u32;
    inside(start)..inside(start + i64::from(len))
}

/// Rounds a fractional range outwards to whole pixels and clips it to `0..side`.
fn enclosing_pixels(start: f64, len: f64, side: u32) -> Range<u32> {
    // Tolerate rounding errors at pixel boundaries.
    let first = (start + 1e-6).floor().clamp(0.0, f64::from(side)) as u32;
    let end = (start + len - 1e-6).ceil().clamp(0.0, f64::from(side)) as u32;
    first..end.max(first)
}

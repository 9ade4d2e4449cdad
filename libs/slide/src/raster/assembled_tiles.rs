//! Cuts tiles from an image that is assembled anew for each requested area.

use super::{Raster, SampleFormat, TileSource};
use crate::{
    Compression, ReadAt, Rgb, SlideError,
    error::Result,
    grid::{Grid, TilePart},
    limits::MOSAIC_PIXELS_MAX,
    resample::BoxMean,
};
use std::{fmt, ops::Range};

/// Tile size in pixels. Most tiles need several stored images in part, so large ones waste less.
const SIDE: u32 = 512;

/// An image of overlapping or scattered parts.
pub(super) trait Assembly: fmt::Debug + Send + Sync {
    fn compression(&self) -> Compression;

    /// Renders the area `across` × `down`.
    fn paint(&self, source: &dyn ReadAt, across: &Range<u32>, down: &Range<u32>) -> Result<Rgb>;

    /// See [`TileSource::sample_format`].
    fn sample_format(&self) -> Option<SampleFormat> {
        None
    }

    /// Returns the stored samples of an area. Only called if there is a [`sample_format`](Self::sample_format).
    fn samples(&self, source: &dyn ReadAt, across: &Range<u32>, down: &Range<u32>) -> Result<Option<Vec<u16>>> {
        let _ = (source, across, down);
        Ok(None)
    }
}

/// The pixels that may still be decoded for one tile. A crafted file can stack a thousand pieces.
pub(super) struct DecodingBudget(u64);

impl DecodingBudget {
    pub(super) fn new() -> Self {
        Self(MOSAIC_PIXELS_MAX)
    }

    pub(super) fn spend(&mut self, pixels: u64) -> Result<()> {
        self.0 = self.0.checked_sub(pixels).ok_or_else(|| {
            SlideError::TooLarge(format!(
                "overlapping areas need more than {MOSAIC_PIXELS_MAX} decoded pixels for one tile"
            ))
        })?;
        Ok(())
    }
}

#[derive(Debug)]
struct AssembledTiles<A>(A);

impl Raster {
    /// The dimensions must be non-zero.
    pub(super) fn assembled(width: u32, height: u32, assembly: impl Assembly + 'static) -> Self {
        Self::new(Grid::new(width, height, SIDE.min(width), SIDE.min(height)), AssembledTiles(assembly))
    }
}

impl<A: Assembly> TileSource for AssembledTiles<A> {
    fn compression(&self) -> Compression {
        self.0.compression()
    }

    fn pixels(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Rgb>> {
        let mut tile = Rgb::white(grid.tile_width, grid.tile_height);
        Ok(self.draw(grid, source, (column, row), TilePart::whole(grid), &mut tile, (0, 0))?.then_some(tile))
    }

    fn sample_format(&self) -> Option<SampleFormat> {
        self.0.sample_format()
    }

    fn samples(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Vec<u16>>> {
        let (left, top) = grid.corner(column, row);
        self.0.samples(source, &(left..left + grid.tile_width), &(top..top + grid.tile_height))
    }

    fn draw(
        &self,
        grid: &Grid,
        source: &dyn ReadAt,
        tile: (u32, u32),
        part: TilePart,
        output: &mut Rgb,
        at: (u32, u32),
    ) -> Result<bool> {
        let (across, down) = grid.covered(tile, part);
        let mut visible = self.0.paint(source, &across, &down)?;
        if part.shrink > 0 {
            let mut mean = BoxMean::new(across.clone(), down.clone(), 1 << part.shrink);
            mean.add(&visible, across.start, down.start, &across, &down);
            visible = mean.finish();
        }
        output.paste(at, &visible, (0, 0), (part.width, part.height));
        Ok(true)
    }
}

//! Clips an image to less than its tagged size. Some writers include the padding of the edge tiles in that size.

use super::{Raster, SampleFormat, TileSource};
use crate::{
    Compression, ReadAt, Rgb,
    error::Result,
    grid::{Grid, TilePart},
};

#[derive(Debug)]
struct Clipped {
    inner: Raster,
}

impl Raster {
    /// Clips the image to its top left `width` × `height` pixels.
    pub(crate) fn clipped(self, width: u32, height: u32) -> Self {
        let grid = self.grid;
        let (width, height) = (width.clamp(1, grid.width), height.clamp(1, grid.height));
        if (width, height) == (grid.width, grid.height) {
            return self;
        }
        Self::new(Grid::new(width, height, grid.tile_width, grid.tile_height), Clipped { inner: self })
    }
}

impl TileSource for Clipped {
    fn compression(&self) -> Compression {
        self.inner.compression()
    }

    fn is_native(&self) -> bool {
        self.inner.is_native()
    }

    fn native(&self, _grid: &Grid, source: &dyn ReadAt, column: u32, row: u32, out: &mut Vec<u8>) -> Result<bool> {
        self.inner.native(source, column, row, out)
    }

    fn pixels(&self, _grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Rgb>> {
        self.inner.pixels(source, column, row)
    }

    fn sample_format(&self) -> Option<SampleFormat> {
        self.inner.tiles.sample_format()
    }

    fn samples(&self, _grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Vec<u16>>> {
        self.inner.samples(source, column, row)
    }

    fn draw(
        &self,
        _grid: &Grid,
        source: &dyn ReadAt,
        tile: (u32, u32),
        part: TilePart,
        image: &mut Rgb,
        at: (u32, u32),
    ) -> Result<bool> {
        self.inner.draw(source, tile, part, image, at)
    }
}

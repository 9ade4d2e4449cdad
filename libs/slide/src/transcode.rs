//! Cuts a JPEG from stored JPEG tiles without converting them to RGB and back. That is faster, and keeps chroma sharper.

use crate::{
    Slide, encode,
    error::Result,
    grid::Window,
    jpeg,
    limits::TRANSCODED_SIDE_MAX,
    region,
    ycbcr_image::{MCU_SIDE, YCbCrImage},
};
use std::{iter, ops::Range};

/// The part of a level that is needed along one axis.
struct NeededRange {
    /// In pixels of the level.
    pixels: Range<usize>,
    /// The window's start in [`encode::SUBPIXELS`], from the first needed MCU.
    start: usize,
    tile_len: usize,
}

impl NeededRange {
    /// Returns `None` if the window is scaled or exceeds the level, or if the tiles do not consist of whole MCUs.
    fn new(start: f64, len: f64, output_len: u32, level_len: u32, tile_len: u32) -> Option<Self> {
        let start = (start * encode::SUBPIXELS as f64).round() as usize;
        let pixels = start / encode::SUBPIXELS..start.div_ceil(encode::SUBPIXELS) + output_len as usize;
        let tile_len = tile_len as usize;
        let is_supported = (len - f64::from(output_len)).abs() < 1e-3
            && (1..=TRANSCODED_SIDE_MAX).contains(&output_len)
            && pixels.end <= level_len as usize
            && tile_len.is_multiple_of(MCU_SIDE);
        is_supported.then_some(Self { pixels, start: start % (MCU_SIDE * encode::SUBPIXELS), tile_len })
    }

    fn mcus(&self) -> Range<usize> {
        self.pixels.start / MCU_SIDE..self.pixels.end.div_ceil(MCU_SIDE)
    }

    /// The needed pixels, counted from the first needed MCU.
    fn pixels_in_image(&self) -> Range<usize> {
        let first = self.pixels.start % MCU_SIDE;
        first..first + self.pixels.len()
    }

    /// Returns each needed tile, its needed MCUs, and the number of needed MCUs before them.
    fn tiles(&self) -> impl Iterator<Item = (u32, Range<usize>, usize)> {
        let (mcus, per_tile) = (self.mcus(), self.tile_len / MCU_SIDE);
        (mcus.start / per_tile..mcus.end.div_ceil(per_tile)).map(move |tile| {
            let corner = tile * per_tile;
            let (first, end) = (mcus.start.max(corner), mcus.end.min(corner + per_tile));
            (tile as u32, first - corner..end - corner, first - mcus.start)
        })
    }
}

impl Slide {
    /// Returns a window of a level as a JPEG of this `size`. Returns `None` if it has to be rendered, because it is scaled
    /// or not all its tiles are native ones in YCbCr 4:2:0.
    pub(crate) fn transcode(
        &self,
        level: usize,
        window: Window,
        size: (u32, u32),
        quality: u8,
    ) -> Result<Option<Vec<u8>>> {
        let raster = self.raster(level)?;
        let grid = &raster.grid;
        let across = NeededRange::new(window.x, window.width, size.0, grid.width, grid.tile_width);
        let down = NeededRange::new(window.y, window.height, size.1, grid.height, grid.tile_height);
        let Some((across, down)) = across.zip(down).filter(|_| raster.is_native() && !raster.is_rgb_jpeg) else {
            return Ok(None);
        };
        region::check_cost(grid, iter::once(window))?;
        // The encoder reads whole MCUs from the window's start, and one more pixel to interpolate.
        let mcus = |len: u32| (len as usize).div_ceil(MCU_SIDE) + 1;
        let (mut image, mut tile) = (YCbCrImage::recycled(mcus(size.0), mcus(size.1)), Vec::new());
        for (row, rows, top) in down.tiles() {
            for (column, columns, left) in across.tiles() {
                tile.clear();
                if !self.native_tile(self.source(), level, column, row, &mut tile)?
                    || !jpeg::draw_ycbcr(&tile, &(columns, rows.clone()), &mut image, (left, top))?
                {
                    return Ok(None);
                }
            }
        }
        image.extend(&across.pixels_in_image(), &down.pixels_in_image());
        Ok(Some(encode::jpeg_of_ycbcr(&image, (across.start, down.start), size, quality)))
    }
}

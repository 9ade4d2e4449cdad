//! Blends channels of equal size into one image. Each is tinted and added on black, as is usual in fluorescence
//! microscopy.

use super::{Raster, TileSource};
use crate::{
    Compression, ReadAt, Rgb, SlideError,
    error::Result,
    grid::{Grid, TilePart},
};

/// Channels with their display colours.
#[derive(Debug)]
struct Blended {
    channels: Vec<(Raster, [u8; 3])>,
}

impl Raster {
    /// Blends channels, which must have identical grids.
    pub(crate) fn blended(channels: Vec<(Self, [u8; 3])>) -> Result<Self> {
        let grid = match channels.first() {
            Some((first, _)) if channels.iter().all(|(channel, _)| channel.grid == first.grid) => first.grid,
            _ => return Err(SlideError::Unsupported("channels of different sizes in one image".into())),
        };
        Ok(Self::new(grid, Blended { channels }))
    }
}

impl TileSource for Blended {
    fn compression(&self) -> Compression {
        self.channels.first().map_or(Compression::None, |(channel, _)| channel.compression())
    }

    fn pixels(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Rgb>> {
        let mut tile = Rgb::white(grid.tile_width, grid.tile_height);
        let part = TilePart::whole(grid);
        Ok(self.draw(grid, source, (column, row), part, &mut tile, (0, 0))?.then_some(tile))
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
        let mut sum = Rgb { width: part.width, height: part.height, data: Vec::new() };
        sum.data.resize(part.width as usize * part.height as usize * 3, 0);
        let (mut intensity, mut any) = (sum.clone(), false);
        for (channel, color) in &self.channels {
            // A missing tile contributes nothing.
            if channel.draw(source, tile, part, &mut intensity, (0, 0))? {
                any = true;
                add(&mut sum.data, &intensity.data, *color);
            }
        }
        if any {
            image.paste(at, &sum, (0, 0), (part.width, part.height));
        }
        Ok(any)
    }
}

/// Adds a tinted channel, saturating.
fn add(sum: &mut [u8], intensity: &[u8], color: [u8; 3]) {
    for (sum, intensity) in sum.chunks_exact_mut(3).zip(intensity.chunks_exact(3)) {
        for ((sum, intensity), color) in sum.iter_mut().zip(intensity).zip(color) {
            *sum = sum.saturating_add(((u32::from(*intensity) * u32::from(color) + 127) / 255) as u8);
        }
    }
}

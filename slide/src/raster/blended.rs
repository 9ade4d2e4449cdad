//! Blends channels of equal size into one image. Each is tinted and added on black, as is usual in fluorescence
//! microscopy.

use super::{Raster, Tiles};
use crate::{
    Compression, ReadAt, Rgb, SlideError,
    error::Result,
    grid::{Grid, Part},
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

impl Tiles for Blended {
    fn compression(&self) -> Compression {
        self.channels.first().map_or(Compression::None, |(channel, _)| channel.compression())
    }

    fn pixels(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Rgb>> {
        let mut tile = Rgb::white(grid.tile_width, grid.tile_height);
        let part = Part::whole(grid);
        Ok(self.draw(grid, source, (column, row), part, &mut tile, (0, 0))?.then_some(tile))
    }

    fn draw(
        &self,
        _grid: &Grid,
        source: &dyn ReadAt,
        tile: (u32, u32),
        part: Part,
        picture: &mut Rgb,
        at: (u32, u32),
    ) -> Result<bool> {
        let mut sum = Rgb { width: part.width, height: part.height, data: Vec::new() };
        sum.data.resize(part.width as usize * part.height as usize * 3, 0);
        let (mut light, mut any) = (sum.clone(), false);
        for (channel, color) in &self.channels {
            // A missing tile contributes nothing.
            if channel.draw(source, tile, part, &mut light, (0, 0))? {
                any = true;
                add(&mut sum.data, &light.data, *color);
            }
        }
        if any {
            picture.paste(at, &sum, (0, 0), (part.width, part.height));
        }
        Ok(any)
    }
}

/// Adds a tinted channel, saturating.
fn add(sum: &mut [u8], light: &[u8], color: [u8; 3]) {
    for (sum, light) in sum.chunks_exact_mut(3).zip(light.chunks_exact(3)) {
        for ((sum, light), color) in sum.iter_mut().zip(light).zip(color) {
            *sum = sum.saturating_add(((u32::from(*light) * u32::from(color) + 127) / 255) as u8);
        }
    }
}

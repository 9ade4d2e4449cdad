//! Blends channels of equal size into one image on black.
//!
//! Each of red, green and blue takes the largest value of all tinted channels. For channels in these three colours that
//! equals their sum, and with further channels it does not end in white as a sum would.

use super::{Raster, TileSource};
use crate::{Channel, Compression, ReadAt, Rgb, SlideError, error::Result, grid::Grid};
use std::sync::Arc;

/// One level of a channel.
#[derive(Debug)]
pub(crate) struct ChannelRaster {
    pub(crate) raster: Raster,
    /// The channel's position within a pixel.
    pub(crate) sample: usize,
}

#[derive(Debug)]
struct Blended {
    rasters: Arc<[ChannelRaster]>,
    settings: Arc<[Channel]>,
}

impl Raster {
    /// Blends channels, which must have identical grids.
    pub(crate) fn blended(rasters: Arc<[ChannelRaster]>, settings: Arc<[Channel]>) -> Result<Self> {
        let grid = match rasters.first() {
            Some(first) if rasters.iter().all(|channel| channel.raster.grid == first.raster.grid) => first.raster.grid,
            _ => return Err(SlideError::Unsupported("channels of different sizes in one image".into())),
        };
        if rasters.iter().any(|channel| channel.sample >= channel.raster.sample_format().count) {
            return Err(SlideError::Damaged("a level of an RGB image has fewer than three colours".into()));
        }
        Ok(Self::new(grid, Blended { rasters, settings }))
    }
}

impl TileSource for Blended {
    fn compression(&self) -> Compression {
        self.rasters.first().map_or(Compression::None, |channel| channel.raster.compression())
    }

    fn pixels(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Rgb>> {
        let (width, height) = (grid.tile_width, grid.tile_height);
        let mut data = vec![0; width as usize * height as usize * 3];
        for (ChannelRaster { raster, sample }, channel) in self.rasters.iter().zip(self.settings.iter()) {
            // A missing tile contributes nothing.
            if channel.shown
                && let Some(samples) = raster.samples(source, column, row)?
            {
                lighten(&mut data, samples.iter().skip(*sample).step_by(raster.sample_format().count), channel);
            }
        }
        Ok(Some(Rgb { width, height, data }))
    }
}

fn lighten<'a>(pixels: &mut [u8], values: impl Iterator<Item = &'a u16>, channel: &Channel) {
    let span = channel.max - channel.min;
    let factors = channel.color.map(|full| f32::from(full) / f32::from(span));
    for (pixel, value) in pixels.as_chunks_mut::<3>().0.iter_mut().zip(values) {
        let intensity = f32::from(value.saturating_sub(channel.min).min(span));
        for (sample, factor) in pixel.iter_mut().zip(factors) {
            *sample = (*sample).max((intensity * factor + 0.5) as u8);
        }
    }
}

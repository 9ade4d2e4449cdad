//! Reads regions with the values that the file stores, for analysis: up to 16 bits, and one sample for each channel.

use crate::{
    Slide, SlideError,
    error::Result,
    limits::{DECODED_PER_PIXEL_MAX, DECODED_PIXELS_BASE, DECODED_PIXELS_MAX, REGION_SAMPLES_MAX, TILE_COST_PIXELS},
    raster::Raster,
    region::overlap,
};
use std::ops::Range;

/// Unscaled samples, rows top to bottom, with the samples of a pixel next to each other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Samples {
    /// Width in pixels.
    pub width: u32,
    /// Height in pixels.
    pub height: u32,
    /// Samples per pixel.
    pub count: usize,
    /// `width * height * count` values.
    pub data: Vec<u16>,
}

impl Samples {
    /// Returns the samples as little-endian bytes.
    pub fn to_le_bytes(&self) -> Vec<u8> {
        self.data.iter().flat_map(|sample| sample.to_le_bytes()).collect()
    }
}

impl Slide {
    /// Returns the number of samples per pixel that [`samples`](Self::samples) gives for a level.
    ///
    /// # Errors
    /// `Outside` if the level does not exist.
    pub fn sample_count(&self, level: usize) -> Result<usize> {
        Ok(self.sample_sources(level)?.iter().map(|(_, samples)| samples.len()).sum())
    }

    /// Reads a rectangle like [`region`](Self::region), without colours, contrast or interpolation. The corner is
    /// rounded to a pixel of the level. Missing tiles and areas outside the slide are 0.
    ///
    /// A pixel has the selected channels, by default all. An image without channels gives its grey or RGB samples.
    ///
    /// # Errors
    /// `Outside` if the level does not exist. `TooLarge` if the region exceeds 64 Mi samples. `Damaged` or
    /// `Unsupported` if a tile cannot be decoded.
    pub fn samples(&self, x: i64, y: i64, level: usize, width: u32, height: u32) -> Result<Samples> {
        self.raster(level)?;
        let at_level = |at: i64| (at as f64 / self.levels()[level].downsample).round() as i64;
        self.level_samples(at_level(x), at_level(y), level, width, height)
    }

    /// Like [`samples`](Self::samples), with the corner in pixels of `level`.
    ///
    /// # Errors
    /// See [`samples`](Self::samples).
    pub fn level_samples(&self, x: i64, y: i64, level: usize, width: u32, height: u32) -> Result<Samples> {
        let (sources, count, grid) = (self.sample_sources(level)?, self.sample_count(level)?, self.raster(level)?.grid);
        let len = (u64::from(width) * u64::from(height)).saturating_mul(count as u64);
        let too_large = |why| SlideError::TooLarge(format!("a region of {width} × {height} × {count} samples {why}"));
        if len > REGION_SAMPLES_MAX {
            return Err(too_large(format!("exceeds the limit of {REGION_SAMPLES_MAX} per request")));
        }
        if sources.iter().any(|(raster, _)| raster.loses_bits) {
            let what =
                "stored values of an image that is mirrored, inverted, or compressed in strips of over 16 Mi pixels";
            return Err(SlideError::Unsupported(what.into()));
        }
        let [x, y] = [x, y].map(|at| at.clamp(-(1 << 40), 1 << 40));
        let (across, down) = (overlap(x, width, grid.width), overlap(y, height, grid.height));
        let touched = |pixels: &Range<u32>, side: u32| {
            if pixels.is_empty() { 0..0 } else { pixels.start / side..pixels.end.div_ceil(side) }
        };
        let (columns, rows) = (touched(&across, grid.tile_width), touched(&down, grid.tile_height));
        let tile_cost = (u64::from(grid.tile_width) * u64::from(grid.tile_height)).max(TILE_COST_PIXELS);
        let cost = (columns.len() as u64 * rows.len() as u64 * sources.len() as u64).saturating_mul(tile_cost);
        if cost > DECODED_PIXELS_MAX.min(DECODED_PIXELS_BASE + DECODED_PER_PIXEL_MAX * len) {
            return Err(too_large(format!("needs {cost} decoded pixels; select fewer channels")));
        }
        let mut data = vec![0; len as usize];
        let mut first = 0;
        for (raster, wanted) in sources {
            let stored = raster.sample_format().count;
            for (column, row) in rows.clone().flat_map(|row| columns.clone().map(move |column| (column, row))) {
                let Some(tile) = raster.samples(self.source(), column, row)? else { continue };
                let (left, top) = grid.corner(column, row);
                let inside = across.start.max(left)..across.end.min(left.saturating_add(grid.tile_width));
                for line in down.start.max(top)..down.end.min(top.saturating_add(grid.tile_height)) {
                    let from = (line - top) as usize * grid.tile_width as usize + (inside.start - left) as usize;
                    let to = (i64::from(line) - y) as usize * width as usize + (i64::from(inside.start) - x) as usize;
                    let pixels = tile[from * stored..].chunks_exact(stored).take(inside.len());
                    for (to, from) in data[to * count..].chunks_exact_mut(count).zip(pixels) {
                        to[first..first + wanted.len()].copy_from_slice(&from[wanted.clone()]);
                    }
                }
            }
            first += wanted.len();
        }
        Ok(Samples { width, height, count, data })
    }

    /// Returns the rasters that provide the samples, each with the positions of those within its pixels.
    fn sample_sources(&self, level: usize) -> Result<Vec<(&Raster, Range<usize>)>> {
        let (raster, channels) = (self.raster(level)?, self.channel_rasters());
        let Some(rasters) = channels.rasters.get(level) else {
            return Ok(vec![(raster, 0..raster.sample_format().count)]);
        };
        let selected = channels.selected.iter().map(|index| &rasters[*index]);
        Ok(selected.map(|channel| (&channel.raster, channel.sample..channel.sample + 1)).collect())
    }
}

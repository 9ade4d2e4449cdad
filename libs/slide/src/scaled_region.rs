//! Regions at any scale, averaged from the next finer level.

use crate::{
    Rgb, Slide, SlideError, error::Result, grid::Window, limits::REGION_PIXELS_MAX, resample, subpixel::SubpixelPoint,
};

/// A level that is coarser than requested by at most this factor is still used, because a finer one costs 4 to 16 times
/// as much.
const LEVEL_TOLERANCE: f64 = 1.01;
/// Pixels of the level that are read at once.
const BAND_PIXELS: f64 = 4e6;
/// Coordinates beyond this are outside every slide.
const COORDINATE_MAX: f64 = 1e12;

impl Slide {
    /// Returns the level that [`scaled_region`](Self::scaled_region) reads, and how many of its pixels make one of the
    /// result, across and down.
    pub fn level_for_scale(&self, (across, down): (f64, f64)) -> (usize, (f64, f64)) {
        let fits = |downsample: f64| downsample <= across.min(down) * LEVEL_TOLERANCE;
        let level = self.levels().iter().rposition(|level| fits(level.downsample)).unwrap_or(0);
        let downsample = self.levels()[level].downsample;
        (level, (across / downsample, down / downsample))
    }

    /// Reads `width` × `height` pixels, each the mean of `scale` pixels of level 0, across and down. `x` and `y` are in
    /// level 0 pixels. Areas outside the slide are white.
    ///
    /// # Errors
    /// `TooLarge` if the region or its area on the level exceeds 64 Mi pixels. `Outside` if the scale is not positive.
    /// `Damaged` or `Unsupported` if a tile cannot be decoded.
    pub fn scaled_region(&self, x: i64, y: i64, scale: (f64, f64), width: u32, height: u32) -> Result<Rgb> {
        if !(scale.0 > 0.0 && scale.1 > 0.0) {
            return Err(SlideError::Outside(format!("a scale of {} × {} is not positive", scale.0, scale.1)));
        }
        let (level, (across, down)) = self.level_for_scale(scale);
        let source_width = f64::from(width) * across;
        let (columns, rows) = (source_width.max(width.into()), f64::from(height) * down.max(1.0));
        if columns * rows > REGION_PIXELS_MAX as f64 {
            return Err(SlideError::TooLarge(format!(
                "{width} × {height} pixels at this scale need {columns:.0} × {rows:.0} of level {level}, and the limit \
                 is {REGION_PIXELS_MAX} pixels: request smaller regions"
            )));
        }
        let on_level = |at: i64| (at as f64 / self.levels()[level].downsample).clamp(-COORDINATE_MAX, COORDINATE_MAX);
        let mut image = Rgb::white(width, height);
        let band_rows = ((BAND_PIXELS / (source_width * down)) as u32).clamp(1, height.max(1));
        for first in (0..height).step_by(band_rows as usize).filter(|_| width > 0) {
            let rows = band_rows.min(height - first);
            let (left, top) = (on_level(x), on_level(y) + f64::from(first) * down);
            let window = Window {
                x: left - left.floor(),
                y: top - top.floor(),
                width: source_width,
                height: f64::from(rows) * down,
            };
            let corner = SubpixelPoint::integral(left.floor() as i64, top.floor() as i64);
            let (right, bottom) = ((window.x + window.width).ceil(), (window.y + window.height).ceil());
            let source = self.interpolated_region(corner, level, right as u32, bottom as u32)?;
            image.paste((0, first), &resample::resize(source, window, width, rows), (0, 0), (width, rows));
        }
        Ok(image)
    }
}

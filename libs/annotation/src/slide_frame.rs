//! The facts about a slide that place a file's coordinates on it.

use crate::geometry::{Extent, Point};
use microtome_proto::slide::SlideInfo;

/// A slide's size and origins.
#[derive(Debug, Clone, Copy)]
pub struct SlideFrame {
    pub(crate) extent: Extent,
    /// The corner of the scanned area, unless it is that of the slide.
    pub bounds_offset: Option<[i64; 2]>,
    /// The width and the height of a pixel.
    pub microns_per_pixel: Option<(f64, f64)>,
    /// Of a Hamamatsu slide: nanometres from the centre of the glass to that of the image.
    centre_offset: Option<(f64, f64)>,
}

impl SlideFrame {
    /// Takes them from the slide's description.
    pub fn of(slide: &SlideInfo) -> Self {
        let number = |key: &str| slide.properties.get(key)?.parse::<f64>().ok();
        let corner =
            ["openslide.bounds-x", "openslide.bounds-y"].map(|key| i64::from(number(key).unwrap_or(0.0) as i32));
        Self {
            extent: Extent { min: Point::new(0.0, 0.0), max: Point::new(slide.width as f64, slide.height as f64) },
            bounds_offset: (corner != [0; 2]).then_some(corner),
            microns_per_pixel: slide.mpp_x.zip(slide.mpp_y),
            centre_offset: number("hamamatsu.XOffsetFromSlideCentre").zip(number("hamamatsu.YOffsetFromSlideCentre")),
        }
    }

    /// Converts nanometres from the centre of the glass.
    pub(crate) fn pixel_at(&self, x: f64, y: f64) -> Option<Point> {
        let (offset, microns, centre) = (self.centre_offset?, self.microns_per_pixel?, self.extent.centre());
        Some(Point::rounded(centre.x + (x - offset.0) / 1e3 / microns.0, centre.y + (y - offset.1) / 1e3 / microns.1))
    }
}

//! Resolves a request against a slide and detects requests for exactly one stored tile.

use super::{Format, Quality, Refused, Request, Rotation, Version, region::Rectangle, size::largest};
use crate::{Slide, deep_zoom::DeepZoom};

/// A resolved request. Equivalent requests have equal plans.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Plan {
    pub(super) region: Rectangle,
    /// Output size before rotation.
    pub(super) width: u32,
    pub(super) height: u32,
    pub(super) turn: Rotation,
    pub(super) quality: Quality,
    pub(super) format: Format,
}

impl Plan {
    /// Resolves `request` against `slide`.
    ///
    /// # Errors
    /// `Bad` if the region is empty or outside the slide, or the size is zero or over a limit. `NotImplemented` if the
    /// request needs upscaling.
    pub fn new(slide: &Slide, request: &Request) -> Result<Self, Refused> {
        let (width, height) = slide_size(slide);
        let region = request.region.resolve(width, height)?;
        let (width, height) = request.size.of(request.version, region)?;
        let (turn, quality, format) = (request.turn, request.quality, request.format);
        Ok(Self { region, width, height, turn, quality, format })
    }

    /// Returns the output width and height.
    pub fn size(&self) -> (u32, u32) {
        self.turn.rotated_size((self.width, self.height))
    }

    /// Returns the output format.
    pub fn format(&self) -> Format {
        self.format
    }

    /// Whether the result is a JPEG in colour that is neither rotated nor mirrored.
    pub(super) fn is_plain_jpeg(&self) -> bool {
        self.turn == Rotation::default() && self.quality == Quality::Color && self.format == Format::Jpeg
    }

    /// Returns the slide level, column and row of the identical stored tile, or `None` if the image must be rendered.
    /// Uses the same rule as Deep Zoom.
    pub fn native(&self, slide: &Slide) -> Option<(usize, u32, u32)> {
        if !self.is_plain_jpeg() || self.width != self.height {
            return None;
        }
        let scale = self.region.width / self.width;
        let Rectangle { x, y, width, height } = self.region;
        let whole = scale.is_power_of_two() && width == self.width * scale && height == self.height * scale;
        if !whole || x % width != 0 || y % height != 0 {
            return None;
        }
        let zoom = DeepZoom::new(slide, None, 0);
        if zoom.tile_size() != self.width {
            return None;
        }
        let level = (zoom.levels() - 1).checked_sub(scale.ilog2() as usize)?;
        zoom.native(level, x / width, y / height)
    }

    /// Returns the canonical URL path, starting at the region segment.
    pub fn canonical(&self, slide: &Slide, version: Version) -> String {
        let Rectangle { x, y, width, height } = self.region;
        let region = if (x, y, width, height) == (0, 0, slide_size(slide).0, slide_size(slide).1) {
            "full".to_owned()
        } else {
            format!("{x},{y},{width},{height}")
        };
        let region_size = (u64::from(width), u64::from(height));
        let largest = largest(region_size) == (self.width.into(), self.height.into());
        let by_width =
            super::number::mul_div(region_size.1, self.width.into(), region_size.0).max(1) == u64::from(self.height);
        let size = match version {
            Version::V3 if largest => "max".to_owned(),
            Version::V2 if (width, height) == (self.width, self.height) => "full".to_owned(),
            Version::V2 if by_width => format!("{},", self.width),
            _ => format!("{},{}", self.width, self.height),
        };
        let quality = match self.quality {
            Quality::Color => "default",
            Quality::Gray => "gray",
            Quality::Bitonal => "bitonal",
        };
        format!("{region}/{size}/{}/{quality}.{}", self.turn.text(), self.format.suffix())
    }
}

/// Returns the width and height of level 0.
pub(super) fn slide_size(slide: &Slide) -> (u32, u32) {
    let side = |side: u64| u32::try_from(side).unwrap_or(u32::MAX);
    slide.levels().first().map_or((1, 1), |top| (side(top.width), side(top.height)))
}

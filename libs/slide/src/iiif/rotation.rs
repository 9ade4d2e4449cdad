//! The `rotation` parameter: multiples of 90 degrees, with optional mirroring.

use super::{Refused, bad_request, number::decimal};
use crate::Rgb;
use image::metadata::Orientation;

/// Mirroring and rotation of an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct Rotation {
    /// Whether the image is flipped horizontally before rotation.
    pub mirrored: bool,
    /// Number of clockwise quarter turns, 0 to 3.
    pub quarters: u8,
}

impl Rotation {
    pub(super) fn parse(text: &str) -> Result<Self, Refused> {
        let (mirrored, angle) = match text.strip_prefix('!') {
            Some(angle) => (true, angle),
            None => (false, text),
        };
        let Some(degrees) = decimal(angle).filter(|degrees| *degrees <= 360.0) else {
            return bad_request(format!("the rotation '{text}' is not 0 to 360 degrees with an optional '!' prefix"));
        };
        let quarters = degrees / 90.0;
        if quarters.fract() != 0.0 {
            return bad_request(format!("a rotation by {degrees} degrees is not supported: use 0, 90, 180 or 270"));
        }
        Ok(Self { mirrored, quarters: quarters as u8 % 4 })
    }

    /// Returns the width and height after rotation.
    pub(super) fn rotated_size(self, (width, height): (u32, u32)) -> (u32, u32) {
        if self.quarters % 2 == 1 { (height, width) } else { (width, height) }
    }

    /// Mirrors and rotates an image.
    pub(super) fn apply(self, image: Rgb) -> Rgb {
        // IIIF mirrors first, and `image` last.
        image.oriented(match (self.mirrored, self.quarters) {
            (false, 0) => Orientation::NoTransforms,
            (false, 1) => Orientation::Rotate90,
            (false, 2) => Orientation::Rotate180,
            (false, _) => Orientation::Rotate270,
            (true, 0) => Orientation::FlipHorizontal,
            (true, 1) => Orientation::Rotate270FlipH,
            (true, 2) => Orientation::FlipVertical,
            (true, _) => Orientation::Rotate90FlipH,
        })
    }

    /// Returns the canonical URL segment.
    pub(super) fn text(self) -> String {
        format!("{}{}", if self.mirrored { "!" } else { "" }, u32::from(self.quarters) * 90)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_multiples_of_90_degrees_are_accepted() {
        for (text, mirrored, quarters) in [
            ("0", false, 0),
            ("90", false, 1),
            ("180", false, 2),
            ("270", false, 3),
            ("360", false, 0),
            ("90.0", false, 1),
            ("!0", true, 0),
            ("!270", true, 3),
        ] {
            assert_eq!(Rotation::parse(text), Ok(Rotation { mirrored, quarters }), "{text}");
        }
        for text in ["", "!", "45", "22.5", "!12", "361", "450", "-90", "+90", "90!", "!!90", "9e1", "x", "90.", "nan"]
        {
            assert!(matches!(Rotation::parse(text), Err(Refused::Bad(_))), "{text}");
        }
    }

    /// ```text
    /// 1 2 3
    /// 4 5 6
    /// ```
    #[test]
    fn an_image_is_mirrored_and_then_rotated_clockwise() {
        let image = |width: u32, pixels: &[u8]| Rgb {
            width,
            height: pixels.len() as u32 / width,
            data: pixels.iter().flat_map(|&value| [value; 3]).collect(),
        };
        for (text, width, pixels) in [
            ("0", 3, [1, 2, 3, 4, 5, 6]),
            ("90", 2, [4, 1, 5, 2, 6, 3]),
            ("180", 3, [6, 5, 4, 3, 2, 1]),
            ("270", 2, [3, 6, 2, 5, 1, 4]),
            ("!0", 3, [3, 2, 1, 6, 5, 4]),
            ("!90", 2, [6, 3, 5, 2, 4, 1]),
            ("!180", 3, [4, 5, 6, 1, 2, 3]),
            ("!270", 2, [1, 4, 2, 5, 3, 6]),
        ] {
            let turn = Rotation::parse(text).unwrap();
            assert_eq!(turn.apply(image(3, &[1, 2, 3, 4, 5, 6])), image(width, &pixels), "{text}");
            assert_eq!(turn.text(), text);
        }
    }
}

//! The `region` parameter.

use super::{
    Refused, bad_request,
    number::{decimal, integer, list},
};

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum RegionParameter {
    Full,
    /// The largest centred square.
    Square,
    /// x, y, width, height in pixels of level 0.
    Pixels([u64; 4]),
    /// x, y, width, height as percentages of the slide's size.
    Percent([f64; 4]),
}

/// A non-empty rectangle inside level 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Rectangle {
    pub(super) x: u32,
    pub(super) y: u32,
    pub(super) width: u32,
    pub(super) height: u32,
}

impl RegionParameter {
    pub(super) fn parse(text: &str) -> Result<Self, Refused> {
        let region = match text {
            "full" => Some(Self::Full),
            "square" => Some(Self::Square),
            _ => match text.strip_prefix("pct:") {
                Some(percent) => list(percent, decimal).map(Self::Percent),
                None => list(text, integer).map(Self::Pixels),
            },
        };
        region
            .map_or_else(|| bad_request(format!("the region '{text}' is not full, square, x,y,w,h or pct:x,y,w,h")), Ok)
    }

    /// Resolves the region for a slide of the given size and clips it.
    pub(super) fn resolve(self, width: u32, height: u32) -> Result<Rectangle, Refused> {
        let [x, y, w, h] = match self {
            Self::Full => [0, 0, width.into(), height.into()],
            Self::Square => {
                let side = width.min(height);
                [(width - side) / 2, (height - side) / 2, side, side].map(u64::from)
            }
            Self::Pixels(numbers) => numbers,
            Self::Percent([x, y, w, h]) => {
                // The cast saturates.
                let of = |percent: f64, side: u32| (percent * f64::from(side) / 100.0).round() as u64;
                [of(x, width), of(y, height), of(w, width), of(h, height)]
            }
        };
        if w == 0 || h == 0 {
            return bad_request("the region is empty");
        }
        let inside = |start: u64, len: u64, side: u32| {
            let start = u32::try_from(start).ok().filter(|start| *start < side)?;
            Some((start, u32::try_from(len).unwrap_or(u32::MAX).min(side - start)))
        };
        match (inside(x, w, width), inside(y, h, height)) {
            (Some((x, width)), Some((y, height))) => Ok(Rectangle { x, y, width, height }),
            _ => bad_request(format!("the region at {x}, {y} is outside the slide's {width} × {height} pixels")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rectangle(text: &str, width: u32, height: u32) -> Option<[u32; 4]> {
        let Rectangle { x, y, width, height } = RegionParameter::parse(text).unwrap().resolve(width, height).ok()?;
        Some([x, y, width, height])
    }

    /// The first cases are the specification's examples for a 300 × 200 image.
    #[test]
    fn every_region_syntax_resolves_to_a_rectangle() {
        for (text, expected) in [
            ("full", [0, 0, 300, 200]),
            ("square", [50, 0, 200, 200]),
            ("125,15,120,140", [125, 15, 120, 140]),
            ("pct:41.6,7.5,40,70", [125, 15, 120, 140]),
            ("125,15,200,200", [125, 15, 175, 185]),
            ("pct:41.6,7.5,66.6,100", [125, 15, 175, 185]),
            ("0,0,1,1", [0, 0, 1, 1]),
            ("299,199,99999999999999999999,1", [299, 199, 1, 1]),
            ("pct:0,0,100,100", [0, 0, 300, 200]),
            ("pct:99.8,99.4,50,50", [299, 199, 1, 1]),
        ] {
            assert_eq!(rectangle(text, 300, 200), Some(expected), "{text}");
        }
        assert_eq!(rectangle("square", 200, 301), Some([0, 50, 200, 200]));
    }

    #[test]
    fn empty_and_outside_regions_are_rejected() {
        for text in [
            "0,0,0,10",
            "0,0,10,0",
            "300,0,10,10",
            "0,200,10,10",
            "99999999999999999999,0,1,1",
            "pct:100,0,10,10",
            "pct:0,0,0,50",
            "pct:0,0,0.01,50",
            "pct:99.9,0,10,10",
            "pct:101,0,10,10",
        ] {
            assert_eq!(rectangle(text, 300, 200), None, "{text}");
        }
    }

    #[test]
    fn malformed_regions_are_rejected() {
        for text in [
            "",
            "Full",
            "full ",
            "1,2,3",
            "1,2,3,4,5",
            "1,2,3,",
            "-1,0,5,5",
            "1.5,0,5,5",
            "a,b,c,d",
            "pct:",
            "pct:1,2,3",
            "pct:-1,0,5,5",
            "pct:1e1,0,5,5",
            "pct:.5,0,5,5",
            "PCT:1,2,3,4",
            "0x1,0,5,5",
            "+1,0,5,5",
            "square,",
            "1;2;3;4",
        ] {
            assert!(matches!(RegionParameter::parse(text), Err(Refused::Bad(_))), "{text}");
        }
    }
}

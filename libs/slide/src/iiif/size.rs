//! The `size` parameter: the output size before rotation.

use super::{
    Refused, Version, bad_request,
    number::{decimal, integer, list, mul_div},
    region::Rectangle,
};
use crate::limits::{IIIF_PIXELS_MAX, IIIF_SIDE_MAX};

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct SizeParameter {
    /// Whether upscaling is allowed: the `^` prefix of version 3.
    upscale: bool,
    fit: Fit,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Fit {
    /// The size of the region: `full` in version 2.
    Full,
    /// The size of the region, reduced to fit the limits.
    Max,
    Width(u64),
    Height(u64),
    Percent(f64),
    Exact(u64, u64),
    /// The largest size that fits in this box and keeps the aspect ratio.
    Within(u64, u64),
}

impl SizeParameter {
    pub(super) fn parse(version: Version, text: &str) -> Result<Self, Refused> {
        let (upscale, fit) = match text.strip_prefix('^') {
            Some(fit) if version == Version::V3 => (true, fit),
            _ => (false, text),
        };
        let sides = |text: &str| list(text, integer);
        let fit = match fit {
            "max" => Some(Fit::Max),
            "full" if version == Version::V2 => Some(Fit::Full),
            _ => {
                if let Some(percent) = fit.strip_prefix("pct:") {
                    decimal(percent).map(Fit::Percent)
                } else if let Some(bounds) = fit.strip_prefix('!') {
                    sides(bounds).map(|[width, height]| Fit::Within(width, height))
                } else if let Some(width) = fit.strip_suffix(',') {
                    integer(width).map(Fit::Width)
                } else if let Some(height) = fit.strip_prefix(',') {
                    integer(height).map(Fit::Height)
                } else {
                    sides(fit).map(|[width, height]| Fit::Exact(width, height))
                }
            }
        };
        let forms = match version {
            Version::V2 => "full, max, w, ,h pct:n w,h or !w,h",
            Version::V3 => "max, w, ,h pct:n w,h or !w,h, with an optional ^ prefix",
        };
        fit.map_or_else(|| bad_request(format!("the size '{text}' is not {forms}")), |fit| Ok(Self { upscale, fit }))
    }

    /// Returns the output size for `region`. Derived dimensions are rounded to the nearest pixel and are at least 1.
    pub(super) fn of(self, version: Version, region: Rectangle) -> Result<(u32, u32), Refused> {
        let region_size = (u64::from(region.width), u64::from(region.height));
        let tall = |width: u64| mul_div(region_size.1, width, region_size.0).max(1);
        let wide = |height: u64| mul_div(region_size.0, height, region_size.1).max(1);
        let boxed = |width: u64, height: u64| {
            // Compare the aspect ratios by cross-multiplying.
            if u128::from(width) * u128::from(region_size.1) <= u128::from(height) * u128::from(region_size.0) {
                (width, tall(width).min(height))
            } else {
                (wide(height).min(width), height)
            }
        };
        let (width, height) = match self.fit {
            Fit::Full => region_size,
            Fit::Max => {
                if self.upscale && largest(region_size) == region_size {
                    return Err(upscaling_error());
                }
                largest(region_size)
            }
            Fit::Width(width) => (width, tall(width)),
            Fit::Height(height) => (wide(height), height),
            Fit::Percent(percent) => {
                let of = |side: u64| (side as f64 * percent / 100.0).round() as u64;
                (of(region_size.0), of(region_size.1))
            }
            Fit::Exact(width, height) => (width, height),
            Fit::Within(width, height) => match (boxed(width, height), version) {
                // Version 2 specifies the best fit within the box, up to the region's size. Version 3 can be read the
                // same way, but its validators and other servers treat a box larger than the region as upscaling.
                ((wide, tall), Version::V2) if wide > region_size.0 || tall > region_size.1 => region_size,
                (sides, _) => sides,
            },
        };
        if width == 0 || height == 0 {
            return bad_request("the requested size is empty");
        }
        if width > region_size.0 || height > region_size.1 {
            let requested = format!("{width} × {height} pixels requested from {} × {}", region_size.0, region_size.1);
            return Err(match version {
                Version::V3 if !self.upscale => {
                    Refused::Bad(format!("{requested}: a size larger than the region needs the '^' prefix"))
                }
                _ => upscaling_error(),
            });
        }
        let (width, height) = match self.fit {
            Fit::Within(..) => largest((width, height)),
            _ => (width, height),
        };
        let within = width.saturating_mul(height) <= IIIF_PIXELS_MAX && width.max(height) <= u64::from(IIIF_SIDE_MAX);
        match (u32::try_from(width), u32::try_from(height)) {
            (Ok(width), Ok(height)) if within => Ok((width, height)),
            _ => bad_request(format!(
                "an image of {width} × {height} pixels exceeds the limits in info.json ({IIIF_PIXELS_MAX} pixels, \
                 {IIIF_SIDE_MAX} per side): request max or a smaller size"
            )),
        }
    }
}

/// Reduces a size to fit the limits, keeping its aspect ratio.
pub(super) fn largest((width, height): (u64, u64)) -> (u64, u64) {
    let ratio = |limit: u64, is: f64| limit as f64 / is;
    let by_side = ratio(IIIF_SIDE_MAX.into(), width.max(height) as f64);
    let by_area = ratio(IIIF_PIXELS_MAX, width as f64 * height as f64).sqrt();
    let factor = by_side.min(by_area);
    if factor >= 1.0 {
        return (width, height);
    }
    let side = |side: u64| ((side as f64 * factor).floor() as u64).max(1);
    (side(width), side(height))
}

fn upscaling_error() -> Refused {
    Refused::NotImplemented("upscaling is not supported".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn size(version: Version, text: &str, width: u32, height: u32) -> Result<(u32, u32), Refused> {
        SizeParameter::parse(version, text)?.of(version, Rectangle { x: 0, y: 0, width, height })
    }

    /// The first cases are the specification's examples for a 300 × 200 image.
    #[test]
    fn every_size_syntax_resolves_against_the_region() {
        for (text, expected) in [
            ("max", (300, 200)),
            ("150,", (150, 100)),
            (",150", (225, 150)),
            ("pct:50", (150, 100)),
            ("225,100", (225, 100)),
            ("!225,100", (150, 100)),
            ("!100,100", (100, 67)),
            ("!300,200", (300, 200)),
            ("!999,100", (150, 100)),
            ("pct:33.3", (100, 67)),
            ("1,", (1, 1)),
            ("300,1", (300, 1)),
            ("pct:100", (300, 200)),
        ] {
            for version in [Version::V2, Version::V3] {
                assert_eq!(size(version, text, 300, 200), Ok(expected), "{text}");
            }
            if text != "max" {
                assert_eq!(size(Version::V3, &format!("^{text}"), 300, 200), Ok(expected), "^{text}");
            }
        }
        assert_eq!(size(Version::V2, "full", 300, 200), Ok((300, 200)));
        // A derived dimension is never 0. Viewers request such thin tiles.
        assert_eq!(size(Version::V2, "16,", 2048, 3), Ok((16, 1)));
        assert_eq!(size(Version::V3, "!10,10", 10_000, 100), Ok((10, 1)));
    }

    #[test]
    fn upscaling_is_rejected_as_each_version_specifies() {
        for text in ["301,", ",201", "pct:101", "300,201", "!301,201", "!600,400"] {
            assert!(matches!(size(Version::V3, text, 300, 200), Err(Refused::Bad(_))), "{text}");
            let upscale = size(Version::V3, &format!("^{text}"), 300, 200);
            assert!(matches!(upscale, Err(Refused::NotImplemented(_))), "^{text}: {upscale:?}");
        }
        assert!(matches!(size(Version::V3, "^max", 300, 200), Err(Refused::NotImplemented(_))));
        for text in ["301,", ",201", "pct:100.5", "300,201"] {
            assert!(matches!(size(Version::V2, text, 300, 200), Err(Refused::NotImplemented(_))), "{text}");
        }
        // Version 2 only requires that the image fits in the box.
        assert_eq!(size(Version::V2, "!600,400", 300, 200), Ok((300, 200)));
    }

    #[test]
    fn explicit_sizes_over_the_limits_are_rejected_and_others_are_reduced() {
        let (wide, tall) = (100_000, 80_000);
        for version in [Version::V2, Version::V3] {
            let (width, height) = size(version, "max", wide, tall).unwrap();
            assert!(u64::from(width) * u64::from(height) <= IIIF_PIXELS_MAX && width > 4500, "{width} × {height}");
            assert!((f64::from(width) / f64::from(height) - 1.25).abs() < 1e-3, "{width} × {height}");
            assert_eq!(size(version, "!90000,90000", wide, tall), Ok((width, height)), "the same box");
            for text in ["50000,", ",50000", "pct:50", "50000,50000", "65536,1"] {
                assert!(matches!(size(version, text, wide, tall), Err(Refused::Bad(_))), "{text}");
            }
            assert_eq!(size(version, "max", 200_000, 10), Ok((65_535, 3)));
            assert_eq!(size(version, "4096,4096", wide, tall), Ok((4096, 4096)));
        }
        assert!(matches!(size(Version::V2, "full", wide, tall), Err(Refused::Bad(_))));
        assert_eq!(size(Version::V3, "^max", wide, tall), size(Version::V3, "max", wide, tall));
    }

    #[test]
    fn malformed_sizes_are_rejected() {
        for text in [
            "", ",", "!", "^", "^^max", "pct:", "pct:0", "pct:-5", "pct:0.01", "0,", ",0", "0,5", "5,0", "!0,5", "!5,",
            "!,5", "a,b", "1.5,", "-5,5", "5,5,5", "5", "MAX", "!max", "!^5,5", "pct:5e1", "max,", "full,", "+5,5",
        ] {
            for version in [Version::V2, Version::V3] {
                let found = size(version, text, 300, 200);
                assert!(matches!(found, Err(Refused::Bad(_))), "{text}: {found:?}");
            }
        }
        assert!(matches!(size(Version::V3, "full", 300, 200), Err(Refused::Bad(_))));
        assert!(matches!(size(Version::V2, "^max", 300, 200), Err(Refused::Bad(_))));
        let beyond = "99999999999999999999999,99999999999999999999999";
        assert!(matches!(size(Version::V3, beyond, 300, 200), Err(Refused::Bad(_))));
        assert!(matches!(size(Version::V3, &format!("^{beyond}"), 300, 200), Err(Refused::NotImplemented(_))));
        assert!(matches!(size(Version::V3, &format!("!{beyond}"), 300, 200), Err(Refused::Bad(_))));
    }
}

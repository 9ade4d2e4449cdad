//! The size of a slide's pixels, where it comes from, and the reasons to doubt it.

use microtome_slide::Slide;
use std::ops::RangeInclusive;

/// That of a 20× objective.
const ASSUMED_UM: f64 = 0.5;
/// A scanner's pixel size times the magnification of its objective.
const CAMERA_PIXEL_UM: f64 = 10.0;
const OBJECTIVES: RangeInclusive<f64> = 1.0..=150.0;
/// The same product for all but a few scanners and cameras.
const USUAL_CAMERA_PIXELS_UM: RangeInclusive<f64> = 2.0..=25.0;
/// Scans at 80× have more.
const USUAL_UM_MIN: f64 = 0.08;
const ASPECT_MAX: f64 = 1.03;
/// Programs for pictures write a printer's resolution, which is a round number of dots per inch up to this.
const PRINTER_DPI_MAX: f64 = 4800.0;

pub(crate) const HOW_TO_CORRECT: &str =
    "Correct it in the slide's details, or with 'microtome materials set --pixel-size'.";

/// Where a pixel size comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SizeSource {
    /// A person has given it, for the slide or for one run.
    Given,
    /// The file states it.
    File,
    /// The file states only a magnification.
    Objective,
    /// Nothing is known.
    Assumed,
}

impl SizeSource {
    /// Its name in results.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Given => "given",
            Self::File => "file",
            Self::Objective => "objective",
            Self::Assumed => "assumed",
        }
    }
}

/// The size of a pixel of level 0.
#[derive(Debug, Clone, Copy)]
pub struct PixelSize {
    /// Across and down.
    pub um: [f64; 2],
    /// Where it comes from.
    pub source: SizeSource,
}

impl PixelSize {
    pub(crate) fn of(slide: &Slide) -> Self {
        if let Some(um) = slide.mpp() {
            let source = if slide.given_mpp().is_some() { SizeSource::Given } else { SizeSource::File };
            return Self { um: um.into(), source };
        }
        match objective(slide) {
            Some(power) => Self { um: [CAMERA_PIXEL_UM / power; 2], source: SizeSource::Objective },
            None => Self { um: [ASSUMED_UM; 2], source: SizeSource::Assumed },
        }
    }

    pub(crate) fn mean(self) -> f64 {
        f64::midpoint(self.um[0], self.um[1])
    }

    pub(crate) fn doubt(self, slide: &Slide) -> Option<String> {
        let um = self.mean();
        let [across, down] = self.um;
        let reason = match (self.source, objective(slide)) {
            (SizeSource::Given, _) if um < USUAL_UM_MIN => {
                format!("The given pixel size of {um:.3} µm was used, but hardly any scanner has one so small.")
            }
            (SizeSource::Given, _) if slide.stated_mpp().is_some_and(is_oblong) => {
                return Some("The given pixel size was used for both sides, but the file says that its pixels are not square. If the file is right, remove the correction.".to_owned());
            }
            (SizeSource::Given, _) => return None,
            (SizeSource::File, Some(power)) if !USUAL_CAMERA_PIXELS_UM.contains(&(um * power)) => {
                format!("The file's pixel size of {um:.3} µm was used, but it does not fit its {power}× objective.")
            }
            (SizeSource::File, None) if um < USUAL_UM_MIN => {
                format!("The file's pixel size of {um:.3} µm was used, but hardly any scanner has one so small.")
            }
            (SizeSource::File, None) if is_of_a_printer(um) => {
                format!("The file's pixel size of {um:.1} µm was used, but it looks like the resolution of a printer.")
            }
            (SizeSource::File, _) if is_oblong((across, down)) => {
                format!(
                    "The file's pixel size of {across:.3} × {down:.3} µm was used, but scanners have square pixels."
                )
            }
            (SizeSource::File, _) => return None,
            (SizeSource::Objective | SizeSource::Assumed, _) => {
                let stated = if slide.properties().contains_key("openslide.mpp-x") { "an impossible" } else { "no" };
                format!(
                    "The file states {stated} pixel size. {um:.2} µm was assumed, so areas are left out, and other figures may be far off."
                )
            }
        };
        Some(format!("{reason} {HOW_TO_CORRECT}"))
    }
}

fn is_oblong((across, down): (f64, f64)) -> bool {
    across.max(down) > ASPECT_MAX * across.min(down)
}

fn objective(slide: &Slide) -> Option<f64> {
    slide.objective_power().filter(|power| OBJECTIVES.contains(power))
}

fn is_of_a_printer(um: f64) -> bool {
    let dpi = (25_400.0 / um).round();
    dpi <= PRINTER_DPI_MAX && (dpi as u32).is_multiple_of(100)
}

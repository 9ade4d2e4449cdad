//! The two scales at which a slide is calibrated. They are lengths on the glass, so the size of a scan does not matter.

use super::mask::BLOCK_CELLS;
use crate::{pixel_size::PixelSize, scaled_slide::ScaledSlide, slide_size::size};
use microtome_slide::Slide;

/// Large enough to average the camera's noise away, and small enough to fit between cells.
const CELL_UM: f64 = 4.0;
/// A power of two is read without resampling, which would blur the cells by more than this factor.
const POWER_TOLERANCE: f64 = 1.15;
/// These cover 65 × 65 mm, and take a byte each. A scan beyond that has larger cells.
const CELLS_MAX: f64 = (1 << 28) as f64;
/// In a pixel up to this size, a single cell still shows.
pub(super) const OVERVIEW_UM_MAX: f64 = 20.0;
const OVERVIEW_PIXELS_MAX: f64 = (1 << 24) as f64;

/// The view in which tissue is told from glass.
pub(super) fn of_cells(slide: &Slide) -> ScaledSlide {
    let wanted = (CELL_UM / PixelSize::of(slide).mean()).max((area(slide) / CELLS_MAX).sqrt()).max(1.0);
    let power = wanted.log2().round().exp2();
    let is_near = (power / wanted).max(wanted / power) <= POWER_TOLERANCE;
    ScaledSlide::at_scale(slide, if is_near { power } else { wanted })
}

/// The view in which the whole slide is read. For a small slide it is that of the cells.
pub(crate) fn of_overview(slide: &Slide) -> ScaledSlide {
    let cells = of_cells(slide);
    if cells.width.max(cells.height) <= BLOCK_CELLS {
        return cells;
    }
    let fine_enough = (OVERVIEW_UM_MAX / PixelSize::of(slide).mean()).log2().floor();
    let small_enough = (area(slide) / OVERVIEW_PIXELS_MAX).sqrt().log2().ceil();
    ScaledSlide::at_scale(slide, fine_enough.max(small_enough).max(0.0).exp2())
}

fn area(slide: &Slide) -> f64 {
    let (width, height) = size(slide);
    width as f64 * height as f64
}

//! Finds pen marks: wide areas in a colour that no usual stain has, through which no light passes unchanged.

use super::{cells::Cells, glass::brightest_of};
use crate::{
    colour_deconvolution::Densities,
    damage::is_of_the_file,
    grid::{Grid, Patch},
    slide_size::size,
};
use microtome_slide::{Slide, SlideError};

/// Half the width of the thinnest stroke. Nuclei and capillaries are thinner.
const RADIUS_UM: f64 = 16.0;
/// A dot of a fine pen is longer.
const LENGTH_UM_MIN: f64 = 90.0;
/// In fewer cells, a vessel full of blood looks the same.
const CELLS_MIN: usize = 8;
/// Ink lies above the focal plane, so its rim is blurred.
const RIM_UM: f64 = 20.0;
/// Within this distance of a stroke, paler ink belongs to it.
const FADING_UM: f64 = 200.0;
/// So many of the largest patches are looked at closely, each in so many places.
const PATCHES_MAX: usize = 200;
const LOOKS: usize = 3;
const LOOK_PIXELS_MAX: f64 = 128.0;

/// Each is looked for by itself, so that a stroke does not join tissue that resembles another pen.
#[derive(Clone, Copy)]
enum Pen {
    Black,
    Green,
    Blue,
    Red,
}

pub(super) fn find(slide: &Slide, cells: &Cells, densities: &Densities) -> Result<Grid<bool>, SlideError> {
    let mut ink = cells.colours.map(|_| false);
    for pen in [Pen::Black, Pen::Green, Pen::Blue, Pen::Red] {
        if may_have_strokes(cells, densities, pen) {
            ink = ink.with(&strokes(slide, cells, densities, pen)?, bool::max);
        }
    }
    Ok(ink.grown(cells.across(RIM_UM)))
}

/// Looks at few cells: the core of a stroke covers the corners of a square that is half as wide.
fn may_have_strokes(cells: &Cells, densities: &Densities, pen: Pen) -> bool {
    let step = cells.across(RADIUS_UM);
    let [width, height] = cells.colours.sides();
    let has = |x: usize, y: usize| {
        pen.has(densities.of(cells.colours.values[y.min(height - 1) * width + x.min(width - 1)]), 1.0)
    };
    for y in (0..height).step_by(step) {
        for x in (0..width).step_by(step) {
            if has(x, y) && has(x + step, y) && has(x, y + step) && has(x + step, y + step) {
                return true;
            }
        }
    }
    false
}

fn strokes(slide: &Slide, cells: &Cells, densities: &Densities, pen: Pen) -> Result<Grid<bool>, SlideError> {
    let radius = cells.across(RADIUS_UM);
    let coloured = |strength: f64| cells.colours.map(|colour| pen.has(densities.of(colour), strength));
    let cores = coloured(1.0).shrunk(radius);
    let mut ink = cores.map(|_| false);
    let is_long = |patch: &Patch| patch.sides[0].max(patch.sides[1]) >= cells.across(LENGTH_UM_MIN).max(CELLS_MIN);
    let mut patches: Vec<_> = cores.grown(radius).patches().filter(is_long).collect();
    if patches.is_empty() {
        return Ok(ink);
    }
    patches.sort_by_key(|patch| std::cmp::Reverse(patch.places.len()));
    for patch in patches.iter().take(PATCHES_MAX) {
        let core: Vec<_> = patch.places.iter().filter(|place| cores.values[**place]).collect();
        let mut covered = 0;
        for nth in 0..LOOKS {
            let place = *core[(2 * nth + 1) * core.len() / (2 * LOOKS)];
            covered += usize::from(pen.has(densities.of(brightest_near(slide, cells, place)?), 0.7));
        }
        if 2 * covered > LOOKS {
            ink.fill(patch, true);
        }
    }
    let faint = coloured(0.5).shrunk(radius - 1).grown(radius - 1);
    for patch in faint.with(&ink.grown(cells.across(FADING_UM)), bool::min).patches() {
        if ink.count_in(&patch) > 0 {
            ink.fill(&patch, true);
        }
    }
    Ok(ink)
}

impl Pen {
    /// Takes optical densities, and the share of the usual strength that is enough. Haematoxylin absorbs red and green about
    /// equally, eosin mainly green, and DAB mainly blue.
    fn has(self, [red, green, blue]: [f64; 3], strength: f64) -> bool {
        let least = red.min(green).min(blue);
        let most = red.max(green).max(blue);
        // Dense tissue has the hues of dark ink, at half its strength.
        let dark = strength.max(0.75);
        let absorbs_more_red = |by: f64, times: f64| red - green > by * strength && red > times * green;
        match self {
            Self::Black => {
                least > 0.8
                    || (least > 0.55 * dark && least > 0.66 * most)
                    || (least > 0.4 * strength && least > 0.78 * most)
            }
            Self::Green => absorbs_more_red(0.1, 1.3) && blue > 0.8 * green,
            Self::Blue => {
                absorbs_more_red(0.15, 1.25) || absorbs_more_red(0.07, 1.55) || (red > 0.8 * dark && red > 0.8 * green)
            }
            Self::Red => green > 0.45 * strength && red < 0.35 * green && blue > 0.75 * green && blue < 1.15 * green,
        }
    }
}

/// From afar, blood and crowded dark nuclei have these colours too. From near, they have bright gaps.
fn brightest_near(slide: &Slide, cells: &Cells, place: usize) -> Result<[u8; 3], SlideError> {
    let side = (2.0 * RADIUS_UM / cells.um * cells.scale[0]).clamp(1.0, LOOK_PIXELS_MAX);
    let centre = cells.centre(place);
    let ends = <[u64; 2]>::from(size(slide));
    let [x, y] = [0, 1].map(|axis| (centre[axis] - side / 2.0).min(ends[axis] as f64 - side).max(0.0) as i64);
    match slide.region(x, y, 0, side as u32, side as u32) {
        Ok(mut field) => Ok(brightest_of(field.data.as_chunks_mut().0)),
        Err(error) if is_of_the_file(&error) => Ok([u8::MAX; 3]),
        Err(error) => Err(error),
    }
}

//! A few small fields of a slide, which tell how it is stained.

use crate::{
    colour_deconvolution::Densities, damage::is_of_the_file, error::AnalysisError, grid::Grid, request::Request,
    scaled_slide::ScaledSlide,
};
use std::collections::BTreeSet;

const FIELDS_MAX: usize = 25;
pub(crate) const PIXEL_UM: f64 = 0.5;
const FIELD_SIDE: u32 = 192;
/// The optical densities of two channels differ by more than this in a stained pixel.
const TINT_MIN: f64 = 0.04;
/// A lower optical density may be the noise of the glass.
const STAINED_MIN: f64 = 0.02;
/// JPEG takes a little off a full channel.
const CLIPPED_MIN: u8 = 253;
const CLIPPED_SHARE_MAX: f64 = 0.08;

/// What most of a sample looks like.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Appearance {
    Grey,
    Pink,
    /// Haematoxylin alone, or with DAB.
    BlueOrBrown,
    OtherColours,
}

/// Picks evenly among places.
pub(crate) fn spread(places: impl Iterator<Item = [u64; 2]> + Clone) -> Vec<[u64; 2]> {
    let step = places.clone().count().div_ceil(FIELDS_MAX).max(1);
    places.step_by(step).collect()
}

/// Reads the field that each place lies in. What is not analysed gets the colour of the glass.
pub(crate) fn fields(request: &Request<'_>, places: &[[u64; 2]]) -> Result<Vec<Grid<[u8; 3]>>, AnalysisError> {
    let calibration = request.calibration()?;
    let view = ScaledSlide::new(request.slide, PIXEL_UM);
    let sides = [view.width, view.height];
    let corner = |place: &[u64; 2]| {
        [0, 1]
            .map(|axis| ((place[axis] as f64 / view.scale[axis]) as u32).min(sides[axis] - 1) / FIELD_SIDE * FIELD_SIDE)
    };
    let mut fields = Vec::new();
    for start in places.iter().map(corner).collect::<BTreeSet<_>>() {
        let read = match view
            .read(request.slide, &[0, 1].map(|axis| start[axis]..sides[axis].min(start[axis] + FIELD_SIDE)))
        {
            Ok(read) => read,
            // The damage may lie outside the region.
            Err(error) if is_of_the_file(&error) => continue,
            Err(error) => return Err(error.into()),
        };
        let mut values = read.data.as_chunks().0.to_vec();
        for (at, pixel) in (0..).zip(&mut values) {
            let point = view.centre([start[0] + at % read.width, start[1] + at / read.width]);
            if calibration.leaves_out(point, request.region.is_some())
                || request.region.is_some_and(|region| !region.contains_point(point))
            {
                *pixel = calibration.glass;
            }
        }
        fields.push(Grid { width: read.width as usize, values });
    }
    Ok(fields)
}

/// Some of the pixels of the fields.
pub(crate) fn pixels(request: &Request<'_>, places: &[[u64; 2]]) -> Result<Vec<[u8; 3]>, AnalysisError> {
    Ok(fields(request, places)?.into_iter().flat_map(|field| field.values).step_by(5).collect())
}

/// Every stain absorbs some of each colour. So a stained pixel with a full channel had more light than the camera takes.
pub(crate) fn is_overexposed(pixels: &[[u8; 3]], glass: [u8; 3]) -> bool {
    let is_clipped = |pixel: &[u8; 3]| pixel.iter().any(|value| *value >= CLIPPED_MIN);
    let densities = Densities::behind(glass);
    let stained = pixels.iter().filter(|pixel| densities.of(**pixel).iter().any(|density| *density > STAINED_MIN));
    let clipped = stained.clone().filter(|pixel| is_clipped(pixel)).count();
    is_clipped(&glass) && clipped as f64 > CLIPPED_SHARE_MAX * stained.count() as f64
}

pub(crate) fn appearance(pixels: &[[u8; 3]], glass: [u8; 3]) -> Appearance {
    let densities = Densities::behind(glass);
    let [mut pink, mut blue_or_brown, mut other] = [0; 3];
    for pixel in pixels {
        let [red, green, blue] = densities.of(*pixel);
        if red.max(green).max(blue) - red.min(green).min(blue) < TINT_MIN {
            continue;
        }
        // Eosin absorbs more green than any mixture of haematoxylin and DAB with this red and blue. None absorbs it least.
        if green > 1.05 * (0.9 * red + 0.43 * blue) && green > 1.1 * red.max(blue) {
            pink += 1;
        } else if green < 0.3 * red.max(blue) || green < 0.9 * red.min(blue) {
            other += 1;
        } else {
            blue_or_brown += 1;
        }
    }
    let stained = pink + blue_or_brown + other;
    if stained * 1000 <= pixels.len() {
        Appearance::Grey
    } else if other * 3 > stained {
        Appearance::OtherColours
    } else if pink * 5 > stained {
        Appearance::Pink
    } else {
        Appearance::BlueOrBrown
    }
}

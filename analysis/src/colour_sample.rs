//! A few small fields of a slide, which tell the colour of its glass and how it is stained.

use crate::{colour_deconvolution::density, partial_result::size};
use microtome_slide::{Slide, SlideError};

/// Fields along each side of the slide.
const FIELDS_PER_SIDE: u64 = 7;
/// In pixels of level 0.
const FIELD_SIDE: u64 = 96;
/// Anything darker is tissue.
const GLASS_MIN: u8 = 190;
/// The optical densities of two channels differ by more than this in a stained pixel.
const TINT_MIN: f64 = 0.04;

/// What most of a sample looks like.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Appearance {
    /// Bright signals on black.
    Dark,
    Grey,
    Pink,
    /// Haematoxylin alone, or with DAB.
    BlueOrBrown,
    OtherColours,
}

/// Picks evenly among places.
pub(crate) fn spread(places: impl Iterator<Item = [u64; 2]> + Clone) -> Vec<[u64; 2]> {
    let step = places.clone().count().div_ceil(FIELDS_PER_SIDE.pow(2) as usize).max(1);
    places.step_by(step).collect()
}

/// Without places, the fields are spread over the slide. A damaged field is left out: it may lie outside the region.
fn pixels(slide: &Slide, places: &[[u64; 2]]) -> Result<Vec<[u8; 3]>, SlideError> {
    let (width, height) = size(slide);
    let along = |side: u64| (0..FIELDS_PER_SIDE).map(move |nth| side * nth / FIELDS_PER_SIDE);
    let everywhere: Vec<_> = along(height).flat_map(|y| along(width).map(move |x| [x, y])).collect();
    let mut pixels = Vec::new();
    for &[x, y] in if places.is_empty() { &everywhere } else { places } {
        let [across, down] =
            [width.saturating_sub(x), height.saturating_sub(y)].map(|room| room.clamp(1, FIELD_SIDE) as u32);
        match slide.region(x.cast_signed(), y.cast_signed(), 0, across, down) {
            Ok(field) => pixels.extend(field.data.as_chunks::<3>().0.iter().step_by(5)),
            Err(error @ SlideError::Io(_)) => return Err(error),
            Err(_) => {}
        }
    }
    Ok(pixels)
}

/// The colour of bare glass: a bright one among the pale pixels. Pure white fills what was not scanned.
pub(crate) fn glass(slide: &Slide) -> Result<[u8; 3], SlideError> {
    let mut pale = pixels(slide, &[])?;
    pale.retain(|&[red, green, blue]| {
        (GLASS_MIN..u8::MAX).contains(&red.min(green).min(blue)) && red.saturating_sub(green) < 15
    });
    Ok([0, 1, 2].map(|channel| {
        pale.sort_unstable_by_key(|pixel| pixel[channel]);
        pale.get(pale.len() * 19 / 20).map_or(u8::MAX, |pixel| pixel[channel])
    }))
}

pub(crate) fn appearance(slide: &Slide, places: &[[u64; 2]]) -> Result<Appearance, SlideError> {
    let (pixels, glass) = (pixels(slide, places)?, glass(slide)?);
    let densities: [f64; 256] = std::array::from_fn(density);
    let [mut dark, mut pink, mut blue_or_brown, mut other] = [0; 4];
    for pixel in &pixels {
        let [red, green, blue] =
            [0, 1, 2].map(|nth| densities[usize::from(pixel[nth])] - densities[usize::from(glass[nth])]);
        dark += usize::from(pixel.iter().any(|sample| *sample < 40));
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
    Ok(if dark * 10 > pixels.len() * 8 {
        Appearance::Dark
    } else if stained * 1000 <= pixels.len() {
        Appearance::Grey
    } else if other * 3 > stained {
        Appearance::OtherColours
    } else if pink * 5 > stained {
        Appearance::Pink
    } else {
        Appearance::BlueOrBrown
    })
}

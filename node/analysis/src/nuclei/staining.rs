//! What a nucleus looks like in H&E and in an immunostain.

use super::{haematoxylin::Haematoxylin, watershed::BlobLimits};
use crate::colour_deconvolution::density;

/// The optical density that an immunostain's signal maps to half of its range. The curve is steep for a faint
/// counterstain, and flat inside a dark nucleus, whose speckles would split it.
const HALF_SIGNAL_DENSITY: f64 = 0.3;
/// Darker pixels count as this in the surroundings. Otherwise positive nuclei would hide their negative neighbours.
const SURROUNDINGS_DENSITY_MAX: f64 = 0.2;

#[derive(Debug)]
pub(super) enum Staining {
    HaematoxylinAndEosin(Box<Haematoxylin>),
    /// The signal by the red sample, which both haematoxylin and DAB absorb.
    Immunostain(Box<[u8; 256]>),
}

impl Staining {
    pub(super) fn immunostain([red_of_glass, ..]: [u8; 3]) -> Self {
        Self::Immunostain(Box::new(std::array::from_fn(|red| {
            compressed((density(red) - density(red_of_glass.into())).max(0.0))
        })))
    }

    /// Fills `signal` with values that are high in nuclei.
    pub(super) fn signal(&self, pixels: &[[u8; 3]], signal: &mut [u8]) {
        let pairs = signal.iter_mut().zip(pixels);
        match self {
            Self::HaematoxylinAndEosin(haematoxylin) => pairs.for_each(|(to, &pixel)| *to = haematoxylin.of(pixel)),
            Self::Immunostain(by_red) => pairs.for_each(|(to, pixel)| *to = by_red[usize::from(pixel[0])]),
        }
    }

    pub(super) fn surroundings_max(&self) -> u8 {
        match self {
            Self::HaematoxylinAndEosin(_) => u8::MAX,
            Self::Immunostain(_) => compressed(SURROUNDINGS_DENSITY_MAX),
        }
    }

    pub(super) fn limits(&self) -> BlobLimits {
        match self {
            Self::HaematoxylinAndEosin(_) => BlobLimits { contrast: 26, valley: 10, area: 8, part_area: 3 },
            Self::Immunostain(_) => BlobLimits { contrast: 22, valley: 6, area: 12, part_area: 4 },
        }
    }
}

fn compressed(density: f64) -> u8 {
    (255.0 * density / (density + HALF_SIGNAL_DENSITY)) as u8
}

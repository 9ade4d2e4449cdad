//! Colour deconvolution: converts pixels to optical densities of haematoxylin, eosin and DAB.
//!
//! A. C. Ruifrok and D. A. Johnston, "Quantification of histochemical staining by color deconvolution", Anal. Quant.
//! Cytol. Histol. 23 (2001) 291–299. Optical density, the negative decimal logarithm of the transmittance, is additive
//! in each channel. The amounts of stains with known vectors can therefore be computed from a pixel.

/// RGB absorption vector of haematoxylin (Ruifrok and Johnston).
const HAEMATOXYLIN: [f64; 3] = [0.650, 0.704, 0.286];
/// RGB absorption vector of eosin (Ruifrok and Johnston).
const EOSIN: [f64; 3] = [0.072, 0.990, 0.105];
/// Their vector for diaminobenzidine. In H&E it keeps brown and yellow shades, which eosin also has, from being
/// counted as haematoxylin.
const DAB: [f64; 3] = [0.268, 0.570, 0.776];

/// Stain amounts are integer multiples of this optical density.
pub(crate) const UNIT: f64 = 1.0 / 256.0;

/// Lookup tables for the amounts of the stains in a pixel.
///
/// They hold integers and are computed without the system's maths library, so they are identical on every machine.
#[derive(Debug)]
pub(crate) struct Stains {
    /// Contribution to each stain, by channel and sample value.
    tables: [[[i32; 3]; 256]; 3],
}

impl Stains {
    /// Leaves out what bare glass of this colour absorbs.
    pub(crate) fn behind(glass: [u8; 3]) -> Self {
        let weights = deconvolution_weights();
        let table = |channel: usize| {
            std::array::from_fn(|sample| {
                weights.map(|weights| {
                    ((density(sample) - density(glass[channel].into())) * weights[channel] / UNIT).round() as i32
                })
            })
        };
        Self { tables: [table(0), table(1), table(2)] }
    }

    /// Contribution of a red (0), green (1) or blue (2) sample to each stain.
    pub(crate) fn contribution(&self, channel: usize, sample: usize) -> [i32; 3] {
        self.tables[channel][sample]
    }

    /// Returns the haematoxylin, eosin and DAB of a pixel, in [`UNIT`]s. They can be negative for other colours.
    pub(crate) fn of(&self, [red, green, blue]: [u8; 3]) -> [i32; 3] {
        let [reds, greens, blues] = &self.tables;
        let (red, green, blue) = (reds[usize::from(red)], greens[usize::from(green)], blues[usize::from(blue)]);
        [0, 1, 2].map(|stain| red[stain] + green[stain] + blue[stain])
    }
}

/// Lookup tables for the optical densities of red, green and blue, above those of the glass.
pub(crate) struct Densities([[f64; 256]; 3]);

impl Densities {
    pub(crate) fn behind(glass: [u8; 3]) -> Self {
        Self(glass.map(|glass| std::array::from_fn(|sample| density(sample) - density(glass.into()))))
    }

    pub(crate) fn of(&self, pixel: [u8; 3]) -> [f64; 3] {
        [0, 1, 2].map(|channel| self.0[channel][usize::from(pixel[channel])])
    }
}

/// Returns the optical density of a sample, where 255 is white. 0 is treated as 1 to keep the result finite.
pub(crate) fn density(sample: usize) -> f64 {
    let (mut value, mut halvings) = (sample.max(1) as f64, 0.0);
    while value < 255.0 / std::f64::consts::SQRT_2 {
        value *= 2.0;
        halvings += 1.0;
    }
    // ln((1 + x) / (1 − x)) = 2 (x + x³/3 + x⁵/5 + …)
    let x = (value - 255.0) / (value + 255.0);
    let series: f64 = (0..12).rev().fold(0.0, |sum, n| sum * x * x + 1.0 / f64::from(2 * n + 1));
    (halvings * std::f64::consts::LN_2 - 2.0 * x * series) / std::f64::consts::LN_10
}

/// Returns the weight of each channel's density for each stain. These are the columns of the inverse of the
/// matrix whose rows are the three normalised stain vectors.
fn deconvolution_weights() -> [[f64; 3]; 3] {
    let cross =
        |a: [f64; 3], b: [f64; 3]| [a[1] * b[2] - a[2] * b[1], a[2] * b[0] - a[0] * b[2], a[0] * b[1] - a[1] * b[0]];
    let dot = |a: [f64; 3], b: [f64; 3]| a[0] * b[0] + a[1] * b[1] + a[2] * b[2];
    let unit = |a: [f64; 3]| a.map(|part| part / dot(a, a).sqrt());
    let (haematoxylin, eosin, dab) = (unit(HAEMATOXYLIN), unit(EOSIN), unit(DAB));
    let column = |a: [f64; 3], of: [f64; 3]| a.map(|part| part / dot(a, of));
    [
        column(cross(eosin, dab), haematoxylin),
        column(cross(dab, haematoxylin), eosin),
        column(cross(haematoxylin, eosin), dab),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn density_is_the_decimal_logarithm() {
        for sample in 1..=255 {
            let exact = -(sample as f64 / 255.0).log10();
            assert!((density(sample) - exact).abs() < 1e-9, "{sample}: {} is not {exact}", density(sample));
        }
        assert_eq!(density(0), density(1));
    }

    /// Deconvolving a mixture of known amounts recovers these amounts.
    #[test]
    fn mixed_stains_are_separated() {
        let stains = Stains::behind([u8::MAX; 3]);
        let length = |vector: [f64; 3]| vector.iter().map(|part| part * part).sum::<f64>().sqrt();
        for (haematoxylin, eosin) in [(0.0, 0.0), (0.5, 0.0), (0.0, 0.5), (0.3, 0.4), (0.9, 0.2)] {
            let pixel = [0, 1, 2].map(|channel| {
                let density = haematoxylin * HAEMATOXYLIN[channel] / length(HAEMATOXYLIN)
                    + eosin * EOSIN[channel] / length(EOSIN);
                (255.0 * 10f64.powf(-density)).round() as u8
            });
            let found = stains.of(pixel).map(|amount| f64::from(amount) * UNIT);
            let near = (found[0] - haematoxylin).abs() < 0.015 && (found[1] - eosin).abs() < 0.015;
            assert!(near, "{found:?} is not {:?}", (haematoxylin, eosin));
        }
    }
}

//! The haematoxylin of a pixel as one byte.

use crate::colour_deconvolution::{Stains, UNIT, density};

/// Green component of the normalised haematoxylin vector.
const GREEN: f64 = 0.704;
/// Added to every table value to keep it non-negative.
const BIAS: i32 = 2048;

/// Lookup tables by channel and sample. Each entry packs two contributions: to the pixel's haematoxylin, and to an
/// upper limit derived from its green absorption. The limit excludes blue and green artefacts such as refracting edges,
/// which absorb as much red as nuclei do, but less green.
#[derive(Debug)]
pub(super) struct Haematoxylin {
    tables: [[u32; 256]; 3],
}

impl Haematoxylin {
    pub(super) fn behind(glass: [u8; 3]) -> Self {
        let stains = Stains::behind(glass);
        let table = |channel: usize| {
            std::array::from_fn(|sample| {
                let [haematoxylin, ..] = stains.contribution(channel, sample);
                let limit = if channel == 1 {
                    ((density(sample) - density(glass[1].into())) / GREEN / UNIT).round() as i32
                } else {
                    0
                };
                (haematoxylin + BIAS).cast_unsigned() << 16 | (limit + BIAS).cast_unsigned()
            })
        };
        Self { tables: [table(0), table(1), table(2)] }
    }

    /// Returns the haematoxylin in units of 1/128 optical density.
    #[inline]
    pub(super) fn of(&self, [red, green, blue]: [u8; 3]) -> u8 {
        let [reds, greens, blues] = &self.tables;
        let sum = reds[usize::from(red)] + greens[usize::from(green)] + blues[usize::from(blue)];
        let capped = ((sum >> 16) as u16).min(sum as u16);
        (capped.saturating_sub(3 * BIAS as u16) / 2).min(255) as u8
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn haematoxylin_is_capped_by_the_green_absorption() {
        let haematoxylin = Haematoxylin::behind([u8::MAX; 3]);
        let stains = Stains::behind([u8::MAX; 3]);
        for at in (0..1 << 24).step_by(997) {
            let pixel = [at >> 16, at >> 8, at].map(|sample: u32| sample as u8);
            let limit = (density(pixel[1].into()) * 256.0 / 0.704).round() as i32;
            let exact = (stains.of(pixel)[0].min(limit) / 2).clamp(0, 255);
            assert_eq!(i32::from(haematoxylin.of(pixel)), exact, "{pixel:?}");
        }
    }

    #[test]
    fn nuclei_score_high_and_other_colours_low() {
        let haematoxylin = Haematoxylin::behind([u8::MAX; 3]);
        let of = |pixel| f64::from(haematoxylin.of(pixel)) / 128.0;
        assert!(of([90, 70, 140]) > 0.5, "a nucleus: {}", of([90, 70, 140]));
        for (what, pixel) in [("glass", [245; 3]), ("eosin", [225, 130, 170]), ("red cells", [200, 50, 60])] {
            assert!(of(pixel) < 0.05, "{what}: {}", of(pixel));
        }
        assert!(of([90, 200, 190]) < 0.2, "a refracting edge: {}", of([90, 200, 190]));
    }
}

//! Maps level 0 coordinates to fractional positions in a level and interpolates bilinearly.
//!
//! The arithmetic follows OpenSlide 4.0.1 so that regions are bit-identical. OpenSlide has cairo draw tiles at a
//! fractional offset. Cairo (`_cairo_matrix_is_pixel_exact`) treats the offset as integral if both coordinates are
//! integral when rounded to 1/256. Otherwise it passes the offset to pixman in units of 1/65536, ties to even. Pixman
//! (`bilinear_interpolation_float`, `float_to_unorm`) interpolates in 32-bit floats and quantises to 256 equal steps.
//!
//! Tile boundaries are handled in [`edge_interpolation`](crate::edge_interpolation).

use crate::Rgb;
use fearless_simd::{Level, dispatch};

/// A position in a level: a pixel plus a fractional offset from 0 to 1.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct SubpixelPoint {
    pub(crate) x: i64,
    pub(crate) y: i64,
    /// Offset to the right of `x`.
    across: f32,
    /// Offset below `y`.
    down: f32,
}

impl SubpixelPoint {
    /// Creates a position without a fractional offset.
    pub(crate) fn integral(x: i64, y: i64) -> Self {
        Self { x, y, across: 0.0, down: 0.0 }
    }

    /// Maps the level 0 pixel `x`, `y` to a level that is `downsample` times smaller. Negative coordinates are
    /// truncated, as in OpenSlide.
    pub(crate) fn new(x: i64, y: i64, downsample: f64) -> Self {
        let in_level = |value: i64| {
            // Anything beyond 2^40 is outside the slide. Clamping prevents overflow in later sums.
            let point = (value as f64 / downsample).clamp(-(2f64.powi(40)), 2f64.powi(40));
            if value < 0 { point.trunc() } else { point }
        };
        Self::at([in_level(x), in_level(y)])
    }

    /// Rounds a position like cairo.
    pub(crate) fn at(position: [f64; 2]) -> Self {
        let [(x, across), (y, down)] = position.map(|at| (at.floor(), at - at.floor()));
        let is_whole = |fraction: f64| (fraction * 256.0).round_ties_even() % 256.0 == 0.0;
        if is_whole(across) && is_whole(down) {
            return Self::integral((x + across.round()) as i64, (y + down.round()) as i64);
        }
        let fixed = |fraction: f64| ((fraction * 65536.0).round_ties_even() / 65536.0) as f32;
        Self { x: x as i64, y: y as i64, across: fixed(across), down: fixed(down) }
    }

    /// Returns the bilinear weights: top left, top right, bottom left, bottom right. The order is pixman's, because
    /// floating-point sums depend on it.
    pub(crate) fn weights(self) -> [f32; 4] {
        let Self { across, down, .. } = self;
        [(1.0 - across) * (1.0 - down), across * (1.0 - down), (1.0 - across) * down, across * down]
    }

    /// Returns the number of extra columns and rows that interpolation needs.
    pub(crate) fn margin(self) -> (u32, u32) {
        (u32::from(self.across > 0.0), u32::from(self.down > 0.0))
    }

    /// Interpolates `pixels` as if they came from a single tile. They must include the [`margin`](Self::margin).
    pub(crate) fn interpolated(self, pixels: &Rgb) -> Rgb {
        let (right, below) = self.margin();
        let (width, height) = (pixels.width.saturating_sub(right), pixels.height.saturating_sub(below));
        let mut interpolated = Rgb::white(width, height);
        if !interpolated.data.is_empty() {
            dispatch!(Level::new(), _ => interpolate_rows(pixels, self, &mut interpolated));
        }
        interpolated
    }
}

/// Scale from an 8-bit sample to the range 0 to 1.
pub(crate) const UNIT: f32 = 1.0 / 255.0;

/// Returns the weighted mean of four samples, from 0 to 1.
#[inline(always)]
pub(crate) fn weighted_mean([a, b, c, d]: [u8; 4], weights: [f32; 4]) -> f32 {
    let share = |sample: u8, share: f32| f32::from(sample) * UNIT * share;
    share(a, weights[0]) + share(b, weights[1]) + share(c, weights[2]) + share(d, weights[3])
}

/// Quantises a value from 0 to 1 into 256 equal steps.
#[inline(always)]
pub(crate) fn quantise(value: f32) -> u8 {
    (value * 256.0) as u8
}

/// Interpolates between two rows. A sample's right neighbour is `beside` further on.
pub(crate) fn interpolate_row(out: &mut [u8], rows: [&[u8]; 2], beside: usize, weights: [f32; 4]) {
    dispatch!(Level::new(), _ => interpolate_samples(out, rows, beside, weights));
}

#[inline(always)]
fn interpolate_samples(out: &mut [u8], [upper, lower]: [&[u8]; 2], beside: usize, weights: [f32; 4]) {
    let four = upper.iter().zip(&upper[beside..]).zip(lower.iter().zip(&lower[beside..]));
    for (out, ((&a, &b), (&c, &d))) in out.iter_mut().zip(four) {
        *out = quantise(weighted_mean([a, b, c, d], weights));
    }
}

/// Computes each output sample from its 2 × 2 neighbourhood.
#[inline(always)]
fn interpolate_rows(pixels: &Rgb, point: SubpixelPoint, output: &mut Rgb) {
    let weights = point.weights();
    let (right, below) = point.margin();
    let (row_len, len) = (pixels.width as usize * 3, output.width as usize * 3);
    let row_at = |row: usize| &pixels.data[row * row_len..][..row_len];
    for (index, out) in output.data.chunks_exact_mut(len).enumerate() {
        interpolate_samples(out, [row_at(index), row_at(index + below as usize)], right as usize * 3, weights);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grey(width: u32, height: u32, samples: &[u8]) -> Rgb {
        Rgb { width, height, data: samples.iter().flat_map(|&sample| [sample; 3]).collect() }
    }

    fn interpolate_grey(point: SubpixelPoint, width: u32, height: u32, samples: &[u8]) -> Vec<u8> {
        point.interpolated(&grey(width, height, samples)).data.into_iter().step_by(3).collect()
    }

    #[test]
    fn positions_within_a_512th_of_a_pixel_are_rounded() {
        let point = |x: i64, y: i64, across: f32, down: f32| SubpixelPoint { x, y, across, down };
        assert_eq!(SubpixelPoint::new(5, 6, 4.0), point(1, 1, 0.25, 0.5));
        assert_eq!(SubpixelPoint::new(8, 12, 4.0), SubpixelPoint::integral(2, 3));
        assert_eq!(
            SubpixelPoint::new(1, 0, 3.0),
            point(0, 0, (21845.0 / 65536.0) as f32, 0.0),
            "a multiple of 1/65536"
        );
        assert_eq!(
            SubpixelPoint::new(1, 511, 512.0),
            SubpixelPoint::integral(0, 1),
            "1/512 after one pixel and 1/512 before the next"
        );
        assert_eq!(SubpixelPoint::new(2, 0, 512.0), point(0, 0, 2.0 / 512.0, 0.0));
        assert_eq!(
            SubpixelPoint::new(1, 256, 512.0),
            point(0, 0, 1.0 / 512.0, 0.5),
            "both axes are rounded or neither"
        );
        assert_eq!(SubpixelPoint::new(512 * 7 + 1, 512 * 3 - 1, 512.0), SubpixelPoint::integral(7, 3));
    }

    #[test]
    fn negative_coordinates_are_truncated() {
        assert_eq!(SubpixelPoint::new(-1, -4, 4.0), SubpixelPoint::integral(0, -1));
        assert_eq!(SubpixelPoint::new(-7, 6, 4.0), SubpixelPoint { x: -1, y: 1, across: 0.0, down: 0.5 });
        assert_eq!(SubpixelPoint::new(i64::MIN, i64::MAX, 1.0), SubpixelPoint::integral(-1 << 40, 1 << 40));
    }

    /// Expected values are the mean times 256/255, rounded down: 150 gives 150 and 150.5 gives 151, but 50.5 gives 50.
    #[test]
    fn halves_and_quarters_are_the_mean_of_their_neighbours() {
        let half = SubpixelPoint::new(1, 0, 2.0);
        assert_eq!(half.margin(), (1, 0));
        assert_eq!(interpolate_grey(half, 4, 1, &[100, 200, 101, 0]), [150, 151, 50]);
        let quarter = SubpixelPoint::new(0, 1, 4.0);
        assert_eq!(quarter.margin(), (0, 1));
        assert_eq!(interpolate_grey(quarter, 1, 3, &[100, 200, 0]), [125, 150]);
        let both = SubpixelPoint::new(1, 2, 4.0);
        assert_eq!(both.margin(), (1, 1));
        assert_eq!(interpolate_grey(both, 2, 2, &[0, 80, 160, 240]), [100], "10 of 80, 60 of 160, 30 of 240");
    }

    #[test]
    fn a_uniform_colour_is_unchanged_at_every_offset() {
        for sample in 0..=255 {
            for fraction in 0..64 {
                let point = SubpixelPoint::new(fraction, 63 - fraction, 64.0);
                let (right, below) = point.margin();
                let samples = vec![sample; ((20 + right) * (2 + below)) as usize];
                assert_eq!(interpolate_grey(point, 20 + right, 2 + below, &samples), [sample; 40], "{fraction}");
            }
        }
    }

    #[test]
    fn a_zero_offset_keeps_pixels_and_the_output_may_be_empty() {
        let pixels = grey(2, 2, &[1, 2, 3, 4]);
        assert_eq!(SubpixelPoint::integral(5, 5).interpolated(&pixels), pixels);
        assert_eq!(SubpixelPoint::new(1, 1, 2.0).interpolated(&grey(1, 3, &[1, 2, 3])), grey(0, 2, &[]));
    }
}

//! Reads a YCbCr image from a position between its samples, by linear interpolation.

use super::mcu::{Mcu, McuSource};
use crate::ycbcr_image::{MCU_SIDE, YCbCrImage};
use fearless_simd::{Bytes, Simd, SimdBase, i16x16, u8x16, u16x16};

/// Positions are in this fraction of a pixel.
pub(crate) const SUBPIXELS: usize = 8;
/// The same in fractions of a chroma sample. With weights in these steps, a sample takes 16 bits.
const WEIGHT_SUM: usize = 2 * SUBPIXELS;

pub(super) struct YCbCrWindow<'a> {
    pub(super) image: &'a YCbCrImage,
    /// The top left corner, in [`SUBPIXELS`].
    pub(super) corner: (usize, usize),
}

impl McuSource for YCbCrWindow<'_> {
    const SAMPLE_SCALE: f64 = (WEIGHT_SUM * WEIGHT_SUM) as f64;

    #[inline(always)]
    fn fill<S: Simd>(&self, simd: S, left: usize, top: usize, mcu: &mut Mcu) {
        let (x, y) = (self.corner.0 + left * SUBPIXELS, self.corner.1 + top * SUBPIXELS);
        let (stride, (luma_rows, chroma_rows)) = (self.image.stride(), mcu.0.split_at_mut(MCU_SIDE));

        let luma = self.image.samples(0, (x / SUBPIXELS, y / SUBPIXELS));
        let weights = (x % SUBPIXELS * 2, y % SUBPIXELS * 2);
        interpolate(
            simd,
            weights,
            luma_rows,
            #[inline(always)]
            |row| {
                let samples = &luma[row * stride..][..MCU_SIDE + 1];
                [u8x16::from_slice(simd, &samples[..MCU_SIDE]), u8x16::from_slice(simd, &samples[1..])]
            },
        );

        let position = (x / WEIGHT_SUM, y / WEIGHT_SUM);
        let (blue, red) = (self.image.samples(1, position), self.image.samples(2, position));
        interpolate(
            simd,
            (x % WEIGHT_SUM, y % WEIGHT_SUM),
            chroma_rows,
            #[inline(always)]
            |row| {
                let (blue, red) = (&blue[row * stride..][..9], &red[row * stride..][..9]);
                [side_by_side(simd, &blue[..8], &red[..8]), side_by_side(simd, &blue[1..], &red[1..])]
            },
        );
    }
}

#[inline(always)]
fn side_by_side<S: Simd>(simd: S, left: &[u8], right: &[u8]) -> u8x16<S> {
    let mut samples = [0; 16];
    samples[..8].copy_from_slice(left);
    samples[8..].copy_from_slice(right);
    u8x16::from_slice(simd, &samples)
}

/// `load` returns the samples of a row and their right neighbours. The weights are those of the right and lower neighbours.
#[inline(always)]
fn interpolate<S: Simd>(
    simd: S,
    (right_weight, lower_weight): (usize, usize),
    rows: &mut [[f32; MCU_SIDE]],
    load: impl Fn(usize) -> [u8x16<S>; 2],
) {
    let mut upper = blend_across(simd, load(0), right_weight);
    for (index, out) in rows.iter_mut().enumerate() {
        let lower = blend_across(simd, load(index + 1), right_weight);
        let centred: i16x16<S> = (blend(upper, lower, lower_weight) ^ 0x8000).bitcast();
        let (left, right) = simd.widen_i16x16(centred);
        simd.cvt_f32_i32x8(left).store_slice(&mut out[..8]);
        simd.cvt_f32_i32x8(right).store_slice(&mut out[8..]);
        upper = lower;
    }
}

#[inline(always)]
fn blend_across<S: Simd>(simd: S, [own, right]: [u8x16<S>; 2], weight: usize) -> u16x16<S> {
    let (own, right) = (simd.widen_u8x16(own), simd.widen_u8x16(right));
    blend(simd.combine_u16x8(own.0, own.1), simd.combine_u16x8(right.0, right.1), weight)
}

#[inline(always)]
fn blend<S: Simd>(own: u16x16<S>, neighbour: u16x16<S>, weight: usize) -> u16x16<S> {
    own * (WEIGHT_SUM - weight) as u16 + neighbour * weight as u16
}

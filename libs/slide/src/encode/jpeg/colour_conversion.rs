//! RGB to YCbCr conversion.

use super::mcu::{Mcu, McuSource};
use crate::{Rgb, ycbcr_image::MCU_SIDE};
use fearless_simd::{Bytes, Simd, SimdBase, SimdFrom, f32x8, i16x16, i32x8, u8x16, u8x32, u16x16};
use std::array;

/// JFIF's weights of red, green and blue. Those of chroma apply to the sum of four pixels.
const LUMA: [i16; 3] = [9798, 19234, 3736];
const BLUE: [i16; 3] = [-1382, -2714, 4096];
const RED: [i16; 3] = [4096, -3430, -666];

/// Spreads eight pixels to four bytes each. The second half of the vector is loaded from byte 8.
const SPREAD: [u8; 32] =
    [0, 1, 2, 0, 3, 4, 5, 0, 6, 7, 8, 0, 9, 10, 11, 0, 4, 5, 6, 0, 7, 8, 9, 0, 10, 11, 12, 0, 13, 14, 15, 0];

impl McuSource for Rgb {
    const SAMPLE_SCALE: f64 = 32768.0;

    /// Repeats the last row and column beyond the image edges, and averages chroma over 2 × 2 pixels.
    #[inline(always)]
    fn fill<S: Simd>(&self, simd: S, left: usize, top: usize, mcu: &mut Mcu) {
        let edge;
        let (pixels, stride) = if left + MCU_SIDE <= self.width as usize && top + MCU_SIDE <= self.height as usize {
            (&self.data[(top * self.width as usize + left) * 3..], self.width as usize * 3)
        } else {
            edge = padded(self, left, top);
            (edge.as_flattened().as_flattened(), MCU_SIDE * 3)
        };
        let (luma, chroma) = mcu.0.split_at_mut(MCU_SIDE);
        for (pair, (luma, chroma)) in luma.as_chunks_mut::<2>().0.iter_mut().zip(chroma).enumerate() {
            let (upper, lower) = (&pixels[2 * pair * stride..], &pixels[(2 * pair + 1) * stride..]);
            convert(simd, [&upper[..MCU_SIDE * 3], &lower[..MCU_SIDE * 3]], luma, chroma);
        }
    }
}

fn padded(image: &Rgb, left: usize, top: usize) -> [[[u8; 3]; MCU_SIDE]; MCU_SIDE] {
    let (width, height, pixels) = (image.width as usize, image.height as usize, image.data.as_chunks().0);
    array::from_fn(|y| {
        let row = &pixels[(top + y).min(height - 1) * width..][left..width];
        array::from_fn(|x| row[x.min(row.len() - 1)])
    })
}

/// Eight pixels, or sums of pixels, with two samples in each 32-bit lane.
#[derive(Clone, Copy)]
struct Pixels<S: Simd> {
    red_and_blue: i32x8<S>,
    /// The second sample is meaningless.
    green: i32x8<S>,
}

impl<S: Simd> Pixels<S> {
    #[inline(always)]
    fn load(simd: S, bytes: &[u8]) -> Self {
        let bytes = simd.combine_u8x16(u8x16::from_slice(simd, &bytes[..16]), u8x16::from_slice(simd, &bytes[8..24]));
        let samples: u16x16<S> = simd.swizzle_dyn_within_blocks_u8x32(bytes, u8x32::simd_from(simd, SPREAD)).bitcast();
        Self { red_and_blue: (samples & 255).bitcast(), green: (samples >> 8).bitcast() }
    }

    #[inline(always)]
    fn plus(self, other: Self) -> Self {
        Self { red_and_blue: self.red_and_blue + other.red_and_blue, green: self.green + other.green }
    }

    /// Sums neighbouring pixels of `self` and then of `right`.
    #[inline(always)]
    fn pairs(self, simd: S, right: Self) -> Self {
        let red_and_blue = simd.deinterleave_i32x8(self.red_and_blue, right.red_and_blue);
        let green = simd.deinterleave_i32x8(self.green, right.green);
        Self { red_and_blue: red_and_blue.0 + red_and_blue.1, green: green.0 + green.1 }
    }

    #[inline(always)]
    fn weighted(self, simd: S, [red, green, blue]: [i16; 3]) -> f32x8<S> {
        let outer: i16x16<S> = i32x8::splat(simd, (i32::from(red) & 0xffff) | i32::from(blue) << 16).bitcast();
        let middle: i16x16<S> = i32x8::splat(simd, i32::from(green) & 0xffff).bitcast();
        let outer = simd.pairwise_dot_product_i16x16(self.red_and_blue.bitcast(), outer);
        simd.cvt_f32_i32x8(outer + simd.pairwise_dot_product_i16x16(self.green.bitcast(), middle))
    }
}

/// Converts two rows of pixels to luma and one row of subsampled chroma.
#[inline(always)]
fn convert<S: Simd>(
    simd: S,
    [upper, lower]: [&[u8]; 2],
    luma: &mut [[f32; MCU_SIDE]; 2],
    chroma: &mut [f32; MCU_SIDE],
) {
    let (upper, lower) = (upper.split_at(MCU_SIDE * 3 / 2), lower.split_at(MCU_SIDE * 3 / 2));
    let upper = [Pixels::load(simd, upper.0), Pixels::load(simd, upper.1)];
    let lower = [Pixels::load(simd, lower.0), Pixels::load(simd, lower.1)];
    for (pixels, luma) in [upper, lower].as_flattened().iter().zip(luma.as_flattened_mut().as_chunks_mut::<8>().0) {
        (pixels.weighted(simd, LUMA) - 128.0 * Rgb::SAMPLE_SCALE as f32).store_slice(luma);
    }
    let squares = upper[0].plus(lower[0]).pairs(simd, upper[1].plus(lower[1]));
    squares.weighted(simd, BLUE).store_slice(&mut chroma[..MCU_SIDE / 2]);
    squares.weighted(simd, RED).store_slice(&mut chroma[MCU_SIDE / 2..]);
}

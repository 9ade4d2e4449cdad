//! Forward DCT and quantisation, using the Arai-Agui-Nakajima algorithm as in libjpeg's jfdctflt.c.

use crate::{jpeg::ZIGZAG, ycbcr_image::MCU_SIDE};
use fearless_simd::{Bytes, Simd, SimdBase, f32x16, i16x32, u8x64, u32x16};

/// Adding this rounds to the nearest integer, and leaves it in the low bits of the sum.
const ROUNDING_OFFSET: f32 = (3 << 22) as f32;

/// The coefficients of a block in zigzag order.
pub(super) type QuantizedBlock<S> = [i16x32<S>; 2];

/// Where the bytes of a [`QuantizedBlock`] are when the coefficients are in pairs of columns.
const ZIGZAG_BYTES: [u8; 128] = {
    let (mut bytes, mut at) = ([0; 128], 0);
    while at < 128 {
        let (row, column) = (ZIGZAG[at / 2] / 8, ZIGZAG[at / 2] % 8);
        bytes[at] = (column / 2 * 16 + row * 2 + column % 2) * 2 + (at % 2) as u8;
        at += 1;
    }
    bytes
};

/// Transforms and quantises two blocks that are side by side. `factors` includes the DCT's output scaling. Its lanes
/// alternate between the two blocks.
#[inline(always)]
pub(super) fn quantized<S: Simd>(
    simd: S,
    samples: &[[f32; MCU_SIDE]; 8],
    factors: &[[f32; MCU_SIDE]; 8],
) -> [QuantizedBlock<S>; 2] {
    let mut rows = [f32x16::splat(simd, 0.0); 8];
    for (row, samples) in rows.iter_mut().zip(samples) {
        *row = f32x16::from_slice(simd, samples);
    }
    let columns = pass(deinterleaved(simd, deinterleaved(simd, deinterleaved(simd, pass(rows)))));
    let mut pairs = [u32x16::splat(simd, 0); 4];
    for (index, pair) in pairs.iter_mut().enumerate() {
        let even = columns[2 * index] * f32x16::from_slice(simd, &factors[2 * index]) + ROUNDING_OFFSET;
        let odd = columns[2 * index + 1] * f32x16::from_slice(simd, &factors[2 * index + 1]) + ROUNDING_OFFSET;
        *pair = (even.bitcast::<u32x16<S>>() & 0xffff) | odd.bitcast::<u32x16<S>>() << 16;
    }
    let (first, second) = (simd.deinterleave_u32x16(pairs[0], pairs[1]), simd.deinterleave_u32x16(pairs[2], pairs[3]));
    [zigzag(simd, first.0.bitcast(), second.0.bitcast()), zigzag(simd, first.1.bitcast(), second.1.bitcast())]
}

#[inline(always)]
fn zigzag<S: Simd>(simd: S, first: u8x64<S>, second: u8x64<S>) -> QuantizedBlock<S> {
    let (low, high) = (u8x64::from_slice(simd, &ZIGZAG_BYTES[..64]), u8x64::from_slice(simd, &ZIGZAG_BYTES[64..]));
    [
        simd.concat_swizzle_dyn_u8x64(first, second, low).bitcast(),
        simd.concat_swizzle_dyn_u8x64(first, second, high).bitcast(),
    ]
}

/// Computes a one-dimensional DCT in each lane of eight vectors.
#[inline(always)]
fn pass<S: Simd>(x: [f32x16<S>; 8]) -> [f32x16<S>; 8] {
    let (s07, s16, s25, s34) = (x[0] + x[7], x[1] + x[6], x[2] + x[5], x[3] + x[4]);
    let (d07, d16, d25, d34) = (x[0] - x[7], x[1] - x[6], x[2] - x[5], x[3] - x[4]);
    // The even part.
    let (outer, outer_difference, inner, inner_difference) = (s07 + s34, s07 - s34, s16 + s25, s16 - s25);
    let rotated = (inner_difference + outer_difference) * 0.707_106_77;
    // The odd part.
    let (a, b, c) = (d34 + d25, d25 + d16, d16 + d07);
    let z5 = (a - c) * 0.382_683_43;
    let (z2, z4, z3) = (a * 0.541_196_1 + z5, c * 1.306_563 + z5, b * 0.707_106_77);
    let (z11, z13) = (d07 + z3, d07 - z3);
    [
        outer + inner,
        z11 + z4,
        outer_difference + rotated,
        z13 - z2,
        outer - inner,
        z13 + z2,
        outer_difference - rotated,
        z11 - z4,
    ]
}

/// Moves the even lanes to the first four vectors and the odd ones to the others. Three of these steps turn rows into
/// columns, whose lanes alternate between the two blocks.
#[inline(always)]
fn deinterleaved<S: Simd>(simd: S, vectors: [f32x16<S>; 8]) -> [f32x16<S>; 8] {
    let mut out = vectors;
    for index in 0..4 {
        (out[index], out[index + 4]) = simd.deinterleave_f32x16(vectors[2 * index], vectors[2 * index + 1]);
    }
    out
}

//! Forward DCT and quantisation, using the Arai-Agui-Nakajima algorithm as in libjpeg's jfdctflt.c.

use super::colour_conversion::SIDE;
use fearless_simd::{Simd, SimdBase, SimdFloat, f32x8, i16x16};

/// The coefficients of a block, column by column.
#[repr(align(64))]
pub(super) struct QuantizedBlock(pub(super) [i16; 64]);

/// Transforms and quantises the block at the start of `samples`, which has the stride of an MCU. Returns a bit mask of
/// the non-zero coefficients. `factors` includes the DCT's output scaling.
#[inline(always)]
pub(super) fn quantized<S: Simd>(simd: S, samples: &[f32], factors: &[f32; 64], block: &mut QuantizedBlock) -> u64 {
    let samples = &samples[..7 * SIDE + 8];
    let mut rows = [f32x8::splat(simd, 0.0); 8];
    for (index, row) in rows.iter_mut().enumerate() {
        *row = f32x8::from_slice(simd, &samples[index * SIDE..index * SIDE + 8]);
    }
    let columns = pass(transposed(simd, pass(rows)));
    let mut nonzero = 0;
    for (index, out) in block.0.chunks_exact_mut(16).enumerate() {
        let coefficients = |column: usize| {
            let factors = f32x8::from_slice(simd, &factors[column * 8..column * 8 + 8]);
            simd.cvt_i32_f32x8((columns[column] * factors).round_ties_even())
        };
        let two = simd.saturating_narrow_i32x8(coefficients(2 * index), coefficients(2 * index + 1));
        two.store_slice(out);
        nonzero |= simd.to_bitmask_mask16x16(simd.simd_ne_i16x16(two, i16x16::splat(simd, 0))) << (16 * index);
    }
    nonzero
}

/// Computes a one-dimensional DCT in each lane of eight vectors.
#[inline(always)]
fn pass<S: Simd>(x: [f32x8<S>; 8]) -> [f32x8<S>; 8] {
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

/// Transposes four squares of 4 × 4 and then exchanges two of them. Shuffles across the halves of a vector are slow.
#[inline(always)]
fn transposed<S: Simd>(simd: S, rows: [f32x8<S>; 8]) -> [f32x8<S>; 8] {
    let mut halves = [simd.split_f32x8(rows[0]); 8];
    for (halves, row) in halves.iter_mut().zip(rows) {
        *halves = simd.split_f32x8(row);
    }
    let mut columns = rows;
    for (side, columns) in columns.as_chunks_mut::<4>().0.iter_mut().enumerate() {
        for (index, column) in columns.iter_mut().enumerate() {
            let (upper, lower) = (halves[index], halves[index + 4]);
            *column =
                if side == 0 { simd.combine_f32x4(upper.0, lower.0) } else { simd.combine_f32x4(upper.1, lower.1) };
        }
        for _ in 0..2 {
            let [a, b, c, d] = *columns;
            let (ac, bd) = (interleaved_halves(simd, a, c), interleaved_halves(simd, b, d));
            *columns = [ac.0, ac.1, bd.0, bd.1];
        }
    }
    columns
}

/// Interleaves each half of the vectors separately.
#[inline(always)]
fn interleaved_halves<S: Simd>(simd: S, a: f32x8<S>, b: f32x8<S>) -> (f32x8<S>, f32x8<S>) {
    let (low, high) = simd.interleave_f32x8(a, b);
    let (low, high) = (simd.split_f32x8(low), simd.split_f32x8(high));
    (simd.combine_f32x4(low.0, high.0), simd.combine_f32x4(low.1, high.1))
}

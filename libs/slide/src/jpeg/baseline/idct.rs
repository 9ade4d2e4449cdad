//! Inverse DCT at scale 1, ½, ¼ or ⅛.
//!
//! The full-size transform uses the algorithm (Loeffler, Ligtenberg and Moschytz) and integers of libjpeg's jidctint.c,
//! so samples are bit-identical to OpenSlide's.
//!
//! The reduced transforms compute box means directly from the coefficients. Coefficient X(k) contributes X(k) ·
//! cos((2n + 1)kπ/16) to sample n. The mean of two neighbours is cos(kπ/16) · X(k) · cos((2m + 1)kπ/8), a 4-point transform in
//! which k and 8 − k fold together with opposite signs. Folding again gives the mean of four. The result differs from
//! averaging only by rounding and clamping. The integers are those of libjpeg's jidctred.c (twice and four times the
//! factors), so levels that OpenSlide downscales with libjpeg are bit-identical too.

use fearless_simd::{Bytes, Simd, SimdBase, i16x16, i16x32, i32x4, i32x8, u8x32, u8x64};

/// Fractional bits of the factors.
const FACTOR_BITS: u32 = 13;
/// Fractional bits kept after the first pass.
const KEPT_BITS: u32 = 2;
/// Right shift after each pass. The extra three bits remove the transform's factor of 8.
const DROPPED: [u32; 2] = [FACTOR_BITS - KEPT_BITS, FACTOR_BITS + KEPT_BITS + 3];

const fn fixed(factor: f64) -> i32 {
    (factor * (1 << FACTOR_BITS) as f64 + if factor < 0.0 { -0.5 } else { 0.5 }) as i32
}

/// Maps a row-major index to a zigzag index.
const RANKS: [u8; 64] = {
    let (mut ranks, mut rank) = ([0; 64], 0);
    while rank < 64 {
        ranks[ZIGZAG[rank] as usize] = rank as u8;
        rank += 1;
    }
    ranks
};

/// The bytes of a [`Block`] in the order of [`row_pairs`].
const PAIRED_BYTES: [u8; 128] = {
    let (mut bytes, mut at) = ([0; 128], 0);
    while at < 128 {
        let position = at / 2;
        bytes[at] = RANKS[position / 2 + position % 2 * 32] * 2 + (at % 2) as u8;
        at += 1;
    }
    bytes
};

/// The quantised coefficients of a block, in zigzag order.
pub(super) type Block = [i16; 64];

/// Quantisation factors in zigzag order. They are unsigned, but the low 16 bits of a product are the same with `i16`.
#[derive(Debug, Clone)]
#[repr(align(64))]
pub(super) struct Quanta(pub(super) [i16; 64]);

/// Returns the dequantised coefficient at a row-major index.
#[inline(always)]
fn coefficient(block: &Block, quanta: &Quanta, natural: usize) -> i32 {
    let rank = usize::from(RANKS[natural]);
    block[rank].wrapping_mul(quanta.0[rank]).into()
}

/// Returns the dequantised coefficients as interleaved rows: 0 and 4, 1 and 5, 2 and 6, 3 and 7.
#[inline(always)]
fn row_pairs<S: Simd>(simd: S, block: &Block, quanta: &Quanta) -> [i16x16<S>; 4] {
    let first = i16x32::from_slice(simd, &block[..32]) * i16x32::from_slice(simd, &quanta.0[..32]);
    let second = i16x32::from_slice(simd, &block[32..]) * i16x32::from_slice(simd, &quanta.0[32..]);
    let (first, second): (u8x64<S>, u8x64<S>) = (first.bitcast(), second.bitcast());
    let upper = simd.concat_swizzle_dyn_u8x64(first, second, u8x64::from_slice(simd, &PAIRED_BYTES[..64]));
    let lower = simd.concat_swizzle_dyn_u8x64(first, second, u8x64::from_slice(simd, &PAIRED_BYTES[64..]));
    let (upper, lower) = (simd.split_i16x32(upper.bitcast()), simd.split_i16x32(lower.bitcast()));
    [upper.0, upper.1, lower.0, lower.1]
}

/// Transforms a block into a square of `8 >> shrink` samples per side, at offset `at` of `plane`.
#[inline(always)]
pub(super) fn samples<S: Simd>(
    simd: S,
    block: &Block,
    quanta: &Quanta,
    shrink: u32,
    plane: &mut [u8],
    at: usize,
    stride: usize,
) {
    match shrink {
        0 => full_size(simd, row_pairs(simd, block, quanta), &mut plane[at..], stride),
        1 => half(simd, row_pairs(simd, block, quanta), &mut plane[at..], stride),
        2 => quarter(block, quanta, &mut plane[at..], stride),
        _ => flat(block[0], quanta, shrink, plane, at, stride),
    }
}

/// Fast path for a DC-only block.
#[inline(always)]
pub(super) fn flat(dc: i16, quanta: &Quanta, shrink: u32, plane: &mut [u8], at: usize, stride: usize) {
    let dc = dc.wrapping_mul(quanta.0[0]);
    let sample = (((i32::from(dc) + 4) >> 3) + 128).clamp(0, 255) as u8;
    let plane = &mut plane[at..];
    match shrink {
        0 => fill::<8>(sample, plane, stride),
        1 => fill::<4>(sample, plane, stride),
        2 => fill::<2>(sample, plane, stride),
        _ => fill::<1>(sample, plane, stride),
    }
}

#[inline(always)]
fn fill<const SIDE: usize>(sample: u8, plane: &mut [u8], stride: usize) {
    for row in 0..SIDE {
        plane[row * stride..][..SIDE].copy_from_slice(&[sample; SIDE]);
    }
}

/// Transforms a block to 8 × 8 samples.
#[inline(always)]
fn full_size<S: Simd>(simd: S, pairs: [i16x16<S>; 4], plane: &mut [u8], stride: usize) {
    let rows = pass(simd, pairs, DROPPED[0]);
    let narrow = |a: i32x8<S>, b: i32x8<S>| simd.saturating_narrow_i32x8(a, b);
    let two = |a: [i16x16<S>; 4]| {
        let ((a, b), (c, d)) = (simd.deinterleave_i16x16(a[0], a[1]), simd.deinterleave_i16x16(a[2], a[3]));
        [a, c, b, d]
    };
    let [a, b, c, d, e, f, g, h] = rows;
    // Rotate each value's 6-bit index (row, column) so that its last two bits come first.
    let pairs = two(two([narrow(a, b), narrow(c, d), narrow(e, f), narrow(g, h)]));
    let [a, b, c, d, e, f, g, h] = pass(simd, pairs, DROPPED[1]);
    let left = simd.saturating_narrow_i16x16(narrow(a, b), narrow(c, d));
    let right = simd.saturating_narrow_i16x16(narrow(e, f), narrow(g, h));
    let (left, right) = simd.interleave_i8x32(left, right);
    let (left, right) = simd.interleave_i8x32(left, right);
    let (upper, lower) = simd.interleave_i8x32(left, right);
    let middle = u8x32::splat(simd, 128);
    let mut samples = [0; 64];
    (upper.bitcast::<u8x32<S>>() ^ middle).store_slice(&mut samples[..32]);
    (lower.bitcast::<u8x32<S>>() ^ middle).store_slice(&mut samples[32..]);
    for (row, samples) in samples.as_chunks::<8>().0.iter().enumerate() {
        plane[row * stride..][..8].copy_from_slice(samples);
    }
}

/// Returns a vector that alternates between two factors.
#[inline(always)]
fn factors<S: Simd>(simd: S, first: i32, second: i32) -> i16x16<S> {
    i32x8::splat(simd, (first & 0xffff) | (second << 16)).bitcast()
}

/// Computes a one-dimensional inverse DCT in each lane. Inputs k and k + 4 are interleaved.
#[inline(always)]
fn pass<S: Simd>(simd: S, [x04, x15, x26, x37]: [i16x16<S>; 4], dropped: u32) -> [i32x8<S>; 8] {
    const F0298: i32 = fixed(0.298_631_336);
    const F0390: i32 = fixed(0.390_180_644);
    const F0541: i32 = fixed(0.541_196_100);
    const F0765: i32 = fixed(0.765_366_865);
    const F0899: i32 = fixed(0.899_976_223);
    const F1175: i32 = fixed(1.175_875_602);
    const F1501: i32 = fixed(1.501_321_110);
    const F1847: i32 = fixed(1.847_759_065);
    const F1961: i32 = fixed(1.961_570_560);
    const F2053: i32 = fixed(2.053_119_869);
    const F2562: i32 = fixed(2.562_915_447);
    const F3072: i32 = fixed(3.072_711_026);
    const ONE: i32 = 1 << FACTOR_BITS;
    let sum = |x: i16x16<S>, first: i32, second: i32| simd.pairwise_dot_product_i16x16(x, factors(simd, first, second));
    let round = 1 << (dropped - 1);
    let (x0, x4) = (sum(x04, ONE, ONE) + round, sum(x04, ONE, -ONE) + round);
    let (high, low) = (sum(x26, F0541 + F0765, F0541), sum(x26, F0541, F0541 - F1847));
    let even = [x0 + high, x4 + low, x4 - low, x0 - high];
    // The stepwise sums of jidctint.c, expanded to one expression per sample.
    let odd = [
        sum(x15, F1501 - F0899 + F1175 - F0390, F1175 - F0390) + sum(x37, F1175, F1175 - F0899),
        sum(x15, F1175, F1175 - F2562) + sum(x37, F3072 - F2562 + F1175 - F1961, F1175 - F1961),
        sum(x15, F1175 - F0390, F2053 - F2562 + F1175 - F0390) + sum(x37, F1175 - F2562, F1175),
        sum(x15, F1175 - F0899, F1175) + sum(x37, F1175 - F1961, F0298 - F0899 + F1175 - F1961),
    ];
    let mut out = [x0; 8];
    for i in 0..4 {
        out[i] = (even[i] + odd[i]) >> dropped;
        out[7 - i] = (even[i] - odd[i]) >> dropped;
    }
    out
}

/// Weights of the odd coefficients in the 4-point transform: cos(kπ/16) · √8 times cos(π/8) or cos(3π/8).
const HALF_ODD: [[i32; 4]; 2] = [
    [fixed(2.562_915_447), fixed(0.899_976_223), fixed(-0.601_344_887), fixed(-0.509_795_579)],
    [fixed(1.061_594_337), fixed(-2.172_734_803), fixed(1.451_774_981), fixed(-0.211_164_243)],
];
/// Twice cos(π/8) and sin(π/8).
const HALF_EVEN: [i32; 2] = [fixed(1.847_759_065), fixed(0.765_366_865)];

/// Transforms eight vectors to four in each lane. A macro, because the first pass has eight lanes and the second four.
macro_rules! half_pass {
    ($x:expr, $dropped:expr) => {{
        let x = $x;
        let dropped = $dropped + 1;
        let dc = (x[0] << (FACTOR_BITS + 1)) + (1 << (dropped - 1));
        let even = x[2] * HALF_EVEN[0] - x[6] * HALF_EVEN[1];
        let [f, g] = HALF_ODD;
        let outer_odd = x[1] * f[0] + x[3] * f[1] + x[5] * f[2] + x[7] * f[3];
        let inner_odd = x[1] * g[0] + x[3] * g[1] + x[5] * g[2] + x[7] * g[3];
        let (outer, inner) = (dc + even, dc - even);
        [
            (outer + outer_odd) >> dropped,
            (inner + inner_odd) >> dropped,
            (inner - inner_odd) >> dropped,
            (outer - outer_odd) >> dropped,
        ]
    }};
}

/// Transforms a block to 4 × 4 samples.
#[inline(always)]
fn half<S: Simd>(simd: S, pairs: [i16x16<S>; 4], plane: &mut [u8], stride: usize) {
    let mut rows = [i32x8::splat(simd, 0); 8];
    for (index, pair) in pairs.into_iter().enumerate() {
        let pair: i32x8<S> = pair.bitcast();
        (rows[index], rows[index + 4]) = (pair << 16 >> 16, pair >> 16);
    }
    let [a, b, c, d] = half_pass!(rows, DROPPED[0]);
    let ((ac, ac_right), (bd, bd_right)) = (simd.interleave_i32x8(a, c), simd.interleave_i32x8(b, d));
    let (left, right) = (simd.interleave_i32x8(ac, bd), simd.interleave_i32x8(ac_right, bd_right));
    let ((x0, x1), (x2, x3)) = (simd.split_i32x8(left.0), simd.split_i32x8(left.1));
    let ((x4, x5), (x6, x7)) = (simd.split_i32x8(right.0), simd.split_i32x8(right.1));
    let columns = half_pass!([x0, x1, x2, x3, x4, x5, x6, x7], DROPPED[1]);
    let (zero, white) = (i32x4::splat(simd, 0), i32x4::splat(simd, 255));
    let mut joined = zero;
    for (shift, column) in [0, 8, 16, 24].into_iter().zip(columns) {
        joined |= (column + 128).max(zero).min(white) << shift;
    }
    let mut lanes = [0; 4];
    joined.store_slice(&mut lanes);
    for (row, lane) in lanes.iter().enumerate() {
        plane[row * stride..][..4].copy_from_slice(&lane.to_le_bytes());
    }
}

/// √32 · cos(kπ/16) · cos(kπ/8) · cos(kπ/4) for k of 1, 3, 5 and 7.
const QUARTER_ODD: [i32; 4] =
    [fixed(3.624_509_785), fixed(-1.272_758_580), fixed(0.850_430_095), fixed(-0.720_959_822)];

/// Transforms a block to 2 × 2 samples.
#[inline(always)]
fn quarter(block: &Block, quanta: &Quanta, plane: &mut [u8], stride: usize) {
    let pass = |dc: i32, odd: [i32; 4], dropped: u32| {
        let dropped = dropped + 2;
        let dc = (dc << (FACTOR_BITS + 2)).wrapping_add(1 << (dropped - 1));
        let odd = odd.iter().zip(QUARTER_ODD).fold(0i32, |sum, (&x, f)| sum.wrapping_add(x.wrapping_mul(f)));
        [dc.wrapping_add(odd) >> dropped, dc.wrapping_sub(odd) >> dropped]
    };
    let mut columns = [[0; 2]; 8];
    for (index, column) in columns.iter_mut().enumerate() {
        let x = |row: usize| coefficient(block, quanta, row * 8 + index);
        *column = pass(x(0), [x(1), x(3), x(5), x(7)], DROPPED[0]);
    }
    for index in 0..2 {
        let x = |column: usize| columns[column][index];
        let pair = pass(x(0), [x(1), x(3), x(5), x(7)], DROPPED[1]);
        plane[index * stride..][..2]
            .copy_from_slice(&pair.map(|sample| sample.saturating_add(128).clamp(0, 255) as u8));
    }
}

/// Maps a zigzag index to a row-major index (T.81, figure A.6).
pub(crate) const ZIGZAG: [u8; 64] = [
    0, 1, 8, 16, 9, 2, 3, 10, 17, 24, 32, 25, 18, 11, 4, 5, 12, 19, 26, 33, 40, 48, 41, 34, 27, 20, 13, 6, 7, 14, 21,
    28, 35, 42, 49, 56, 57, 50, 43, 36, 29, 22, 15, 23, 30, 37, 44, 51, 58, 59, 52, 45, 38, 31, 39, 46, 53, 60, 61, 54,
    47, 55, 62, 63,
];

#[cfg(test)]
mod tests {
    use super::*;
    use fearless_simd::{Level, dispatch};
    use std::f64::consts::{FRAC_1_SQRT_2, PI};

    /// Reference transform (T.81, A.3.3) without rounding.
    fn reference(block: &Block, quanta: &Quanta) -> [[f64; 8]; 8] {
        let scale = |k: usize| if k == 0 { FRAC_1_SQRT_2 } else { 1.0 };
        let cos = |n: usize, k: usize| ((2 * n + 1) as f64 * k as f64 * PI / 16.0).cos();
        let mut samples = [[0.0; 8]; 8];
        for (y, row) in samples.iter_mut().enumerate() {
            for (x, sample) in row.iter_mut().enumerate() {
                let term = |i: usize| {
                    let (v, u) = (i / 8, i % 8);
                    f64::from(coefficient(block, quanta, i)) * scale(u) * scale(v) * cos(x, u) * cos(y, v)
                };
                *sample = (0..64).map(term).sum::<f64>() / 4.0 + 128.0;
            }
        }
        samples
    }

    fn drawn(level: Level, block: &Block, quanta: &Quanta, shrink: u32) -> Vec<u8> {
        let side = 8 >> shrink;
        let mut plane = vec![9; 12 * 8 + 3];
        dispatch!(level, simd => samples(simd, block, quanta, shrink, &mut plane,3, 12));
        let rows = plane[3..].chunks_exact(12).take(side);
        rows.flat_map(|row| row[..side].to_vec()).collect()
    }

    /// Blocks with few or many coefficients, small enough that no sample is clamped.
    fn blocks() -> impl Iterator<Item = (Block, Quanta)> {
        let mut random = 1u32;
        let mut next = move |of: u32| {
            random = random.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            (random >> 8) % of
        };
        (0..400).map(move |index| {
            let (mut block, mut quanta) = ([0i16; 64], Quanta([1; 64]));
            quanta.0.iter_mut().skip(1).for_each(|quantum| *quantum = next(3) as i16 + 1);
            block[0] = next(600) as i16 - 300;
            for _ in 0..index % 40 {
                let natural = next([2, 4, 8][index % 3]) * 8 + next([8, 4, 2][index % 3]);
                let rank = usize::from(RANKS[natural as usize]);
                let limit = 30 / quanta.0[rank];
                if rank > 0 {
                    block[rank] = next(2 * limit as u32 + 1) as i16 - limit;
                }
            }
            (block, quanta)
        })
    }

    #[test]
    fn samples_match_the_reference_at_every_scale() {
        for (block, quanta) in blocks() {
            let reference = reference(&block, &quanta);
            for shrink in 0..=3 {
                let side = 1 << shrink;
                for (index, sample) in drawn(Level::new(), &block, &quanta, shrink).into_iter().enumerate() {
                    let (y, x) = (index / (8 >> shrink) * side, index % (8 >> shrink) * side);
                    let square = (0..side * side).map(|i| reference[y + i / side][x + i % side]);
                    let mean = square.sum::<f64>() / (side * side) as f64;
                    assert!((f64::from(sample) - mean).abs() < 0.6, "{shrink} {index}: {sample}, not {mean}");
                }
            }
        }
    }

    #[test]
    fn the_dc_only_fast_path_matches_the_full_transform() {
        for dc in -3000..3000 {
            let (mut block, mut quanta) = ([0i16; 64], Quanta([99; 64]));
            quanta.0[0] = 3;
            block[0] = dc;
            for shrink in 0..=3 {
                let side = 8 >> shrink;
                let mut plane = vec![9; 8 * 8];
                flat(dc, &quanta, shrink, &mut plane, 0, 8);
                let rows = plane.chunks_exact(8).take(side);
                let flat: Vec<u8> = rows.flat_map(|row| row[..side].to_vec()).collect();
                assert_eq!(flat, drawn(Level::new(), &block, &quanta, shrink), "{dc} {shrink}");
            }
        }
    }

    #[test]
    fn samples_do_not_depend_on_the_processor() {
        for (mut block, mut quanta) in blocks() {
            for shrink in 0..=3 {
                let samples = drawn(Level::new(), &block, &quanta, shrink);
                assert_eq!(drawn(Level::baseline(), &block, &quanta, shrink), samples);
            }
            // Extreme values overflow identically at every SIMD level.
            block.iter_mut().for_each(|x| *x = x.wrapping_mul(1111));
            quanta.0.iter_mut().for_each(|x| *x = x.wrapping_mul(-257));
            for shrink in 0..=3 {
                let samples = drawn(Level::new(), &block, &quanta, shrink);
                assert_eq!(drawn(Level::baseline(), &block, &quanta, shrink), samples);
            }
        }
    }
}

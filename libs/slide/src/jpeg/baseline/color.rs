//! Chroma upsampling and conversion to RGB.
//!
//! The arithmetic follows libjpeg's jdcolor.c and jdsample.c ('fancy' upsampling), so pixels are bit-identical to
//! OpenSlide's.

use fearless_simd::{Bytes, Select, Simd, SimdBase, SimdFrom, i16x16, u8x32, u16x16};

/// Pixels converted per iteration.
const PIXELS: usize = 32;
const FRACTION_BITS: u32 = 16;

const fn fixed(factor: f64) -> i32 {
    (factor * (1 << FRACTION_BITS) as f64 + 0.5) as i32
}

// Large factors have their integer part removed so that they fit in 16 bits.
const RED_OF_CR: i32 = fixed(1.402) - (1 << FRACTION_BITS);
const GREEN_OF_CB: i32 = -fixed(0.34414);
const GREEN_OF_CR: i32 = (1 << FRACTION_BITS) - fixed(0.71414);
const BLUE_OF_CB: i32 = fixed(1.772) - (2 << FRACTION_BITS);

/// Converts a row from YCbCr to RGB. `out` has three bytes per pixel.
#[inline(always)]
pub(super) fn ycbcr<S: Simd>(simd: S, luma: &[u8], blue: &[u8], red: &[u8], out: &mut [u8]) {
    convert_row::<S, true>(simd, [luma, blue, red], out);
}

/// Interleaves rows that are already red, green and blue.
#[inline(always)]
pub(super) fn rgb<S: Simd>(simd: S, red: &[u8], green: &[u8], blue: &[u8], out: &mut [u8]) {
    convert_row::<S, false>(simd, [red, green, blue], out);
}

/// Converts three sample rows in chunks of [`PIXELS`]. The last chunk may overlap the previous one.
#[inline(always)]
fn convert_row<S: Simd, const IS_YCBCR: bool>(simd: S, rows: [&[u8]; 3], out: &mut [u8]) {
    let width = out.len() / 3;
    if width < PIXELS {
        let (mut padded, mut pixels) = ([[0; PIXELS]; 3], [0; 3 * PIXELS]);
        padded.iter_mut().zip(rows).for_each(|(padded, row)| padded[..width].copy_from_slice(&row[..width]));
        convert::<S, IS_YCBCR>(simd, [&padded[0], &padded[1], &padded[2]], &mut pixels);
        return out.copy_from_slice(&pixels[..out.len()]);
    }
    let (first, second, third) = (&rows[0][..width], &rows[1][..width], &rows[2][..width]);
    for chunk in 0..width.div_ceil(PIXELS) {
        let at = (chunk * PIXELS).min(width - PIXELS);
        let samples = [&first[at..][..PIXELS], &second[at..][..PIXELS], &third[at..][..PIXELS]];
        convert::<S, IS_YCBCR>(simd, samples, &mut out[3 * at..][..3 * PIXELS]);
    }
}

#[inline(always)]
fn convert<S: Simd, const IS_YCBCR: bool>(simd: S, [first, second, third]: [&[u8]; 3], out: &mut [u8]) {
    let samples = [u8x32::from_slice(simd, first), u8x32::from_slice(simd, second), u8x32::from_slice(simd, third)];
    interleave(simd, if IS_YCBCR { colors(samples) } else { samples }, out);
}

/// Converts the even and the odd pixels separately, which widens them without shuffles.
#[inline(always)]
fn colors<S: Simd>([luma, blue, red]: [u8x32<S>; 3]) -> [u8x32<S>; 3] {
    let (luma, blue, red): (u16x16<S>, u16x16<S>, u16x16<S>) = (luma.bitcast(), blue.bitcast(), red.bitcast());
    let even = wide_colors((luma & 255).bitcast(), (blue & 255).bitcast(), (red & 255).bitcast());
    let odd = wide_colors((luma >> 8).bitcast(), (blue >> 8).bitcast(), (red >> 8).bitcast());
    [(even[0] | odd[0] << 8).bitcast(), (even[1] | odd[1] << 8).bitcast(), (even[2] | odd[2] << 8).bitcast()]
}

#[inline(always)]
fn wide_colors<S: Simd>(luma: i16x16<S>, blue: i16x16<S>, red: i16x16<S>) -> [i16x16<S>; 3] {
    let (cb, cr) = (blue - 128, red - 128);
    let red = luma + cr + weighted_sum([(cr, RED_OF_CR)]);
    let green = luma - cr + weighted_sum([(cb, GREEN_OF_CB), (cr, GREEN_OF_CR)]);
    let blue = luma + cb + cb + weighted_sum([(cb, BLUE_OF_CB)]);
    let (black, white) = (i16x16::splat(luma.simd, 0), i16x16::splat(luma.simd, 255));
    [red.max(black).min(white), green.max(black).min(white), blue.max(black).min(white)]
}

/// Sums small values times fixed-point factors, and rounds. Multiplies by each byte of a factor, so that 16 bits suffice.
#[inline(always)]
fn weighted_sum<S: Simd, const TERMS: usize>(terms: [(i16x16<S>, i32); TERMS]) -> i16x16<S> {
    let (mut high, mut low) = (i16x16::splat(terms[0].0.simd, 128), i16x16::splat(terms[0].0.simd, 0));
    for (value, factor) in terms {
        high += value * ((factor + 128) >> 8) as i16;
        low += value * i16::from(factor as i8);
    }
    (high + (low >> 8)) >> 8
}

/// Sixteen RGB pixels occupy three pieces of 16 bytes, and each channel has each byte position in exactly one of them. This
/// is the pixel at that position, by channel. Repeated for both halves of the vector.
const SHUFFLES: [[u8; PIXELS]; 3] = {
    let mut shuffles = [[0; PIXELS]; 3];
    let mut at = 0;
    while at < 3 * PIXELS {
        shuffles[at % 3][at % 16 + at / 48 * 16] = (at % 48 / 3) as u8;
        at += 1;
    }
    shuffles
};

/// The channel of each byte of the first piece. The channels of the next piece are one higher.
const CHANNELS: [u8; PIXELS] = {
    let mut channels = [0; PIXELS];
    let mut at = 0;
    while at < PIXELS {
        channels[at] = (at % 16 % 3) as u8;
        at += 1;
    }
    channels
};

#[inline(always)]
fn interleave<S: Simd>(simd: S, mut colors: [u8x32<S>; 3], out: &mut [u8]) {
    for (color, indices) in colors.iter_mut().zip(SHUFFLES) {
        *color = simd.swizzle_dyn_within_blocks_u8x32(*color, u8x32::simd_from(simd, indices));
    }
    let channels = u8x32::simd_from(simd, CHANNELS);
    let (is_first, is_second) = (channels.simd_eq(0), channels.simd_eq(1));
    for piece in 0..3 {
        let bytes = is_first.select(colors[piece], is_second.select(colors[(piece + 1) % 3], colors[(piece + 2) % 3]));
        let (left, right) = simd.split_u8x32(bytes);
        left.store_slice(&mut out[piece * 16..][..16]);
        right.store_slice(&mut out[48 + piece * 16..][..16]);
    }
}

/// Upsamples `near` horizontally by 2. If the vertical neighbour `far` is given, it is blended in with weight 1/4. The
/// inputs have one extra sample at each end.
#[inline(always)]
pub(super) fn upsample_horizontal(near: &[u8], far: Option<&[u8]>, out: &mut [u8]) {
    // Ties round up and down alternately, with libjpeg's bias for each case. Without a neighbour it is scaled by 4.
    let (far, bias) = far.map_or((near, (4, 8)), |far| (far, (8, 7)));
    let len = out.len() / 2;
    if len < PIXELS / 2 {
        return spread(near, far, bias, out);
    }
    // Chunks of constant length are vectorised without a remainder. The last one may overlap the previous one.
    for chunk in 0..len.div_ceil(PIXELS / 2) {
        let at = (chunk * PIXELS / 2).min(len - PIXELS / 2);
        let mut samples = [0; PIXELS];
        spread(&near[at..][..PIXELS / 2 + 2], &far[at..][..PIXELS / 2 + 2], bias, &mut samples);
        out[2 * at..][..PIXELS].copy_from_slice(&samples);
    }
}

/// Produces two samples per column, weighted 3:1 with the left and the right neighbour.
#[inline(always)]
fn spread(near: &[u8], far: &[u8], (left_bias, right_bias): (u16, u16), out: &mut [u8]) {
    let column = |index: usize| 3 * u16::from(near[index]) + u16::from(far[index]);
    for (index, pair) in out.as_chunks_mut::<2>().0.iter_mut().enumerate() {
        let own = 3 * column(index + 1);
        let (left, right) = ((own + column(index) + left_bias) >> 4, (own + column(index + 2) + right_bias) >> 4);
        // Both are below 256. Storing them as one `u16` avoids a shuffle.
        *pair = (left | (right << 8)).to_le_bytes();
    }
}

/// Blends a row 3:1 with its neighbour. `lower` is true if the neighbour is the row below.
#[inline(always)]
pub(super) fn upsample_vertical(near: &[u8], far: &[u8], lower: bool, out: &mut [u8]) {
    let round = if lower { 2 } else { 1 };
    for ((out, &near), &far) in out.iter_mut().zip(near).zip(far) {
        *out = ((3 * u16::from(near) + u16::from(far) + round) >> 2) as u8;
    }
}

/// The mean of two rows.
#[inline(always)]
pub(super) fn mean(a: &[u8], b: &[u8], out: &mut [u8]) {
    for ((out, &a), &b) in out.iter_mut().zip(a).zip(b) {
        *out = (u16::from(a) + u16::from(b)).div_ceil(2) as u8;
    }
}

/// The mean of pairs in a row.
#[inline(always)]
pub(super) fn mean_of_pairs(row: &[u8], out: &mut [u8]) {
    for (out, &[a, b]) in out.iter_mut().zip(row.as_chunks::<2>().0) {
        *out = (u16::from(a) + u16::from(b)).div_ceil(2) as u8;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fearless_simd::{Level, dispatch};

    /// Reference conversion in 32-bit integers, as in jdcolor.c.
    fn reference([y, cb, cr]: [u8; 3]) -> [u8; 3] {
        let (y, cb, cr) = (i32::from(y), i32::from(cb) - 128, i32::from(cr) - 128);
        let round = |sum: i32| (sum + (1 << (FRACTION_BITS - 1))) >> FRACTION_BITS;
        let green = -fixed(0.34414) * cb - fixed(0.71414) * cr;
        [y + round(fixed(1.402) * cr), y + round(green), y + round(fixed(1.772) * cb)].map(|x| x.clamp(0, 255) as u8)
    }

    #[test]
    fn colours_are_those_of_libjpeg_for_every_chroma() {
        let all: Vec<u8> = (0..=255).collect();
        for luma in [0, 1, 77, 128, 254, 255] {
            for cb in 0..=255 {
                let mut out = [0; 3 * 256];
                dispatch!(Level::new(), simd => ycbcr(simd, &[luma; 256], &[cb; 256], &all, &mut out));
                for (cr, pixel) in (0..=255).zip(out.as_chunks::<3>().0) {
                    assert_eq!(*pixel, reference([luma, cb, cr]), "{luma} {cb} {cr}");
                }
            }
        }
    }

    #[test]
    fn rows_of_every_width_are_converted_exactly() {
        let rows: [Vec<u8>; 3] = [3, 5, 7].map(|step| (0..200u8).map(|i| i.wrapping_mul(step)).collect());
        for level in [Level::new(), Level::baseline()] {
            for width in 0..130 {
                let mut out = vec![9; 3 * width];
                dispatch!(level, simd => rgb(simd, &rows[0], &rows[1], &rows[2], &mut out));
                let expected: Vec<u8> = (0..width).flat_map(|i| [rows[0][i], rows[1][i], rows[2][i]]).collect();
                assert_eq!(out, expected, "{width}");
                dispatch!(level, simd => ycbcr(simd, &rows[0], &rows[1], &rows[2], &mut out));
                let expected: Vec<u8> =
                    (0..width).flat_map(|i| reference([rows[0][i], rows[1][i], rows[2][i]])).collect();
                assert_eq!(out, expected, "{width}");
            }
        }
    }
}

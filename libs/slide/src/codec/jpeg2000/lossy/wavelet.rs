//! The inverse 9-7 wavelet (ISO/IEC 15444-1, annex F). The loops are simple so that the compiler vectorises them.

use super::parameters::Component;

/// Factors of the lifting steps, which change the even and the odd samples in turn.
const LIFTS: [f32; 4] = [-0.443_506_87, -0.882_911_1, 0.052_980_118, 1.586_134_3];
/// The standard's K and 2 / K. The second is OpenJPEG's approximation, with which the pixels equal OpenSlide's.
const SCALES: [f32; 2] = [1.230_174_1, 1.625_732_4];

/// Returns the length of the scratch space for an image of this size.
pub(super) fn scratch_len([width, height]: [usize; 2]) -> usize {
    (width + 3) * height
}

/// Turns a component's coefficients into its samples.
#[inline(always)]
pub(super) fn synthesise(values: &mut [f32], component: &Component<'_>, levels: usize, scratch: &mut [f32]) {
    let [stride, _] = component.size_at(0);
    for reduction in (0..levels).rev() {
        let [width, height] = component.size_at(reduction);
        let rows = &mut values[..stride * height];
        synthesise_across(rows, stride, width, scratch);
        // Each step follows one row behind the one before, so that the rows are still in the cache.
        for front in (0..height + LIFTS.len()).step_by(2).filter(|_| height > 1) {
            for (step, factor) in LIFTS.into_iter().enumerate() {
                if let Some(y) = front.checked_sub(step).filter(|y| *y < height) {
                    let (before, rest) = rows.split_at_mut(y * stride);
                    let (row, after) = rest.split_at_mut(stride);
                    let above = if y > 0 { &before[before.len() - stride..] } else { &*after };
                    lift(&mut row[..width], above, if after.is_empty() { above } else { after }, factor);
                }
            }
        }
    }
}

/// Transforms each row. Also interleaves and scales the low and the high rows for the vertical transform.
#[inline(always)]
fn synthesise_across(rows: &mut [f32], stride: usize, width: usize, scratch: &mut [f32]) {
    let (height, low_len, high_len) = (rows.len() / stride, width.div_ceil(2), width / 2);
    let scales = |len: usize| if len > 1 { SCALES } else { [1.0; 2] };
    // Each half of a row gets one more place for a mirrored sample: the low half at its end, the high one at its start. A
    // lifting step is then one long loop over all rows.
    let padded = low_len + 1;
    let (low, high) = scratch[..2 * padded * height].split_at_mut(padded * height);
    for (y, (low, high)) in low.chunks_exact_mut(padded).zip(high.chunks_exact_mut(padded)).enumerate() {
        let halves = rows[(y / 2 + y % 2 * height.div_ceil(2)) * stride..][..width].split_at(low_len);
        low.iter_mut().zip(halves.0).for_each(|(to, value)| *to = value * scales(width)[0]);
        high[1..].iter_mut().zip(halves.1).for_each(|(to, value)| *to = value * SCALES[1]);
    }
    for &[even, odd] in LIFTS.as_chunks().0.iter().filter(|_| width > 1) {
        high.chunks_exact_mut(padded).for_each(|row| (row[0], row[low_len]) = (row[1], row[high_len]));
        lift(low, high, &high[1..], even);
        low.chunks_exact_mut(padded).for_each(|row| row[low_len] = row[low_len - 1]);
        lift(&mut high[1..], low, &low[1..], odd);
    }
    let halves = low.chunks_exact(padded).zip(high.chunks_exact(padded));
    for (y, (row, (low, high))) in rows.chunks_exact_mut(stride).zip(halves).enumerate() {
        let ((pairs, rest), scale) = (row[..width].as_chunks_mut(), scales(height)[y % 2]);
        rest.fill(low[low_len - 1] * scale);
        for ((pair, low), high) in pairs.iter_mut().zip(low).zip(&high[1..]) {
            *pair = [low * scale, high * scale];
        }
    }
}

#[inline(always)]
fn lift(values: &mut [f32], first: &[f32], second: &[f32], factor: f32) {
    for ((value, first), second) in values.iter_mut().zip(first).zip(second) {
        *value += (first + second) * factor;
    }
}

//! Corrects decoded samples to match OpenJPEG's irreversible 9-7 wavelet (ISO/IEC 15444-1, annex F), and so OpenSlide's
//! pixels.
//!
//! OpenJPEG scales the high bands by 1.625732422 (`two_invK` in dwt.c), an approximation of 2/K. This makes them 33 ppm
//! too small in each direction, so about one sample in a thousand rounds differently. This module computes the
//! difference, which is subtracted before rounding.

use fearless_simd::{Level, Simd, SimdBase, dispatch, f32x8};

/// Lifting factors of the forward transform, starting with the odd samples.
const LIFTS: [f32; 4] = [-1.586_134_3, -0.052_980_12, 0.882_911_1, 0.443_506_85];
/// Relative error of OpenJPEG's high bands: 1 - 1.230174105 · 1.625732422 / 2.
const HIGH_BAND_ERROR: f32 = 3.303_64e-5;

/// Buffers for computing the difference between exact samples and OpenJPEG's.
#[derive(Default)]
pub(super) struct WaveletCorrection {
    /// The image followed by its successive low bands.
    bands: Vec<Band>,
}

#[derive(Default)]
struct Band {
    samples: Vec<f32>,
    width: usize,
}

impl WaveletCorrection {
    /// Returns the amount to subtract from each sample. `samples` is row-major and must start at even grid coordinates.
    /// `levels` is the number of decomposition levels.
    pub(super) fn compute(&mut self, samples: &[f32], width: usize, levels: u8) -> &[f32] {
        self.bands.resize_with(usize::from(levels) + 1, Band::default);
        let [image, lower @ ..] = self.bands.as_mut_slice() else { return &[] };
        image.width = width;
        image.samples.clear();
        image.samples.extend_from_slice(samples);
        if width > 0 {
            high_bands(image, lower);
        }
        &image.samples
    }
}

/// Replaces the samples with the error that their high bands contribute. `lower` is scratch space for the low bands.
fn high_bands(image: &mut Band, lower: &mut [Band]) {
    let Band { samples, width } = image;
    let Some((low, lower)) = lower.split_first_mut().filter(|_| samples.len() > 1) else {
        // The lowest band has no error.
        return samples.fill(0.0);
    };
    dispatch!(Level::new(), simd => transform(simd, samples, *width));
    low.width = width.div_ceil(2);
    low.samples.clear();
    for row in samples.chunks_exact(*width).step_by(2) {
        low.samples.extend_from_slice(&row[..low.width]);
    }
    high_bands(low, lower);
    let mut low_rows = low.samples.chunks_exact(low.width);
    for (index, row) in samples.chunks_exact_mut(*width).enumerate() {
        let (left, right) = row.split_at_mut(low.width);
        let error = HIGH_BAND_ERROR * (index % 2) as f32;
        right.iter_mut().for_each(|sample| *sample *= error + HIGH_BAND_ERROR);
        match index % 2 {
            0 => left.iter_mut().zip(low_rows.next().unwrap_or_default()).for_each(|(to, from)| *to = *from),
            _ => left.iter_mut().for_each(|sample| *sample *= error),
        }
    }
    dispatch!(Level::new(), simd => inverse_transform(simd, samples, *width));
}

/// Forward transform. Low-pass output goes to the even rows and the first half of each row.
#[inline(always)]
fn transform<S: Simd>(simd: S, samples: &mut [f32], width: usize) {
    for (step, factor) in LIFTS.into_iter().enumerate() {
        lift_rows(simd, samples, width, 1 - step % 2, factor);
    }
    let mut deinterleaved = vec![0.0; width];
    for row in samples.chunks_exact_mut(width).filter(|row| row.len() > 1) {
        let (low, high) = deinterleaved.split_at_mut(width.div_ceil(2));
        let (pairs, rest) = row.as_chunks::<2>();
        low.iter_mut().zip(&mut *high).zip(pairs).for_each(|((low, high), pair)| [*low, *high] = *pair);
        low.iter_mut().skip(pairs.len()).zip(rest).for_each(|(low, rest)| *low = *rest);
        for (step, factor) in LIFTS.into_iter().enumerate() {
            lift_halves(simd, low, high, 1 - step % 2, factor);
        }
        row.copy_from_slice(&deinterleaved);
    }
}

/// Inverse transform.
#[inline(always)]
fn inverse_transform<S: Simd>(simd: S, bands: &mut [f32], width: usize) {
    let mut deinterleaved = vec![0.0; width];
    for row in bands.chunks_exact_mut(width).filter(|row| row.len() > 1) {
        deinterleaved.copy_from_slice(row);
        let (low, high) = deinterleaved.split_at_mut(width.div_ceil(2));
        for (step, factor) in LIFTS.into_iter().enumerate().rev() {
            lift_halves(simd, low, high, 1 - step % 2, -factor);
        }
        let (pairs, rest) = row.as_chunks_mut::<2>();
        let (low_pairs, low_rest) = low.split_at(pairs.len());
        pairs.iter_mut().zip(low_pairs.iter().zip(high)).for_each(|(pair, (low, high))| *pair = [*low, *high]);
        rest.iter_mut().zip(low_rest).for_each(|(rest, low)| *rest = *low);
    }
    for (step, factor) in LIFTS.into_iter().enumerate().rev() {
        lift_rows(simd, bands, width, 1 - step % 2, -factor);
    }
}

/// Applies one vertical lifting step to every second row, starting at `first` (0 or 1). Mirrors at the edges.
#[inline(always)]
fn lift_rows<S: Simd>(simd: S, samples: &mut [f32], width: usize, first: usize, factor: f32) {
    let height = samples.len() / width;
    if height < 2 {
        return;
    }
    for row in (first..height).step_by(2) {
        let (before, rest) = samples.split_at_mut(row * width);
        let (target, after) = rest.split_at_mut(width);
        let above = before.len().checked_sub(width).map(|start| &before[start..]);
        let below = after.get(..width);
        let Some((above, below)) = above.or(below).zip(below.or(above)) else { return };
        lift(simd, target, above, below, factor);
    }
}

/// Applies one horizontal lifting step to a deinterleaved row, in which `high[i]` is between `low[i]` and `low[i + 1]`.
#[inline(always)]
fn lift_halves<S: Simd>(simd: S, low: &mut [f32], high: &mut [f32], first: usize, factor: f32) {
    let (target, other) = match first {
        0 => {
            let Some((target, rest)) = low.split_first_mut() else { return };
            *target += factor * 2.0 * high.first().copied().unwrap_or_default();
            (rest, high)
        }
        _ => (high, low),
    };
    lift(simd, target, other, other.get(1..).unwrap_or_default(), factor);
    if target.len() == other.len()
        && let Some((target, other)) = target.last_mut().zip(other.last())
    {
        *target += factor * 2.0 * other;
    }
}

/// Lifts the samples that have neighbours on both sides.
#[inline(always)]
fn lift<S: Simd>(simd: S, target: &mut [f32], before: &[f32], after: &[f32], factor: f32) {
    let len = target.len().min(before.len()).min(after.len());
    let (target, target_rest) = target[..len].as_chunks_mut::<8>();
    let (before, before_rest) = before[..len].as_chunks::<8>();
    let (after, after_rest) = after[..len].as_chunks::<8>();
    for ((target, before), after) in target.iter_mut().zip(before).zip(after) {
        let around = f32x8::from_slice(simd, before) + f32x8::from_slice(simd, after);
        (f32x8::from_slice(simd, target) + around * factor).store_slice(target);
    }
    for ((target, before), after) in target_rest.iter_mut().zip(before_rest).zip(after_rest) {
        *target += factor * (before + after);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Generates coefficients from -100 to 100 using `number`.
    fn bands(width: usize, height: usize, number: impl Fn(usize) -> usize) -> Vec<f32> {
        (0..width * height).map(|index| number(index) as f32 % 201.0 - 100.0).collect()
    }

    #[test]
    fn the_transform_round_trips() {
        for (width, height) in [(1, 1), (1, 7), (8, 1), (2, 2), (3, 2), (9, 5), (16, 12), (31, 17)] {
            let samples = bands(width, height, |index| index * 7919 + index * index);
            let mut there_and_back = samples.clone();
            dispatch!(Level::new(), simd => {
                transform(simd, &mut there_and_back, width);
                inverse_transform(simd, &mut there_and_back, width);
            });
            let off = samples.iter().zip(&there_and_back).map(|(a, b)| (a - b).abs()).fold(0.0, f32::max);
            assert!(off < 1e-3, "{width} × {height}: {off}");
        }
    }

    #[test]
    fn a_uniform_image_needs_no_correction() {
        for (width, height, levels) in [(1, 1, 5), (7, 3, 2), (64, 48, 5)] {
            let mut memory = WaveletCorrection::default();
            let excess = memory.compute(&vec![201.0; width * height], width, levels);
            assert!(
                excess.len() == width * height && excess.iter().all(|error| error.abs() < 1e-6),
                "{width} × {height}"
            );
        }
    }

    /// Reconstructs samples from all levels, scaling the high bands by `high`.
    fn synthesised(bands: &[Vec<f32>], sizes: &[(usize, usize)], high: f32) -> Vec<f32> {
        let mut low = bands.last().unwrap().clone();
        for (band, &(width, _)) in bands.iter().zip(sizes).rev().skip(1) {
            let mut band = band.clone();
            let low_width = width.div_ceil(2);
            for (index, sample) in band.iter_mut().enumerate() {
                let (column, row) = (index % width, index / width);
                *sample *= if column >= low_width { high } else { 1.0 } * if row % 2 > 0 { high } else { 1.0 };
                if column < low_width && row % 2 == 0 {
                    *sample = low[row / 2 * low_width + column];
                }
            }
            dispatch!(Level::new(), simd => inverse_transform(simd, &mut band, width));
            low = band;
        }
        low
    }

    #[test]
    fn high_bands_are_corrected_at_every_level_and_diagonal_bands_twice() {
        let mut memory = WaveletCorrection::default();
        for sizes in [&[(33, 20), (17, 10), (9, 5), (5, 3)][..], &[(16, 16), (8, 8)], &[(1, 9), (1, 5)]] {
            let bands: Vec<_> = sizes
                .iter()
                .map(|&(width, height)| bands(width, height, |index| index * 6151 + index * index))
                .collect();
            let width = sizes[0].0;
            let samples = synthesised(&bands, sizes, 1.0);
            // Exaggerate the error so that it is well above float precision.
            let theirs = synthesised(&bands, sizes, 1.0 - HIGH_BAND_ERROR * 100.0);
            let excess = memory.compute(&samples, width, sizes.len() as u8 - 1);
            let off =
                samples.iter().zip(excess).zip(&theirs).map(|((ours, error), theirs)| ours - error * 100.0 - theirs);
            let off = off.map(f32::abs).fold(0.0, f32::max);
            assert!(off < 0.02, "{sizes:?}: {off}");
        }
    }
}

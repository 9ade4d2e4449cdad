//! Local contrast: each smoothed pixel minus the mean of its surroundings.

use fearless_simd::{Level, dispatch};
use std::ops::Range;

/// Radius of the surroundings. The resulting 25 µm square is larger than any nucleus.
pub(super) const SURROUNDINGS: usize = 12;
const SIDE: usize = 2 * SURROUNDINGS + 1;
/// Radius of the smoothing kernel 1, 4, 6, 4, 1.
const SMOOTH: usize = 2;

/// Contrast filter with reusable buffers.
#[derive(Debug, Default)]
pub(super) struct Contrast {
    /// Higher pixels count as this in the surroundings.
    surroundings_max: u8,
    /// Sums over [`SIDE`] rows for each column, including the margins.
    sums: Vec<u16>,
    /// The sums divided by four, so that adding them horizontally cannot overflow. `eights` sums eight neighbours.
    ones: Vec<u16>,
    eights: Vec<u16>,
    /// The vertically smoothed row, including the margins.
    smoothed: Vec<u16>,
    contrast: Vec<u8>,
}

impl Contrast {
    pub(super) fn new(surroundings_max: u8) -> Self {
        Self { surroundings_max, ..Self::default() }
    }

    /// Returns the contrast in `columns` × `rows`, in half units of the input. The image is `stride` pixels wide and
    /// must extend [`SURROUNDINGS`] beyond the region on each side.
    pub(super) fn of(&mut self, pixels: &[u8], stride: usize, columns: Range<usize>, rows: Range<usize>) -> &mut [u8] {
        // Plain integer loops auto-vectorise, with identical results at any SIMD width.
        dispatch!(Level::new(), _ => self.fill(pixels, stride, columns, rows));
        &mut self.contrast
    }

    #[inline(always)]
    fn fill(&mut self, pixels: &[u8], stride: usize, columns: Range<usize>, rows: Range<usize>) {
        let (width, max) = (columns.len(), self.surroundings_max);
        let around = columns.start - SURROUNDINGS..columns.end + SURROUNDINGS;
        let row = |row: usize| &pixels[row * stride..][around.clone()];
        self.sums.clear();
        self.sums.resize(around.len(), 0);
        for above in rows.start - SURROUNDINGS..rows.start + SURROUNDINGS {
            self.sums.iter_mut().zip(row(above)).for_each(|(sum, &pixel)| *sum += u16::from(pixel.min(max)));
        }
        self.smoothed.resize(width + 2 * SMOOTH, 0);
        self.ones.resize(around.len(), 0);
        self.eights.resize(around.len(), 0);
        self.contrast.resize(width * rows.len(), 0);
        for (y, contrast) in rows.zip(self.contrast.chunks_exact_mut(width)) {
            self.sums.iter_mut().zip(row(y + SURROUNDINGS)).for_each(|(sum, &pixel)| *sum += u16::from(pixel.min(max)));
            partial_sums(&self.sums, &mut self.ones, &mut self.eights);
            self.sums.iter_mut().zip(row(y - SURROUNDINGS)).for_each(|(sum, &pixel)| *sum -= u16::from(pixel.min(max)));

            let near = |down: usize| &row(y + down - SMOOTH)[SURROUNDINGS - SMOOTH..][..width + 2 * SMOOTH];
            smooth_vertically([near(0), near(1), near(2), near(3), near(4)], &mut self.smoothed);
            let near = |right: usize| &self.smoothed[right..][..width];
            let around = [&self.eights[..], &self.eights[8..], &self.eights[16..], &self.ones[24..]];
            subtract_mean([near(0), near(1), near(2), near(3), near(4)], around, contrast);
        }
    }
}

/// Divides the sums by four into `ones`, and sums each run of eight into `eights`.
#[inline(always)]
fn partial_sums(sums: &[u16], ones: &mut [u16], eights: &mut [u16]) {
    for ((one, eight), sum) in ones.iter_mut().zip(eights.iter_mut()).zip(sums) {
        *one = (sum + 2) / 4;
        *eight = *one;
    }
    for step in [1, 2, 4] {
        for at in 0..eights.len() - step {
            eights[at] += eights[at + step];
        }
    }
}

#[inline(always)]
fn smooth_vertically(rows: [&[u8]; 5], out: &mut [u16]) {
    let [a, b, c, d, e] = rows.map(|row| &row[..out.len()]);
    for (x, out) in out.iter_mut().enumerate() {
        let [a, b, c, d, e] = [a[x], b[x], c[x], d[x], e[x]].map(u16::from);
        *out = a + e + 4 * (b + d) + 6 * c;
    }
}

#[inline(always)]
fn subtract_mean(columns: [&[u16]; 5], around: [&[u16]; 4], out: &mut [u8]) {
    // Scales a quarter of a box sum to a mean in 1/256 units, matching the smoothed values.
    const SCALE: u32 = ((4 * 256) << 15) / (SIDE * SIDE) as u32;
    let [a, b, c, d, e] = columns.map(|column| &column[..out.len()]);
    let [first, second, third, last] = around.map(|sums| &sums[..out.len()]);
    for (x, out) in out.iter_mut().enumerate() {
        let smooth = a[x] + e[x] + 4 * (b[x] + d[x]) + 6 * c[x];
        let mean = (u32::from(first[x] + second[x] + third[x] + last[x]) * SCALE) >> 15;
        *out = (smooth.saturating_sub(mean as u16) >> 7).min(255) as u8;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contrast_is_the_smoothed_pixel_minus_the_local_mean() {
        let (width, height) = (70, 60);
        let pixels: Vec<u8> = (0..width * height).map(|at: usize| (at * at / 7 % 256) as u8).collect();
        let (columns, rows) = (15..50, 12..47);
        let mut contrast = Contrast::new(u8::MAX);
        contrast.of(&[255; 70 * 60], width, columns.clone(), rows.clone());
        let found = contrast.of(&pixels, width, columns.clone(), rows.clone()).to_vec();
        let at = |x: usize, y: usize| f64::from(pixels[y * width + x]);
        for (index, found) in found.into_iter().enumerate() {
            let (x, y) = (columns.start + index % columns.len(), rows.start + index / columns.len());
            let weights = [1.0, 4.0, 6.0, 4.0, 1.0];
            let near = (0..25).map(|i| weights[i % 5] * weights[i / 5] * at(x + i % 5 - 2, y + i / 5 - 2)).sum::<f64>();
            let around = (0..625).map(|i| at(x + i % 25 - 12, y + i / 25 - 12)).sum::<f64>();
            let exact = (2.0 * (near / 256.0 - around / 625.0)).clamp(0.0, 255.0);
            assert!((f64::from(found) - exact).abs() < 1.1, "{x}, {y}: {found} is not {exact}");
        }
        assert!(contrast.of(&[255; 70 * 60], width, columns, rows).iter().all(|&contrast| contrast == 0));
    }
}

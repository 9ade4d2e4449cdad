//! Measures the blobs of a watershed: centre, outline and stains.

use super::watershed::BlobDetector;
use crate::nucleus::{RAYS, STEPS_PER_PIXEL};

/// Maximum radius of a nucleus around its peak, in pixels. Anything beyond it is ignored.
pub(super) const NUCLEUS_RADIUS: usize = 12;

/// The outline lies where the contrast has fallen to this share of the peak.
const EDGE_SHARE: f32 = 0.3;
/// In pixels.
const RAY_STEP: f32 = 0.5;

/// Sums over the pixels inside a blob's outline.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct BlobSums {
    pub(super) pixels: u32,
    position: [usize; 2],
    pub(super) stains: [i32; 3],
}

impl BlobSums {
    /// Whole numbers are the centres of pixels.
    pub(super) fn centre(&self) -> [f32; 2] {
        self.position.map(|sum| sum as f32 / self.pixels as f32)
    }
}

/// An image of contrasts in which blobs have been found.
pub(super) struct BlobImage<'a> {
    pub(super) contrast: &'a [u8],
    pub(super) width: usize,
    pub(super) blobs: &'a BlobDetector,
}

impl BlobImage<'_> {
    /// The column and row of a blob's peak.
    pub(super) fn peak(&self, blob: usize) -> [usize; 2] {
        let at = self.blobs.peaks[blob];
        [at % self.width, at / self.width]
    }

    fn edge(&self, blob: usize) -> f32 {
        EDGE_SHARE * f32::from(self.contrast[self.blobs.peaks[blob]])
    }

    pub(super) fn sums(&self, stains_at: impl Fn([usize; 2]) -> [i32; 3]) -> Vec<BlobSums> {
        let mut all = vec![BlobSums::default(); self.blobs.peaks.len()];
        for (at, blob) in self.blobs.pixels().filter(|(at, blob)| f32::from(self.contrast[*at]) >= self.edge(*blob)) {
            let (pixel, peak) = ([at % self.width, at / self.width], self.peak(blob));
            if pixel.iter().zip(peak).all(|(at, peak)| at.abs_diff(peak) < NUCLEUS_RADIUS) {
                let sums = &mut all[blob];
                sums.pixels += 1;
                sums.position.iter_mut().zip(pixel).for_each(|(sum, at)| *sum += at);
                sums.stains.iter_mut().zip(stains_at(pixel)).for_each(|(sum, amount)| *sum += amount);
            }
        }
        all
    }

    /// Follows each ray until the contrast has faded or another blob begins.
    pub(super) fn radii(&self, blob: usize, [x, y]: [f32; 2]) -> [u8; RAYS.len()] {
        let edge = self.edge(blob);
        RAYS.map(|[across, down]| {
            let is_inside = |radius: f32| self.contrast_of(blob, x + radius * across, y + radius * down) >= Some(edge);
            let mut outside = 1.0;
            while outside < NUCLEUS_RADIUS as f32 && is_inside(outside) {
                outside += RAY_STEP;
            }
            ((outside - RAY_STEP / 2.0) * f32::from(STEPS_PER_PIXEL)) as u8
        })
    }

    /// Interpolates the contrast. There is none outside the image and in other blobs.
    fn contrast_of(&self, blob: usize, x: f32, y: f32) -> Option<f32> {
        let (column, row) = (x as usize, y as usize);
        let square = self.contrast.get(row * self.width + column..)?.get(..self.width + 2)?;
        let nearest = (y + 0.5) as usize * self.width + (x + 0.5) as usize;
        if x.min(y) < 0.0 || column + 1 >= self.width || self.blobs.blob_at(nearest).is_some_and(|other| other != blob)
        {
            return None;
        }
        let between = |from: f32, to: f32, share: f32| from + (to - from) * share;
        let [upper, lower] =
            [0, self.width].map(|at| between(square[at].into(), square[at + 1].into(), x - column as f32));
        Some(between(upper, lower, y - row as f32))
    }
}

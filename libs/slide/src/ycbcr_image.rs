//! An image as most JPEG files store it: a plane of luma, and two planes of chroma with half the columns and rows.

use std::{cell::Cell, ops::Range};

/// Width and height of an MCU in pixels.
pub(crate) const MCU_SIDE: usize = 16;
/// Maximum size in bytes of the buffer that a thread keeps for reuse.
const RECYCLED_LEN_MAX: usize = 4 << 20;

thread_local! {
    static RECYCLED: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// YCbCr 4:2:0 samples. The rows of Cb and Cr are stored side by side below those of Y, so all have the same stride.
pub(crate) struct YCbCrImage {
    width: usize,
    height: usize,
    samples: Vec<u8>,
}

impl YCbCrImage {
    /// Creates an image of `columns` × `rows` MCUs. Its samples are left over from this thread's last image, so only
    /// those that have been written may be read.
    pub(crate) fn recycled(columns: usize, rows: usize) -> Self {
        let (width, height, mut samples) = (columns * MCU_SIDE, rows * MCU_SIDE, RECYCLED.take());
        samples.resize(samples.len().max(width * height * 3 / 2), 0);
        Self { width, height, samples }
    }

    pub(crate) fn stride(&self) -> usize {
        self.width
    }

    /// Returns the samples from a position in a plane on.
    #[inline(always)]
    pub(crate) fn samples(&self, plane: usize, position: (usize, usize)) -> &[u8] {
        &self.samples[self.offset(plane, position)..]
    }

    #[inline(always)]
    pub(crate) fn samples_mut(&mut self, plane: usize, position: (usize, usize)) -> &mut [u8] {
        let offset = self.offset(plane, position);
        &mut self.samples[offset..]
    }

    #[inline(always)]
    fn offset(&self, plane: usize, (x, y): (usize, usize)) -> usize {
        let (left, top) = if plane == 0 { (0, 0) } else { ((plane - 1) * self.width / 2, self.height) };
        (top + y) * self.width + left + x
    }

    /// Repeats the last column and row of an area up to the right and bottom edges of the image.
    pub(crate) fn extend(&mut self, columns: &Range<usize>, rows: &Range<usize>) {
        for (plane, step) in [1, 2, 2].into_iter().enumerate() {
            let (width, height) = (self.width / step, self.height / step);
            let (last_column, last_row) = ((columns.end - 1) / step, (rows.end - 1) / step);
            for y in rows.start / step..=last_row {
                let row = &mut self.samples_mut(plane, (0, y))[last_column..width];
                row.fill(row[0]);
            }
            let last = self.offset(plane, (0, last_row));
            for y in last_row + 1..height {
                let to = self.offset(plane, (0, y));
                self.samples.copy_within(last..last + width, to);
            }
        }
    }
}

impl Drop for YCbCrImage {
    fn drop(&mut self) {
        if self.samples.len() <= RECYCLED_LEN_MAX {
            RECYCLED.set(std::mem::take(&mut self.samples));
        }
    }
}

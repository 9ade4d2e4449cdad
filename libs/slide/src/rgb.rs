//! The RGB image type in which the crate returns all pixels.

use fearless_simd::{Level, dispatch};
use image::{DynamicImage, RgbImage, metadata::Orientation};
use std::cell::Cell;

/// Maximum size in bytes of the buffer that a thread keeps for reuse.
const RECYCLED_LEN_MAX: usize = 4 << 20;

thread_local! {
    /// Buffer of an image that this thread has recycled.
    static RECYCLED: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// 8-bit RGB pixels, rows top to bottom, no padding: `3 * width * height` bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rgb {
    /// Width in pixels.
    pub width: u32,
    /// Height in pixels.
    pub height: u32,
    /// Red, green, blue of each pixel.
    pub data: Vec<u8>,
}

impl Rgb {
    /// Replaces the contents of `planes` with all red samples, then all green, then all blue.
    pub fn split_into_planes(&self, planes: &mut Vec<u8>) {
        let (pixels, _) = self.data.as_chunks::<3>();
        planes.resize(self.data.len(), 0);
        let (red, rest) = planes.split_at_mut(pixels.len());
        let (green, blue) = rest.split_at_mut(pixels.len());
        dispatch!(Level::new(), _ => split_colours(pixels, red, green, blue));
    }

    /// Creates a white image, the colour of glass without tissue.
    pub fn white(width: u32, height: u32) -> Self {
        Self { width, height, data: vec![255; width as usize * height as usize * 3] }
    }

    /// Creates a white image in this thread's [recycled](Self::done) buffer, if that is large enough.
    pub(crate) fn white_recycled(width: u32, height: u32) -> Self {
        let buffer = RECYCLED.take();
        if buffer.capacity() < width as usize * height as usize * 3 {
            RECYCLED.set(buffer);
            return Self::white(width, height);
        }
        let mut image = Self { width: 0, height: 0, data: buffer };
        image.reset(width, height);
        image
    }

    /// Recycles the buffer for the next image that this thread renders, if it is at most 4 MiB.
    ///
    /// Large allocations return to the operating system when freed, and their pages must be zeroed before reuse. That
    /// takes about as long as rendering an image.
    pub fn done(self) {
        let buffer = RECYCLED.take();
        let is_better = (buffer.capacity()..=RECYCLED_LEN_MAX).contains(&self.data.capacity());
        RECYCLED.set(if is_better { self.data } else { buffer });
    }

    /// Resizes the image and fills it with white, reusing its buffer.
    pub(crate) fn reset(&mut self, width: u32, height: u32) {
        (self.width, self.height) = (width, height);
        self.data.clear();
        self.data.resize(width as usize * height as usize * 3, 255);
    }

    /// Copies a rectangle of `size` from `from_at` in `from` to `at` in this image. All pairs are (x, y). The rectangle
    /// is clipped to both images.
    pub fn paste(&mut self, at: (u32, u32), from: &Self, from_at: (u32, u32), size: (u32, u32)) {
        let width = size.0.min(self.width.saturating_sub(at.0)).min(from.width.saturating_sub(from_at.0));
        let height = size.1.min(self.height.saturating_sub(at.1)).min(from.height.saturating_sub(from_at.1));
        let len = width as usize * 3;
        if len == 0 {
            return;
        }
        let rows = from.data.chunks_exact(from.width as usize * 3).skip(from_at.1 as usize).take(height as usize);
        let into_rows = self.data.chunks_exact_mut(self.width as usize * 3).skip(at.1 as usize);
        let (start, from_start) = (at.0 as usize * 3, from_at.0 as usize * 3);
        for (row, into) in rows.zip(into_rows) {
            into[start..start + len].copy_from_slice(&row[from_start..from_start + len]);
        }
    }

    /// Returns a copy of the rectangle at `x`, `y`, clipped to the image.
    pub fn crop(&self, x: u32, y: u32, width: u32, height: u32) -> Self {
        let width = width.min(self.width.saturating_sub(x));
        let height = height.min(self.height.saturating_sub(y));
        let mut cut = Self::white(width, height);
        cut.paste((0, 0), self, (x, y), (width, height));
        cut
    }

    /// Turns or mirrors the image.
    pub(crate) fn oriented(self, orientation: Orientation) -> Self {
        let mut image = DynamicImage::from(RgbImage::from_raw(self.width, self.height, self.data).unwrap_or_default());
        image.apply_orientation(orientation);
        Self { width: image.width(), height: image.height(), data: image.into_bytes() }
    }
}

#[inline(always)]
fn split_colours(pixels: &[[u8; 3]], red: &mut [u8], green: &mut [u8], blue: &mut [u8]) {
    for (((pixel, red), green), blue) in pixels.iter().zip(red).zip(green).zip(blue) {
        [*red, *green, *blue] = *pixel;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ramp(width: u32, height: u32) -> Rgb {
        Rgb { width, height, data: (0..width * height * 3).map(|i| i as u8).collect() }
    }

    #[test]
    fn a_crop_is_clipped_to_the_image() {
        let image = ramp(5, 4);
        let cut = image.crop(3, 2, 10, 10);
        assert_eq!((cut.width, cut.height), (2, 2));
        assert_eq!(cut.data[..6], image.data[(2 * 5 + 3) * 3..(2 * 5 + 5) * 3]);
        assert_eq!(cut.data[6..], image.data[(3 * 5 + 3) * 3..]);
        assert!(image.crop(5, 0, 3, 3).data.is_empty());
    }

    #[test]
    fn a_recycled_buffer_is_cleared() {
        Rgb { width: 40, height: 40, data: vec![7; 4800] }.done();
        assert_eq!(Rgb::white_recycled(41, 40), Rgb::white(41, 40), "larger than the recycled buffer");
        let again = Rgb::white_recycled(30, 40);
        assert_eq!(again, Rgb::white(30, 40));
        assert!(again.data.capacity() >= 4800, "the buffer was reused");
        Rgb::white(2048, 2048).done();
        assert!(Rgb::white_recycled(1, 1).data.capacity() < 100, "oversized buffers are not kept");
    }

    #[test]
    fn a_paste_is_clipped_to_both_images() {
        let mut image = Rgb::white(4, 4);
        image.paste((3, 3), &ramp(2, 2), (0, 0), (2, 2));
        assert_eq!(image.data[45..], [0, 1, 2]);
        assert!(image.data[..45].iter().all(|&b| b == 255));
        image.paste((9, 0), &ramp(2, 2), (0, 0), (2, 2));
        image.paste((0, 0), &ramp(2, 2), (2, 0), (2, 2));
        assert!(image.data[..45].iter().all(|&b| b == 255));
    }
}

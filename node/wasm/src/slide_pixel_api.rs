//! The import module `microtome`, and the trait that implements it.
//!
//! Programs see these C functions. A pointer outside the program's memory causes a trap.
//!
//! ```c
//! // Returns the length of the JSON description of an input slide (counted from 0), or a negative code.
//! // Writes the JSON only if it fits into `out_len` bytes, so call it with 0 first.
//! int32_t slide(int32_t input, void *out, int32_t out_len);
//! // Writes RGB pixels. x and y are in pixels of level 0, w and h of this level. Returns 0 or a negative code.
//! int32_t region(int32_t input, int32_t level, int64_t x, int64_t y, int32_t w, int32_t h, void *out);
//! // Reports progress from 0 to 1, with a UTF-8 label that is truncated to 1 KiB.
//! void progress(double fraction, const char *label, int32_t label_len);
//! ```
//!
//! The codes are those of [`PixelsError`].

use std::fmt;

/// Supplies the pixels of a program's inputs. Methods may block, because each program has a dedicated thread.
pub trait Pixels: Send + Sync {
    /// Returns an input slide's metadata as JSON. At most 2 GiB, usually a few KiB.
    ///
    /// # Errors
    /// The code to return to the program.
    fn slide(&self, input: usize) -> Result<Vec<u8>, PixelsError>;

    /// Returns RGB pixels in row-major order, 3 · width · height bytes.
    ///
    /// # Errors
    /// The code to return to the program.
    fn region(&self, input: usize, region: Region) -> Result<Vec<u8>, PixelsError>;

    /// Receives the program's progress, 0 to 1, and its current activity.
    fn progress(&self, fraction: f64, label: &str);
}

impl fmt::Debug for dyn Pixels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Pixels")
    }
}

/// For programs without slides.
impl Pixels for () {
    fn slide(&self, _input: usize) -> Result<Vec<u8>, PixelsError> {
        Err(PixelsError::NoInput)
    }

    fn region(&self, _input: usize, _region: Region) -> Result<Vec<u8>, PixelsError> {
        Err(PixelsError::NoInput)
    }

    fn progress(&self, _fraction: f64, _label: &str) {}
}

/// A rectangle of a slide.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Region {
    /// The level, 0 the largest.
    pub level: usize,
    /// Its left edge, in pixels of level 0.
    pub x: i64,
    /// Its upper edge, in pixels of level 0.
    pub y: i64,
    /// In pixels of its level.
    pub width: u32,
    /// In pixels of its level.
    pub height: u32,
}

/// Error codes returned to a program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(i32)]
pub enum PixelsError {
    /// It has no such input.
    NoInput = -1,
    /// The input is not a readable slide.
    NoSlide = -2,
    /// The slide has no such level, or the region has no pixels or too many.
    NoRegion = -3,
}

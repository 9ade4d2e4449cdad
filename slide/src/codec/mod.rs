//! Decodes non-JPEG tiles: decompression, predictor reversal and conversion to RGB.
//!
//! A few bytes can declare a huge tile. Before allocating, the declared size is checked against the codec's maximum
//! expansion ratio (`EXPANSION_MAX`), or by [`check_expansion`] for codecs that have none.

mod bits;
mod deflate;
mod jpeg2000;
mod lzw;
mod old_jpeg;
mod packbits;
mod predictor;
mod samples;
mod webp;
mod ycbcr;
mod zstd;

pub(crate) use old_jpeg::{ComponentTables, OldJpeg};
pub(crate) use samples::{Alpha, Color, Samples};
pub(crate) use ycbcr::YCbCr;

use crate::{Compression, SlideError, error::Result};
use std::panic::{AssertUnwindSafe, catch_unwind};

/// A size in pixels.
#[derive(Debug, Clone, Copy)]
struct Pixels {
    width: usize,
    height: usize,
}

impl Pixels {
    fn count(self) -> usize {
        self.width * self.height
    }
}

/// Parameters for decoding a tile.
#[derive(Debug)]
pub(crate) struct Layout {
    pub(crate) compression: Compression,
    /// Whether horizontal differencing is used (predictor 2).
    pub(crate) predicted: bool,
    /// Whether the lowest bit of each byte comes first (FillOrder 2).
    pub(crate) lowest_first: bool,
    pub(crate) samples: Samples,
}

impl Layout {
    /// Creates a layout for uncompressed samples.
    pub(crate) fn plain(samples: Samples) -> Self {
        Self { compression: Compression::None, predicted: false, lowest_first: false, samples }
    }

    /// Returns the uncompressed length in bytes of `rows` rows of `width` pixels.
    pub(crate) fn raw_len(&self, width: usize, rows: usize) -> usize {
        self.samples.raw_len(Pixels { width, height: rows }, self.samples.count)
    }

    /// Returns the uncompressed length in bytes of one plane of a planar image.
    pub(crate) fn plane_len(&self, width: usize, rows: usize) -> usize {
        self.samples.raw_len(Pixels { width, height: rows }, 1)
    }

    /// Decodes a tile of `rows` rows of `width` pixels to RGB.
    pub(crate) fn rgb(&self, packed: Vec<u8>, width: usize, rows: usize) -> Result<Vec<u8>> {
        let size = Pixels { width, height: rows };
        let raw = self.raw(packed, size, self.samples.count)?;
        Ok(self.samples.rgb(raw, size))
    }

    /// Decodes one plane of a tile to 8-bit samples.
    pub(crate) fn plane(&self, packed: Vec<u8>, width: usize, rows: usize) -> Result<Vec<u8>> {
        let size = Pixels { width, height: rows };
        let raw = self.raw(packed, size, 1)?;
        Ok(self.samples.narrowed(raw, size, 1))
    }

    /// Decompresses `count` samples per pixel, keeping their stored format.
    fn raw(&self, mut packed: Vec<u8>, size: Pixels, count: usize) -> Result<Vec<u8>> {
        if self.lowest_first {
            packed.iter_mut().for_each(|byte| *byte = byte.reverse_bits());
        }
        let (compression, samples) = (self.compression, &self.samples);
        let damaged = |why| SlideError::Damaged(format!("a tile's {compression} data: {why}"));
        let unpack = || match compression {
            Compression::WebP => webp::decode(&packed, size, count).map_err(damaged),
            Compression::Jpeg2000 => jpeg2000::decode(&packed, size, count).map_err(damaged),
            _ => unpack(packed, compression, samples.raw_len(size, count)),
        };
        // Crafted data can make the decoders index out of bounds. Report such a panic as a damaged tile.
        let mut raw = catch_unwind(AssertUnwindSafe(unpack)).unwrap_or_else(|_| {
            Err(SlideError::Damaged(format!("a tile's {compression} data is inconsistent")))
        })?;
        if self.predicted {
            let row_len = samples.raw_len(Pixels { height: 1, ..size }, count);
            predictor::undo(&mut raw, row_len, samples, count);
        }
        Ok(raw)
    }
}

/// Decompresses until the output is full, or returns an error message.
type Decode = fn(&[u8], &mut [u8]) -> Result<(), String>;

fn unpack(mut packed: Vec<u8>, compression: Compression, len: usize) -> Result<Vec<u8>> {
    // Check before allocating that the codec can expand the input to the declared size.
    let (growth_max, decode): (usize, Decode) = match compression {
        Compression::None => {
            if packed.len() < len {
                return Err(short(packed.len(), len));
            }
            packed.truncate(len);
            return Ok(packed);
        }
        Compression::Lzw => (lzw::GROWTH_MAX, lzw::decode),
        Compression::PackBits => (packbits::GROWTH_MAX, packbits::decode),
        Compression::Deflate => (deflate::GROWTH_MAX, deflate::decode),
        Compression::Zstd => (zstd::GROWTH_MAX, zstd::decode),
        other => return Err(SlideError::Unsupported(format!("{other} is not a byte-stream codec"))),
    };
    if len / growth_max > packed.len() {
        return Err(short(packed.len(), len));
    }
    let mut raw = vec![0; len];
    decode(&packed, &mut raw).map_err(|why| SlideError::Damaged(format!("a tile's {compression} data: {why}")))?;
    Ok(raw)
}

fn short(have: usize, want: usize) -> SlideError {
    SlideError::Damaged(format!("a tile of {have} bytes cannot hold its {want} bytes of samples"))
}

/// Tiles of up to 1024 × 1024 pixels are accepted regardless of their compressed length.
const FREE_PIXELS: usize = 1 << 20;
/// Maximum pixels per compressed byte for larger tiles.
const PIXELS_PER_BYTE_MAX: usize = 4096;

/// Rejects dimensions that are implausible for the compressed length. WebP and JPEG 2000 can encode a uniform image of
/// any size in a few bytes, so this limit is a policy: small tiles are cheap, and larger ones need proportionally more
/// bytes.
fn room_for(packed_len: usize, size: Pixels) -> Result<(), String> {
    match size.count() <= FREE_PIXELS.max(packed_len.saturating_mul(PIXELS_PER_BYTE_MAX)) {
        true => Ok(()),
        false => Err(format!("{packed_len} bytes cannot hold {} × {} pixels", size.width, size.height)),
    }
}

/// Converts from `have` to `count` samples per pixel. Drops extra samples, or adds opaque alpha to RGB.
fn with_count(samples: Vec<u8>, have: usize, count: usize) -> Result<Vec<u8>, String> {
    match (have, count) {
        (have, count) if have == count => Ok(samples),
        (3, 4) => Ok(samples.as_chunks::<3>().0.iter().flat_map(|&[a, b, c]| [a, b, c, 255]).collect()),
        (have, count) if have > count => Ok(samples::without_rest(&samples, have, count)),
        _ => Err(format!("it has {have} samples per pixel, but the tags declare {count}")),
    }
}

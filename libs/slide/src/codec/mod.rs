//! Decodes non-JPEG tiles: decompression, predictor reversal and conversion to RGB.
//!
//! A few bytes can declare a huge tile. Before allocating, the declared size is checked against the codec's maximum
//! expansion ratio (`EXPANSION_MAX`). Image codecs have none, since a blank tile of any size takes a few bytes. Their
//! cost is bounded by the limits on the pixels of a tile and of a request.

mod bit_depth;
pub(crate) mod blosc;
mod deflate;
pub(crate) mod jpeg2000;
mod jpeg_ls;
mod jpeg_xl;
pub(crate) mod jpeg_xr;
mod lzw;
mod old_jpeg;
mod packbits;
mod pixel_formats;
mod predictor;
mod webp;
mod ycbcr;
mod zstd;

pub(crate) use old_jpeg::{ComponentTables, OldJpeg};
pub(crate) use pixel_formats::{Alpha, ColorModel, PixelFormat};
pub(crate) use ycbcr::YCbCr;

use crate::{Compression, SlideError, error::Result, tiff::ByteOrder};
use fearless_simd::{Level, dispatch};
use std::panic::{AssertUnwindSafe, catch_unwind};

/// A size in pixels.
#[derive(Debug, Clone, Copy)]
struct TileSize {
    width: usize,
    height: usize,
}

impl TileSize {
    fn count(self) -> usize {
        self.width * self.height
    }
}

/// Parameters for decoding a tile.
#[derive(Debug)]
pub(crate) struct TileEncoding {
    pub(crate) compression: Compression,
    /// Whether horizontal differencing is used (predictor 2).
    pub(crate) predicted: bool,
    /// Whether the lowest bit of each byte comes first (FillOrder 2).
    pub(crate) lsb_first: bool,
    /// Bits per sample in the file. `samples` says 8 for codecs that scale their output.
    pub(crate) stored_bits: u32,
    pub(crate) samples: PixelFormat,
}

impl TileEncoding {
    /// Creates a layout for uncompressed samples.
    pub(crate) fn uncompressed(samples: PixelFormat) -> Self {
        Self { compression: Compression::None, predicted: false, lsb_first: false, stored_bits: samples.bits, samples }
    }

    /// Creates a layout for little-endian samples of 8 or 16 bits, without alpha.
    pub(crate) fn little_endian(compression: Compression, color: ColorModel, stored_bits: u32) -> Self {
        let bits = if compression == Compression::Jpeg2000 { 8 } else { stored_bits };
        let samples =
            PixelFormat { count: color.count(), bits, order: ByteOrder::Little, color, alpha: Alpha::Ignored };
        Self { compression, stored_bits, ..Self::uncompressed(samples) }
    }

    /// Returns the uncompressed length in bytes of `rows` rows of `width` pixels.
    pub(crate) fn raw_len(&self, width: usize, rows: usize) -> usize {
        self.samples.raw_len(TileSize { width, height: rows }, self.samples.count)
    }

    /// Returns the uncompressed length in bytes of one plane of a planar image.
    pub(crate) fn plane_len(&self, width: usize, rows: usize) -> usize {
        self.samples.raw_len(TileSize { width, height: rows }, 1)
    }

    /// Decodes a tile of `rows` rows of `width` pixels to RGB.
    pub(crate) fn rgb(&self, compressed: Vec<u8>, width: usize, rows: usize) -> Result<Vec<u8>> {
        if let (ColorModel::Palette(colors), 9..) = (&self.samples.color, self.stored_bits) {
            let indices = self.unscaled(compressed, width, rows, 1)?.into_iter();
            return Ok(indices.flat_map(|index| colors.get(usize::from(index)).copied().unwrap_or_default()).collect());
        }
        let size = TileSize { width, height: rows };
        let raw = self.raw(compressed, size, self.samples.count)?;
        Ok(self.samples.rgb(raw, size))
    }

    /// Decodes one plane of a tile to 8-bit samples.
    pub(crate) fn plane(&self, compressed: Vec<u8>, width: usize, rows: usize) -> Result<Vec<u8>> {
        let size = TileSize { width, height: rows };
        let raw = self.raw(compressed, size, 1)?;
        Ok(self.samples.narrowed(raw, size, 1))
    }

    /// Decodes `count` samples per pixel to their stored values.
    pub(crate) fn unscaled(&self, compressed: Vec<u8>, width: usize, rows: usize, count: usize) -> Result<Vec<u16>> {
        let size = TileSize { width, height: rows };
        if self.compression == Compression::Jpeg2000 && self.stored_bits != 8 {
            let decode = || jpeg2000::decode_unscaled(&compressed, size, count).map_err(|why| self.damaged(&why));
            return self.catch_panic(decode);
        }
        Ok(self.samples.unpacked(&self.raw(compressed, size, count)?, size, count))
    }

    fn damaged(&self, why: &str) -> SlideError {
        SlideError::Damaged(format!("a tile's {} data: {why}", self.compression))
    }

    /// Crafted data can make the decoders index out of bounds. Reports such a panic as a damaged tile.
    fn catch_panic<T>(&self, decode: impl FnOnce() -> Result<T>) -> Result<T> {
        catch_unwind(AssertUnwindSafe(decode)).unwrap_or_else(|_| Err(self.damaged("it is inconsistent")))
    }

    /// Decompresses `count` samples per pixel, keeping their stored format.
    fn raw(&self, mut compressed: Vec<u8>, size: TileSize, count: usize) -> Result<Vec<u8>> {
        if self.lsb_first {
            compressed.iter_mut().for_each(|byte| *byte = byte.reverse_bits());
        }
        let (compression, samples) = (self.compression, &self.samples);
        let damaged = |why: String| self.damaged(&why);
        let decompress = || match compression {
            Compression::WebP => webp::decode(&compressed, size, count).map_err(damaged),
            Compression::Jpeg2000 => jpeg2000::decode(&compressed, size, count).map_err(damaged),
            Compression::JpegLs => jpeg_ls::decode(&compressed, size, count, samples.bits).map_err(damaged),
            Compression::JpegXl => jpeg_xl::decode(&compressed, size, count, samples.bits).map_err(damaged),
            _ => decompress(compressed, compression, samples.raw_len(size, count)),
        };
        let mut raw = self.catch_panic(decompress)?;
        if self.predicted {
            let row_len = samples.raw_len(TileSize { height: 1, ..size }, count);
            predictor::undo(&mut raw, row_len, samples, count);
        }
        Ok(raw)
    }
}

/// Decompresses until the output is full, or returns an error message.
type Decode = fn(&[u8], &mut [u8]) -> Result<(), String>;

/// Decompresses `len` bytes with a byte-stream codec.
pub(crate) fn decompress(mut compressed: Vec<u8>, compression: Compression, len: usize) -> Result<Vec<u8>> {
    // Check before allocating that the codec can expand the input to the declared size.
    let (expansion_max, decode): (usize, Decode) = match compression {
        Compression::None => {
            if compressed.len() < len {
                return Err(too_short(compressed.len(), len));
            }
            compressed.truncate(len);
            return Ok(compressed);
        }
        Compression::Lzw => (lzw::EXPANSION_MAX, lzw::decode),
        Compression::PackBits => (packbits::EXPANSION_MAX, packbits::decode),
        Compression::Deflate => (deflate::EXPANSION_MAX, deflate::decode),
        Compression::Zstd => (zstd::EXPANSION_MAX, zstd::decode),
        other => return Err(SlideError::Unsupported(format!("{other} is not a byte-stream codec"))),
    };
    if len / expansion_max > compressed.len() {
        return Err(too_short(compressed.len(), len));
    }
    let mut raw = vec![0; len];
    decode(&compressed, &mut raw).map_err(|why| SlideError::Damaged(format!("a tile's {compression} data: {why}")))?;
    Ok(raw)
}

fn too_short(have: usize, want: usize) -> SlideError {
    SlideError::Damaged(format!("a tile of {have} bytes cannot hold its {want} bytes of samples"))
}

/// Converts from `have` to `count` samples per pixel. Drops extra samples, or adds opaque alpha to RGB.
fn with_count(samples: Vec<u8>, have: usize, count: usize) -> Result<Vec<u8>, String> {
    match (have, count) {
        (have, count) if have == count => Ok(samples),
        (3, 4) => Ok(samples.as_chunks::<3>().0.iter().flat_map(|&[a, b, c]| [a, b, c, 255]).collect()),
        (have, count) if have > count => Ok(pixel_formats::drop_extra_samples(&samples, have, count)),
        _ => Err(format!("it has {have} samples per pixel, but the tags declare {count}")),
    }
}

/// Turns pixels of blue, green, red into red, green, blue, for samples of 8 or 16 bits.
pub(crate) fn swap_red_and_blue(pixels: &mut [u8], bits: u32) {
    match bits {
        8 => dispatch!(Level::new(), _ => reverse_triples(pixels)),
        _ => dispatch!(Level::new(), _ => reverse_triples(pixels.as_chunks_mut::<2>().0)),
    }
}

#[inline(always)]
fn reverse_triples<T: Copy>(samples: &mut [T]) {
    for pixel in samples.as_chunks_mut::<3>().0 {
        *pixel = [pixel[2], pixel[1], pixel[0]];
    }
}

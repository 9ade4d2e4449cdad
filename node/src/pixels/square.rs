//! Squares of a level on a fixed grid, for protocols that cannot use the file's own tiles.

use super::ImageEncoding;
use flate2::{Compress, Compression, FlushCompress, Status};
use microtome_proto::internal::ZarrVersion;
use microtome_slide::{Slide, SlideError};
use std::{cell::RefCell, io};

/// A power of two, because vizarr rounds its tile size down to one.
pub(crate) const SQUARE_SIDE: u32 = 512;
const WINDOW_BITS: u8 = 15;
/// A sample takes this many bytes from each stride, which is no multiple of a row.
const SAMPLE_LEN: usize = 512;
const SAMPLE_STRIDE: usize = 33_000;

thread_local! {
    // Clearing and growing new buffers would take a third as long as decoding.
    static PLANES: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
    static COMPRESSED: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Square {
    pub(crate) level: usize,
    pub(crate) column: u32,
    pub(crate) row: u32,
    pub(crate) format: SquareFormat,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum SquareFormat {
    Jpeg,
    /// Three planes of 8 bits, or the one selected channel in 16 bits.
    ZarrChunk(ZarrVersion),
}

impl Square {
    pub(super) fn render(self, slide: &Slide) -> Result<Vec<u8>, SlideError> {
        let [x, y] = [self.column, self.row].map(|index| u64::from(index) * u64::from(SQUARE_SIDE));
        let pixels = || slide.level_region(x, y, self.level, SQUARE_SIDE, SQUARE_SIDE);
        let SquareFormat::ZarrChunk(version) = self.format else { return ImageEncoding::Jpeg.encode(pixels()?) };
        if !slide.channels().is_empty() {
            let samples = slide.level_samples(x as i64, y as i64, self.level, SQUARE_SIDE, SQUARE_SIDE)?;
            return Ok(compress(&samples.to_le_bytes(), version)?);
        }
        PLANES.with_borrow_mut(|planes| {
            let pixels = pixels()?;
            pixels.split_into_planes(planes);
            pixels.done();
            Ok(compress(planes, version)?)
        })
    }
}

/// Tissue takes several times longer to compress than to decode, and hardly shrinks. Glass and dark fields shrink quickly.
fn compress(bytes: &[u8], version: ZarrVersion) -> io::Result<Vec<u8>> {
    let sample = bytes.chunks(SAMPLE_STRIDE).filter_map(|stride| stride.get(..SAMPLE_LEN)).collect::<Vec<_>>().concat();
    let pays_off = deflate(&sample, version, Compression::fast())?.len() < sample.len() / 2;
    deflate(bytes, version, if pays_off { Compression::fast() } else { Compression::none() })
}

/// These are the codecs that all readers have.
fn deflate(bytes: &[u8], version: ZarrVersion, level: Compression) -> io::Result<Vec<u8>> {
    let mut compressor = match version {
        ZarrVersion::V2 => Compress::new(level, true),
        ZarrVersion::V3 => Compress::new_gzip(level, WINDOW_BITS),
    };
    COMPRESSED.with_borrow_mut(|compressed| {
        // Deflate needs at most nine bits for a byte.
        compressed.resize(compressed.len().max(bytes.len() + bytes.len() / 4), 0);
        match compressor.compress(bytes, compressed, FlushCompress::Finish)? {
            Status::StreamEnd => Ok(compressed[..compressor.total_out() as usize].to_vec()),
            _ => Err(io::Error::other("a compressed chunk is longer than its buffer")),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::read::{GzDecoder, ZlibDecoder};
    use std::io::Read as _;

    #[test]
    fn noise_that_does_not_compress_is_decoded_unchanged() {
        let mut noise = vec![0; 3 << 18];
        blake3::Hasher::new().finalize_xof().fill(&mut noise);
        let (mut from_zlib, mut from_gzip) = (Vec::new(), Vec::new());
        ZlibDecoder::new(&*compress(&noise, ZarrVersion::V2).unwrap()).read_to_end(&mut from_zlib).unwrap();
        GzDecoder::new(&*compress(&noise, ZarrVersion::V3).unwrap()).read_to_end(&mut from_gzip).unwrap();
        assert!(from_zlib == noise && from_gzip == noise);
    }
}

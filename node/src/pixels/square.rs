//! Squares of a level on a fixed grid, for protocols that cannot use the file's own tiles.

use super::ImageEncoding;
use flate2::{
    Compression,
    write::{GzEncoder, ZlibEncoder},
};
use microtome_proto::internal::ZarrVersion;
use microtome_slide::{Slide, SlideError};
use std::io::{self, Write as _};

/// A power of two, because vizarr rounds its tile size down to one.
pub(crate) const SQUARE_SIDE: u32 = 512;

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
        let bytes = if slide.channels().is_empty() {
            let pixels = pixels()?;
            let planes = pixels.to_planes();
            pixels.done();
            planes
        } else {
            slide.level_samples(x as i64, y as i64, self.level, SQUARE_SIDE, SQUARE_SIDE)?.to_le_bytes()
        };
        Ok(compress(&bytes, version)?)
    }
}

/// These are the codecs that all readers have.
fn compress(bytes: &[u8], version: ZarrVersion) -> io::Result<Vec<u8>> {
    match version {
        ZarrVersion::V2 => {
            let mut encoder = ZlibEncoder::new(Vec::new(), Compression::fast());
            encoder.write_all(bytes).and_then(|()| encoder.finish())
        }
        ZarrVersion::V3 => {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
            encoder.write_all(bytes).and_then(|()| encoder.finish())
        }
    }
}

//! JPEG tiles in TIFF files: assembles a tile into a complete JPEG and decodes it.
//!
//! A tile's tables may be stored separately, and the TIFF tags may state the wrong colour space. Assembly only prepends
//! markers and tables, so a stored tile can be served without decoding or re-encoding.

mod baseline;
mod decode;
mod header;
mod stuffing;

pub(crate) use decode::{SCANS_MAX, check, decode, decode_downscaled, draw};
pub(crate) use header::{FrameHeader, comment_ranges};
pub(crate) use stuffing::copy_until_ff;

use crate::{SlideError, error::Result};
pub(crate) use baseline::{ZIGZAG, check_complete, draw_ycbcr};
use header::{JpegHeader, damaged};

/// Adobe's marker with transform 0: the components are red, green and blue.
pub(crate) const APP14_RGB: &[u8] = b"\xff\xee\x00\x0eAdobe\x00\x64\x00\x00\x00\x00\x00";

/// The quantisation and Huffman tables that an image's tiles share (tag 347).
#[derive(Debug)]
pub(crate) struct JpegTables {
    /// The marker segments, without SOI and EOI.
    segments: Box<[u8]>,
    header: JpegHeader,
}

impl JpegTables {
    /// Parses the value of tag 347: tables between SOI and EOI.
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self> {
        let header = JpegHeader::parse(bytes)?;
        // Some writers pad the field after EOI.
        let end = bytes.windows(2).rposition(|marker| marker == [0xff, 0xd9]);
        match end.and_then(|end| bytes.get(2..end)) {
            Some(segments) if header.frame.is_none() => Ok(Self { segments: segments.into(), header }),
            _ => Err(damaged("the tables in tag 347 are invalid")),
        }
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        [&[0xff, 0xd8][..], &self.segments, &[0xff, 0xd9]].concat()
    }
}

/// The colour space according to the TIFF tags.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TaggedColor {
    Grey,
    Rgb,
    YCbCr,
}

/// The colour space that a complete JPEG declares.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JpegColor {
    /// One component.
    Grey,
    /// Red, green and blue.
    Rgb,
    /// Brightness and two colour differences.
    YCbCr,
}

impl JpegColor {
    /// Returns `None` if the header is invalid.
    pub fn of(jpeg: &[u8]) -> Option<Self> {
        let header = JpegHeader::parse(jpeg).ok()?;
        let frame = header.frame?;
        let is_rgb = !header.jfif && header.adobe.map_or(frame.ids == *b"RGB", |transform| transform == 0);
        Some(match (frame.components, is_rgb) {
            (1, _) => Self::Grey,
            (_, true) => Self::Rgb,
            (_, false) => Self::YCbCr,
        })
    }
}

/// Appends a complete JPEG to `out`: SOI, an Adobe RGB marker if needed, the shared tables, and the tile without its
/// SOI. `read` supplies the tile's `len` bytes. Decodes nothing and allocates only in `out`.
pub(crate) fn assemble(
    tables: Option<&JpegTables>,
    tagged: TaggedColor,
    len: usize,
    read: impl FnOnce(&mut [u8]) -> Result<()>,
    out: &mut Vec<u8>,
) -> Result<FrameHeader> {
    let start = out.len();
    let shared: &[u8] = tables.map_or(&[], |tables| &tables.segments);
    let marker_len = if tagged == TaggedColor::Rgb { APP14_RGB.len() } else { 0 };
    let prefix_len = 2 + marker_len + shared.len();
    // The tile's SOI overlaps the last two bytes of the prefix, which overwrites it below.
    out.resize(start + prefix_len - 2 + len, 0);
    let tile = &mut out[start + prefix_len - 2..];
    read(tile)?;
    let header = JpegHeader::parse(tile)?;
    let frame = header.frame.ok_or_else(|| damaged("it has no frame header"))?;

    let prefix = &mut out[start..start + prefix_len];
    prefix[..2].copy_from_slice(&[0xff, 0xd8]);
    prefix[2..2 + marker_len].copy_from_slice(&APP14_RGB[..marker_len]);
    prefix[2 + marker_len..].copy_from_slice(shared);
    if marker_len > 0 && !needs_rgb_marker(&header, tables, &frame) {
        out.drain(start + 2..start + 2 + marker_len);
    }
    Ok(frame)
}

/// Returns true if [`assemble`] has marked this JPEG as RGB.
pub(crate) fn has_rgb_marker(jpeg: &[u8]) -> bool {
    jpeg.get(2..).is_some_and(|rest| rest.starts_with(APP14_RGB))
}

/// Returns true if a tile tagged as RGB needs an Adobe marker. The JPEG data takes precedence over the tags: a JFIF
/// marker or subsampled chroma implies YCbCr (QuPath and Bio-Formats write such files). An existing Adobe marker or the
/// component ids R, G, B already declare the colour space.
fn needs_rgb_marker(header: &JpegHeader, tables: Option<&JpegTables>, frame: &FrameHeader) -> bool {
    let shared = tables.map(|tables| tables.header).unwrap_or_default();
    let declared = header.jfif || shared.jfif || header.adobe.or(shared.adobe).is_some();
    !declared && !frame.subsampled && frame.ids != *b"RGB"
}

/// Returns an error if the frame uses an unsupported JPEG variant.
fn unsupported_variant(frame: &FrameHeader) -> Option<SlideError> {
    let why = match frame {
        FrameHeader { marker: 0xc3 | 0xc7 | 0xcb | 0xcf, .. } => "lossless JPEG".to_owned(),
        FrameHeader { marker: 0xc5 | 0xc6 | 0xcd | 0xce, .. } => "hierarchical JPEG".to_owned(),
        FrameHeader { marker: 0xc9 | 0xca, .. } => "JPEG with arithmetic coding".to_owned(),
        FrameHeader { precision: 8, components: 1 | 3, .. } => return None,
        FrameHeader { precision: 8, components, .. } => format!("JPEG with {components} components"),
        FrameHeader { precision, .. } => format!("JPEG of {precision} bits"),
    };
    Some(SlideError::Unsupported(why))
}

//! Parses JPEG headers: dimensions, coding process and colour space.

use crate::{SlideError, error::Result};
use std::ops::Range;

const SOI: u8 = 0xd8;
const EOI: u8 = 0xd9;
const SOS: u8 = 0xda;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FrameHeader {
    /// The marker's second byte, 0xc0 for baseline.
    pub(crate) marker: u8,
    /// Bits per sample.
    pub(crate) precision: u8,
    pub(crate) width: u16,
    pub(crate) height: u16,
    /// 1 for grey, 3 for colours.
    pub(crate) components: u8,
    /// The ids of the first three components.
    pub(crate) ids: [u8; 3],
    /// Whether a component has fewer samples than another.
    pub(crate) subsampled: bool,
}

impl FrameHeader {
    /// Returns true for sequential, Huffman-coded 8-bit JPEG, which all browsers display.
    pub(crate) fn is_browser_compatible(&self) -> bool {
        matches!(self.marker, 0xc0 | 0xc1) && self.precision == 8 && matches!(self.components, 1 | 3)
    }
}

/// The markers before the first scan. A tables-only stream ends with EOI and has no frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct JpegHeader {
    pub(crate) frame: Option<FrameHeader>,
    /// Whether there is a JFIF marker, which implies YCbCr or grey.
    pub(crate) jfif: bool,
    /// The colour transform in Adobe's marker: 0 none, 1 YCbCr, 2 YCCK.
    pub(crate) adobe: Option<u8>,
}

impl JpegHeader {
    /// Parses the markers of a JPEG or a tables-only stream.
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self> {
        let mut header = Self::default();
        if bytes.first_chunk() != Some(&[0xff, SOI]) {
            return Err(damaged("it does not start with SOI"));
        }
        let mut rest = &bytes[2..];
        loop {
            let (marker, after) = next_marker(rest)?;
            match marker {
                EOI => return Ok(header),
                SOI | 0xd0..=0xd7 => return Err(damaged("unexpected marker in the header")),
                _ => {}
            }
            let len = after.first_chunk().map_or(0, |len| usize::from(u16::from_be_bytes(*len)));
            let segment = after.get(2..len).ok_or_else(|| damaged("it ends inside a marker"))?;
            header.read_segment(marker, segment)?;
            if marker == SOS {
                return Ok(header);
            }
            rest = &after[len..];
        }
    }

    fn read_segment(&mut self, marker: u8, segment: &[u8]) -> Result<()> {
        match marker {
            // DHT, JPG and DAC are inside the SOF marker range.
            0xc4 | 0xc8 | 0xcc => {}
            0xc0..=0xcf if self.frame.is_some() => return Err(damaged("it has two frame headers")),
            0xc0..=0xcf => self.frame = Some(frame(marker, segment)?),
            0xe0 if segment.starts_with(b"JFIF\0") => self.jfif = true,
            0xee if segment.starts_with(b"Adobe") => self.adobe = segment.get(11).copied(),
            _ => {}
        }
        Ok(())
    }
}

/// Returns the contents of the comments and application segments that decoders do not need.
pub(crate) fn comment_ranges(jpeg: &[u8]) -> Vec<Range<usize>> {
    const JFIF_WITHOUT_THUMBNAIL_LEN: usize = 14;
    let (mut ranges, mut rest) = (Vec::new(), jpeg.strip_prefix(&[0xff, SOI]).unwrap_or_default());
    while let Some((marker, after)) = next_marker(rest).ok().filter(|(marker, _)| !matches!(*marker, SOS | EOI)) {
        let len = after.first_chunk().map_or(0, |len| usize::from(u16::from_be_bytes(*len)));
        let Some(segment) = after.get(2..len) else { break };
        let needed_len = match marker {
            0xe0 if segment.starts_with(b"JFIF\0") => JFIF_WITHOUT_THUMBNAIL_LEN,
            0xe2 if segment.starts_with(b"ICC_PROFILE\0") => len,
            0xee if segment.starts_with(b"Adobe") => len,
            0xe0..=0xef | 0xfe => 0,
            _ => len,
        };
        let at = jpeg.len() - after.len();
        ranges.extend((needed_len < segment.len()).then_some(at + 2 + needed_len..at + len));
        rest = &after[len..];
    }
    ranges
}

/// Returns the marker at the start of `bytes` and the remaining bytes. Skips any 0xff fill bytes.
fn next_marker(bytes: &[u8]) -> Result<(u8, &[u8])> {
    let fill = bytes.iter().take_while(|&&byte| byte == 0xff).count();
    match bytes.get(fill) {
        Some(&marker) if fill > 0 && marker != 0 => Ok((marker, &bytes[fill + 1..])),
        Some(_) => Err(damaged("expected a marker")),
        None => Err(damaged("it is truncated")),
    }
}

fn frame(marker: u8, segment: &[u8]) -> Result<FrameHeader> {
    let short = || damaged("its frame header is too short");
    let &[precision, h1, h0, w1, w0, components] = segment.first_chunk().ok_or_else(short)?;
    let listed = segment.get(6..6 + 3 * usize::from(components)).ok_or_else(short)?;
    let mut ids = [0; 3];
    for (id, component) in ids.iter_mut().zip(listed.chunks_exact(3)) {
        *id = component[0];
    }
    Ok(FrameHeader {
        marker,
        precision,
        width: u16::from_be_bytes([w1, w0]),
        height: u16::from_be_bytes([h1, h0]),
        components,
        ids,
        subsampled: listed.chunks_exact(3).any(|component| component[1] != listed[1]),
    })
}

pub(crate) fn damaged(why: &str) -> SlideError {
    SlideError::Damaged(format!("a tile's JPEG: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOF0: &[u8] = &[0xff, 0xc0, 0, 17, 8, 0, 240, 1, 4, 3, 0, 0x22, 0, 1, 0x11, 1, 2, 0x11, 1];
    const SOS_SEGMENT: &[u8] = &[0xff, 0xda, 0, 12, 3, 0, 0, 1, 0x11, 2, 0x11, 0, 63, 0];
    const ADOBE: &[u8] = b"\xff\xee\0\x0eAdobe\0\x64\0\0\0\0\x01";
    const JFIF: &[u8] = b"\xff\xe0\0\x10JFIF\0\x01\x01\0\0\x01\0\x01\0\0";

    fn joined(parts: &[&[u8]]) -> Vec<u8> {
        [&[0xff, 0xd8][..], &parts.concat()].concat()
    }

    #[test]
    fn the_frame_and_colour_markers_are_parsed() {
        let header = JpegHeader::parse(&joined(&[ADOBE, JFIF, &[0xff, 0xff], SOF0, SOS_SEGMENT, &[1, 2, 3]])).unwrap();
        let frame = header.frame.unwrap();
        assert_eq!((frame.width, frame.height, frame.components, frame.precision), (260, 240, 3, 8));
        assert_eq!((frame.ids, frame.subsampled, frame.is_browser_compatible()), ([0, 1, 2], true, true));
        assert_eq!((header.jfif, header.adobe), (true, Some(1)));
    }

    #[test]
    fn tables_alone_have_no_frame() {
        let dri = [0xff, 0xdd, 0, 4, 0, 1];
        assert_eq!(JpegHeader::parse(&joined(&[&dri, &[0xff, 0xd9]])).unwrap(), JpegHeader::default());
    }

    #[test]
    fn a_truncated_or_corrupt_header_is_an_error() {
        let whole = joined(&[ADOBE, SOF0, SOS_SEGMENT]);
        for len in 0..whole.len() {
            assert!(JpegHeader::parse(&whole[..len]).is_err(), "{len}");
        }
        let wrong = [joined(&[SOF0, SOF0, SOS_SEGMENT]), joined(&[&[0], SOF0]), joined(&[&[0xff, 0xd8], SOF0])];
        for bytes in wrong {
            assert!(JpegHeader::parse(&bytes).is_err(), "{bytes:?}");
        }
    }
}

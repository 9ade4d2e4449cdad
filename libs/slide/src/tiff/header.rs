//! The TIFF header: byte order, classic or BigTIFF, and the offset of the first directory.

use crate::{ReadAt, SlideError, error::Result};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ByteOrder {
    /// `II`
    Little,
    /// `MM`
    Big,
}

impl ByteOrder {
    /// Decodes an unsigned integer of up to eight bytes.
    pub(crate) fn uint(self, bytes: &[u8]) -> u64 {
        let add = |number: u64, byte: &u8| (number << 8) | u64::from(*byte);
        match self {
            Self::Little => bytes.iter().rev().fold(0, add),
            Self::Big => bytes.iter().fold(0, add),
        }
    }

    /// Encodes an unsigned integer in `len` bytes, at most eight.
    pub(crate) fn encode(self, number: u64, len: usize) -> Vec<u8> {
        match self {
            Self::Little => number.to_le_bytes()[..len].to_vec(),
            Self::Big => number.to_be_bytes()[8 - len..].to_vec(),
        }
    }

    /// Decodes a signed integer of one to eight bytes.
    pub(crate) fn int(self, bytes: &[u8]) -> i64 {
        let unused_bits = 64 - 8 * bytes.len();
        (self.uint(bytes) << unused_bits) as i64 >> unused_bits
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OffsetWidth {
    /// TIFF 6.0: 32 bits.
    Classic,
    /// Hamamatsu NDPI: classic directories with a 64-bit next offset, followed by the high 32 bits of each field's
    /// value or offset.
    Ndpi,
    /// BigTIFF: 64 bits.
    Big,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct TiffLayout {
    pub(crate) order: ByteOrder,
    pub(crate) width: OffsetWidth,
}

impl TiffLayout {
    /// Size in bytes of an entry's value or offset.
    pub(crate) fn value_len(self) -> usize {
        if self.width == OffsetWidth::Big { 8 } else { 4 }
    }

    /// Size in bytes of a directory's entry count.
    pub(crate) fn directory_count_len(self) -> usize {
        if self.width == OffsetWidth::Big { 8 } else { 2 }
    }

    /// Size in bytes of an entry.
    pub(crate) fn field_len(self) -> usize {
        if self.width == OffsetWidth::Big { 20 } else { 12 }
    }

    /// Size in bytes of the next directory's offset.
    pub(crate) fn next_len(self) -> usize {
        if self.width == OffsetWidth::Classic { 4 } else { 8 }
    }

    /// Extra bytes per entry at the end of a directory.
    pub(crate) fn upper_len(self) -> usize {
        if self.width == OffsetWidth::Ndpi { 4 } else { 0 }
    }
}

/// Reads the header: the layout and the offset of the first directory.
pub(crate) fn read(source: &dyn ReadAt) -> Result<(TiffLayout, u64)> {
    let mut head = [0; 16];
    let have = source.len().min(16) as usize;
    source.read_exact_at(&mut head[..have], 0)?;
    let order = match &head[..2] {
        b"II" => ByteOrder::Little,
        b"MM" => ByteOrder::Big,
        _ => return Err(not_a_tiff(&head[..have])),
    };
    match (order.uint(&head[2..4]), have) {
        (42, 8..) => Ok((TiffLayout { order, width: OffsetWidth::Classic }, order.uint(&head[4..8]))),
        (43, 16) if order.uint(&head[4..6]) == 8 && order.uint(&head[6..8]) == 0 => {
            Ok((TiffLayout { order, width: OffsetWidth::Big }, order.uint(&head[8..16])))
        }
        _ => Err(not_a_tiff(&head[..have])),
    }
}

/// Builds the error for a non-TIFF file, naming its format if the signature is known.
fn not_a_tiff(head: &[u8]) -> SlideError {
    const SIGNATURES: &[(&[u8], &str)] = &[
        (b"\x89PNG", "a PNG image"),
        (b"\xff\xd8\xff", "a JPEG image"),
        (b"\0\0\0\x0cjP  ", "a JPEG 2000 image"),
        (b"SQLite format 3", "an SQLite database"),
        (b"%PDF", "a PDF document"),
    ];
    let detected = SIGNATURES.iter().find(|(signature, _)| head.starts_with(signature));
    SlideError::NotASlide(match detected {
        Some((_, what)) => format!("it looks like {what}, not a TIFF"),
        None if head.is_empty() => "the file is empty".into(),
        None => "it has no TIFF header".into(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn byte_order_and_offset_width_are_detected() {
        let cases: [(&[u8], ByteOrder, OffsetWidth, u64); 4] = [
            (b"II*\0\x10\0\0\0", ByteOrder::Little, OffsetWidth::Classic, 16),
            (b"MM\0*\0\0\0\x10", ByteOrder::Big, OffsetWidth::Classic, 16),
            (b"II+\0\x08\0\0\0\x10\0\0\0\0\0\0\0", ByteOrder::Little, OffsetWidth::Big, 16),
            (b"MM\0+\0\x08\0\0\0\0\0\0\0\0\0\x10", ByteOrder::Big, OffsetWidth::Big, 16),
        ];
        for (bytes, order, width, first) in cases {
            let (layout, offset) = read(&bytes.to_vec()).unwrap();
            assert_eq!((layout.order, layout.width, offset), (order, width, first), "{bytes:?}");
        }
    }

    #[test]
    fn other_formats_are_rejected_and_named() {
        let cases: [(&[u8], &str); 6] = [
            (b"", "empty"),
            (b"II*\0\x10\0\0", "no TIFF header"),
            (b"II+\0\x04\0\0\0\x10\0\0\0\0\0\0\0", "no TIFF header"),
            (b"\x89PNG\r\n\x1a\n", "PNG"),
            (b"\xff\xd8\xff\xe0", "JPEG"),
            (b"some text", "no TIFF header"),
        ];
        for (bytes, part) in cases {
            match read(&bytes.to_vec()) {
                Err(SlideError::NotASlide(why)) => assert!(why.contains(part), "{why}"),
                other => panic!("{bytes:?}: {other:?}"),
            }
        }
    }
}

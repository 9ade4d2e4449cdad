//! A TIFF directory (IFD): the fields that describe one image. Only inline values are loaded. Others are read on
//! demand.

use super::header::{ByteOrder, OffsetWidth, TiffLayout};
use crate::{ReadAt, SlideError, error::Result, limits::FIELDS_MAX};

pub(crate) const ASCII: u16 = 2;
const LONG: u16 = 4;
pub(super) const RATIONAL: u16 = 5;
const SLONG: u16 = 9;
pub(super) const SRATIONAL: u16 = 10;
pub(super) const FLOAT: u16 = 11;
pub(super) const DOUBLE: u16 = 12;
const LONG8: u16 = 16;
const SLONG8: u16 = 17;

/// Ends the error for a directory that is cut off.
pub(super) const OUTSIDE: &str = "is outside the file";

/// A directory entry.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Field {
    pub(crate) tag: u16,
    /// The type number of TIFF 6.0.
    pub(crate) kind: u16,
    /// Position in the stored directory, which may be unsorted.
    pub(super) position: u16,
    /// Number of values, not yet validated.
    pub(crate) count: u64,
    /// File offset of the values.
    pub(crate) at: u64,
    /// The values, if they fit in the entry.
    pub(crate) inline: Option<[u8; 8]>,
}

impl Field {
    /// Returns the size of one value in bytes, or `None` for an unknown type.
    pub(crate) fn value_len(&self) -> Option<u64> {
        Some(match self.kind {
            1 | 2 | 6 | 7 => 1,
            3 | 8 => 2,
            4 | 9 | 11 | 13 => 4,
            5 | 10 | 12 | 16..=18 => 8,
            _ => return None,
        })
    }

    /// Returns true for unsigned integer types: BYTE, SHORT, LONG, IFD, LONG8 and IFD8.
    pub(crate) fn is_uint(&self) -> bool {
        matches!(self.kind, 1 | 3 | 4 | 13 | 16 | 18)
    }

    /// Returns true for SBYTE, SSHORT, SLONG and SLONG8.
    pub(crate) fn is_signed_int(&self) -> bool {
        matches!(self.kind, 6 | 8 | SLONG | SLONG8)
    }
}

/// The fields of one image, sorted by tag.
#[derive(Debug)]
pub(crate) struct Directory {
    /// File offset.
    pub(crate) at: u64,
    fields: Vec<Field>,
}

impl Directory {
    pub(crate) fn field(&self, tag: u16) -> Option<&Field> {
        self.fields.binary_search_by_key(&tag, |field| field.tag).ok().map(|index| &self.fields[index])
    }

    pub(crate) fn fields(&self) -> &[Field] {
        &self.fields
    }

    pub(crate) fn field_count(&self) -> usize {
        self.fields.len()
    }

    pub(crate) fn has(&self, tag: u16) -> bool {
        self.field(tag).is_some()
    }

    /// Reads the directory at `offset`. Also returns the offset of the next one, or 0 if it is the last.
    pub(crate) fn read(source: &dyn ReadAt, layout: TiffLayout, offset: u64) -> Result<(Self, u64)> {
        let outside = || SlideError::Damaged(format!("the TIFF directory at byte {offset} {OUTSIDE}"));
        let mut count = [0; 8];
        let count = &mut count[..layout.directory_count_len()];
        let start =
            offset.checked_add(count.len() as u64).filter(|&start| start <= source.len()).ok_or_else(outside)?;
        source.read_exact_at(count, offset)?;
        let count = layout.order.uint(count);
        if count == 0 || count > FIELDS_MAX {
            return Err(SlideError::Damaged(format!(
                "the TIFF directory at byte {offset} declares {count} fields, expected 1 to {FIELDS_MAX}"
            )));
        }
        let (fields_len, next_len) = (count as usize * layout.field_len(), layout.next_len());
        let len = fields_len + next_len + count as usize * layout.upper_len();
        start.checked_add(len as u64).filter(|&end| end <= source.len()).ok_or_else(outside)?;
        let mut bytes = vec![0; len];
        source.read_exact_at(&mut bytes, start)?;

        let (fields, rest) = bytes.split_at(fields_len);
        let (next, upper) = rest.split_at(next_len);
        let mut fields: Vec<Field> = fields
            .chunks_exact(layout.field_len())
            .enumerate()
            .map(|(index, bytes)| {
                let upper = upper.get(index * layout.upper_len()..(index + 1) * layout.upper_len());
                let at = start + (index * layout.field_len()) as u64;
                Field { position: index as u16, ..field(layout, bytes, at, upper.unwrap_or_default()) }
            })
            .collect();
        // Some writers do not sort the fields as required. For duplicate tags the first wins, as in libtiff.
        fields.sort_by_key(|field| field.tag);
        fields.dedup_by_key(|field| field.tag);
        Ok((Self { at: offset, fields }, layout.order.uint(next)))
    }
}

/// Parses the entry at file offset `at`. `upper` holds the high 32 bits of its value in NDPI.
fn field(layout: TiffLayout, bytes: &[u8], at: u64, upper: &[u8]) -> Field {
    let (head, value) = bytes.split_at(bytes.len() - layout.value_len());
    let mut field = Field {
        tag: layout.order.uint(&head[..2]) as u16,
        kind: layout.order.uint(&head[2..4]) as u16,
        position: 0,
        count: layout.order.uint(&head[4..]),
        at: at + head.len() as u64,
        inline: None,
    };
    let upper = layout.order.uint(upper);
    let fits =
        field.value_len().and_then(|len| len.checked_mul(field.count)).is_some_and(|len| len <= value.len() as u64);
    // NDPI stores even short text out of line.
    if fits && !(layout.width == OffsetWidth::Ndpi && field.kind == ASCII) {
        let mut inline = [0; 8];
        inline[..value.len()].copy_from_slice(value);
        if upper != 0 && matches!(field.kind, LONG | SLONG) {
            field.kind = if field.kind == LONG { LONG8 } else { SLONG8 };
            let whole = (upper << 32) | layout.order.uint(value);
            inline = match layout.order {
                ByteOrder::Little => whole.to_le_bytes(),
                ByteOrder::Big => whole.to_be_bytes(),
            };
        }
        field.inline = Some(inline);
    } else {
        field.at = (upper << 32) | layout.order.uint(value);
    }
    field
}

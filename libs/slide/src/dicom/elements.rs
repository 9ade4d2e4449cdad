//! Walks the data elements of a DICOM file (PS3.5), up to its pixel data. Values are read only on request.

use crate::{ReadAt, SlideError, error::Result, limits::DICOM_ELEMENTS_MAX};
use std::ops::Range;

/// Group and element number.
pub type Tag = u32;

/// The transfer syntax whose elements do not state their value representation.
pub const IMPLICIT_SYNTAX: &str = "1.2.840.10008.1.2";
/// The same with value representations.
pub const EXPLICIT_SYNTAX: &str = "1.2.840.10008.1.2.1";

pub(super) const TRANSFER_SYNTAX: Tag = 0x0002_0010;
const PIXEL_DATA: Tag = 0x7fe0_0010;
const ITEM: Tag = 0xfffe_e000;
const ITEM_END: Tag = 0xfffe_e00d;
const SEQUENCE_END: Tag = 0xfffe_e0dd;
const UNDEFINED_LEN: u32 = u32::MAX;
/// Value representations whose length has 32 bits.
const LONG_FORMS: [&[u8; 2]; 13] =
    [b"OB", b"OD", b"OF", b"OL", b"OV", b"OW", b"SQ", b"SV", b"UC", b"UN", b"UR", b"UT", b"UV"];
const DEPTH_MAX: usize = 32;
const BUFFER_LEN: u64 = 16 << 10;
/// The preamble and `DICM` come before the first element.
pub(super) const FIRST_ELEMENT_AT: u64 = 132;

/// A data element, or an item of a sequence.
#[derive(Debug)]
pub struct Element {
    /// Its group and number.
    pub tag: Tag,
    /// The value representation, unless it is implicit.
    pub form: Option<[u8; 2]>,
    /// The number of sequences and items around it.
    pub depth: usize,
    /// The outermost sequence that it is in.
    pub within: Option<Tag>,
    /// The number of the item of that sequence, from 0.
    pub item: usize,
    /// `None` for a sequence or an item, whose content follows.
    pub value: Option<Range<u64>>,
}

/// The form and position of a data set's pixel data.
#[derive(Debug)]
pub enum PixelData {
    /// Nothing.
    Missing,
    /// All frames, uncompressed.
    Plain(Range<u64>),
    /// Items follow from here: a table of offsets, and the fragments of the frames.
    Encapsulated,
}

/// Reads a little-endian data set.
pub struct ElementReader<'a> {
    source: &'a dyn ReadAt,
    at: u64,
    end: u64,
    buffer: Vec<u8>,
    buffer_at: u64,
    /// Elements that may still be read, in all files of the slide.
    pub(super) budget: u64,
    is_implicit: bool,
}

impl<'a> ElementReader<'a> {
    /// Reads a file, which states its own transfer syntax.
    pub fn of_file(source: &'a dyn ReadAt, file: &Range<u64>) -> Self {
        Self { at: file.start + FIRST_ELEMENT_AT, end: file.end, ..Self::of_message(source, false) }
    }

    /// Reads a data set without a file's header.
    pub fn of_message(source: &'a dyn ReadAt, is_implicit: bool) -> Self {
        Self {
            source,
            at: 0,
            end: source.len(),
            buffer: Vec::new(),
            buffer_at: 0,
            budget: DICOM_ELEMENTS_MAX,
            is_implicit,
        }
    }

    /// Calls `visit` with each element and item, and stops at the image's pixel data.
    pub fn walk(&mut self, mut visit: impl FnMut(&mut Self, &Element) -> Result<()>) -> Result<PixelData> {
        // The end of each open sequence or item, if it is known, and whether its content is in implicit form.
        let mut open = Vec::<(Option<u64>, bool)>::new();
        let (mut within, mut items) = (0, 0usize);
        loop {
            while open.last().is_some_and(|(end, _)| end.is_some_and(|end| self.at >= end)) {
                open.pop();
            }
            if open.is_empty() && self.at == self.end {
                return Ok(PixelData::Missing);
            }
            let is_implicit = open.last().map_or(self.is_implicit, |(_, is_implicit)| *is_implicit);
            let (tag, form, len) = self.header(is_implicit)?;
            let end = (len != UNDEFINED_LEN).then(|| self.at + u64::from(len));
            let (depth, item) = (open.len(), items.saturating_sub(1));
            let element = Element { tag, form, depth, within: (depth > 0).then_some(within), item, value: None };
            match tag {
                PIXEL_DATA if open.is_empty() => {
                    return Ok(match end {
                        Some(_) => PixelData::Plain(self.skip(len)?),
                        None => PixelData::Encapsulated,
                    });
                }
                // An icon.
                PIXEL_DATA if end.is_none() => while self.fragment()?.is_some() {},
                ITEM_END | SEQUENCE_END => drop(open.pop()),
                _ if tag == ITEM
                    || form == Some(*b"SQ")
                    || end.is_none()
                    || self.is_unmarked_sequence(&element, len)? =>
                {
                    match open.len() {
                        0 => (within, items) = (tag, 0),
                        1 => items += 1,
                        DEPTH_MAX => return Err(SlideError::Damaged("its sequences are nested too deeply".into())),
                        _ => {}
                    }
                    visit(self, &element)?;
                    // A sequence of an unknown type has the implicit form.
                    open.push((end, is_implicit || form == Some(*b"UN")));
                }
                _ => {
                    let value = self.skip(len)?;
                    if tag == TRANSFER_SYNTAX && depth == 0 && form.is_some() && len <= 64 {
                        self.is_implicit = text(self.bytes(value.clone())?) == IMPLICIT_SYNTAX;
                    }
                    visit(self, &Element { value: Some(value), ..element })?;
                }
            }
        }
    }

    /// Without a dictionary, only its first item shows a sequence. A private element may hold anything.
    fn is_unmarked_sequence(&mut self, element: &Element, len: u32) -> Result<bool> {
        let may_be =
            element.form.is_none_or(|form| form == *b"UN") && element.tag & 0x1_0000 == 0 && element.tag != PIXEL_DATA;
        Ok(may_be && len >= 8 && self.bytes(self.at..self.at + 4)? == b"\xfe\xff\x00\xe0")
    }

    /// Returns the next item of encapsulated pixel data, or `None` after the last.
    pub(super) fn fragment(&mut self) -> Result<Option<Range<u64>>> {
        match self.header(true)? {
            (ITEM, _, len) => self.skip(len).map(Some),
            (SEQUENCE_END, ..) => Ok(None),
            _ => Err(SlideError::Damaged("its pixel data has an unknown item".into())),
        }
    }

    /// Reads bytes of the file, which must be few enough to keep in memory.
    pub fn bytes(&mut self, range: Range<u64>) -> Result<&[u8]> {
        if range.end > self.end {
            return Err(cut_short());
        }
        if range.start < self.buffer_at || range.end > self.buffer_at + self.buffer.len() as u64 {
            // After a jump, the next header is probably far away too.
            let is_sequential = range.start <= self.buffer_at + self.buffer.len() as u64 + 64;
            let ahead = if is_sequential { BUFFER_LEN } else { 0 };
            self.buffer.resize((range.end.max(range.start + ahead).min(self.end) - range.start) as usize, 0);
            self.buffer_at = range.start;
            self.source.read_exact_at(&mut self.buffer, range.start)?;
        }
        Ok(&self.buffer[(range.start - self.buffer_at) as usize..(range.end - self.buffer_at) as usize])
    }

    /// Reads an element's tag, value representation and length.
    fn header(&mut self, is_implicit: bool) -> Result<(Tag, Option<[u8; 2]>, u32)> {
        self.budget = self
            .budget
            .checked_sub(1)
            .ok_or_else(|| SlideError::Unsupported("a DICOM slide with too many data elements".into()))?;
        let [g0, g1, e0, e1, a, b, c, d] = self.take()?;
        let tag = u32::from_be_bytes([g1, g0, e1, e0]);
        Ok(match [a, b] {
            // A file's header is explicit, but some senders repeat it in implicit form.
            _ if (is_implicit && (tag >> 16 != 2 || !b.is_ascii_uppercase())) || tag >> 16 == ITEM >> 16 => {
                (tag, None, u32::from_le_bytes([a, b, c, d]))
            }
            form if LONG_FORMS.contains(&&form) => (tag, Some(form), u32::from_le_bytes(self.take()?)),
            form => (tag, Some(form), u16::from_le_bytes([c, d]).into()),
        })
    }

    fn take<const LEN: usize>(&mut self) -> Result<[u8; LEN]> {
        let range = self.skip(LEN as u32)?;
        self.bytes(range)?.try_into().map_err(|_| cut_short())
    }

    fn skip(&mut self, len: u32) -> Result<Range<u64>> {
        let range = self.at..self.at + u64::from(len);
        self.at = range.end;
        if range.end <= self.end { Ok(range) } else { Err(cut_short()) }
    }
}

fn cut_short() -> SlideError {
    SlideError::Damaged("it is cut short".into())
}

/// Decodes ASCII or UTF-8, without its padding.
pub fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).trim_matches([' ', '\0']).to_owned()
}

//! Produces the bytes that replace a TIFF's header and directories in place.

use super::{ASCII, Directory, Field, Tiff, header::OffsetWidth};
use crate::{SlideError, error::Result};

/// A file offset and the bytes to put there.
pub(crate) type Patch = (u64, Vec<u8>);

impl Tiff<'_> {
    /// Returns the header with another first directory.
    pub(crate) fn rewrite_header(&self, first: &Directory) -> Result<Patch> {
        let start = self.read_range(0, if self.layout.width == OffsetWidth::Big { 8 } else { 4 })?;
        Ok((0, [start, self.layout.order.encode(first.at, self.layout.next_len())].concat()))
    }

    /// Returns a directory that has only these fields and is followed by `next`, and the new text of those fields that
    /// have one.
    pub(crate) fn rewrite_directory(
        &self,
        directory: &Directory,
        fields: &[(&Field, Option<String>)],
        next: Option<&Directory>,
    ) -> Result<Vec<Patch>> {
        let (layout, order) = (self.layout, self.layout.order);
        let (count_len, field_len, value_len) = (layout.directory_count_len(), layout.field_len(), layout.value_len());
        let stored_count = order.uint(&self.read_range(directory.at, count_len as u64)?) as usize;
        let uppers_at = stored_count * field_len + layout.next_len();
        let stored_len = uppers_at + stored_count * layout.upper_len();
        let stored = self.read_range(directory.at + count_len as u64, stored_len as u64)?;

        let (mut entries, mut uppers, mut patches) =
            (order.encode(fields.len() as u64, count_len), Vec::new(), Vec::new());
        for (field, text) in fields {
            let position = usize::from(field.position);
            let mut entry = stored[position * field_len..][..field_len].to_vec();
            if let Some(text) = text {
                let mut value = self.text_value(field, text)?;
                entry[4..4 + value_len].copy_from_slice(&order.encode(value.len() as u64, value_len));
                if field.inline.is_some() {
                    value.resize(value_len, 0);
                    entry[4 + value_len..].copy_from_slice(&value);
                } else {
                    patches.push((field.at, value));
                }
            }
            entries.extend(entry);
            uppers.extend_from_slice(&stored[uppers_at + position * layout.upper_len()..][..layout.upper_len()]);
        }
        entries.extend(order.encode(next.map_or(0, |next| next.at), layout.next_len()));
        entries.extend(uppers);
        patches.push((directory.at, entries));
        Ok(patches)
    }

    fn text_value(&self, field: &Field, text: &str) -> Result<Vec<u8>> {
        let (mut value, stored_len) = (text.as_bytes().to_vec(), self.check_inside(field)? as usize);
        let terminator_len = usize::from(field.kind == ASCII);
        // Readers would look for a shorter value inside the entry.
        let len_min = if field.inline.is_some() { 0 } else { stored_len.min(self.layout.value_len() + 1) };
        value.resize(value.len().max(len_min.saturating_sub(terminator_len)), b' ');
        // Some writers omit the terminator.
        if value.len() < stored_len {
            value.resize(value.len() + terminator_len, 0);
        }
        if value.len() <= stored_len {
            Ok(value)
        } else {
            Err(SlideError::Unsupported(format!("the text in tag {} has no room for its replacement", field.tag)))
        }
    }
}

//! Tile offset and length tables, read on demand.
//!
//! The tables of a 20 GB slide take megabytes, so they are never loaded whole. A lookup reads one entry, usually from
//! the page cache. This takes a fraction of a microsecond, needs no lock and leaves no cache to limit. An open slide
//! therefore uses constant memory however much of it is read.

use super::header::ByteOrder;
use crate::{ReadAt, SlideError, error::Result};
use std::ops::Range;

/// An array of unsigned integers, verified to be inside the file.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TagTable {
    pub(crate) at: u64,
    pub(crate) count: u64,
    /// Bytes per entry.
    pub(crate) value_len: u8,
    pub(crate) order: ByteOrder,
}

impl TagTable {
    pub(crate) fn get(&self, source: &dyn ReadAt, index: u64) -> Result<u64> {
        if index >= self.count {
            return Err(SlideError::Outside(format!("entry {index} of a table of {}", self.count)));
        }
        let mut value = [0; 8];
        let value = &mut value[..usize::from(self.value_len).min(8)];
        source.read_exact_at(value, self.at + index * u64::from(self.value_len))?;
        Ok(self.order.uint(value))
    }

    /// Reads entries that the table has.
    pub(crate) fn get_all(&self, source: &dyn ReadAt, indices: &Range<u64>) -> Result<Vec<u64>> {
        let mut bytes = vec![0; (indices.end - indices.start) as usize * usize::from(self.value_len)];
        source.read_exact_at(&mut bytes, self.at + indices.start * u64::from(self.value_len))?;
        Ok(bytes.chunks_exact(self.value_len.into()).map(|value| self.order.uint(value)).collect())
    }

    /// Returns true if any entry in the range is 0. Does not allocate.
    pub(crate) fn any_zero(&self, source: &dyn ReadAt, indices: Range<u64>) -> Result<bool> {
        if indices.start >= indices.end {
            return Ok(false);
        }
        if indices.end > self.count {
            return Err(SlideError::Outside(format!("entry {} of a table of {}", indices.end - 1, self.count)));
        }
        let value_len = usize::from(self.value_len).clamp(1, 8);
        let mut buffer = [0; 4096];
        let mut at = indices.start;
        while at < indices.end {
            let count = (indices.end - at).min((buffer.len() / value_len) as u64);
            let values = &mut buffer[..count as usize * value_len];
            source.read_exact_at(values, self.at + at * value_len as u64)?;
            if values.chunks_exact(value_len).any(|value| value.iter().all(|&byte| byte == 0)) {
                return Ok(true);
            }
            at += count;
        }
        Ok(false)
    }
}

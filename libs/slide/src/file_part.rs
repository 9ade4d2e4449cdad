//! A byte range of a source that is read like a file of its own: a file in an archive, or one embedded in another.

use crate::{ReadAt, SlideError, error::Result};
use std::{io, ops::Range};

#[derive(Clone)]
pub(crate) struct FilePart<'a> {
    source: &'a dyn ReadAt,
    /// Its place in the source.
    pub(crate) bytes: Range<u64>,
    /// For errors.
    pub(crate) name: &'a str,
}

impl<'a> FilePart<'a> {
    pub(crate) fn new(source: &'a dyn ReadAt, bytes: Range<u64>, name: &'a str) -> Self {
        Self { source, bytes, name }
    }

    pub(crate) fn whole(source: &'a dyn ReadAt, name: &'a str) -> Self {
        Self::new(source, 0..source.len(), name)
    }

    /// Returns the place in the source of `len` bytes at `at`. Fails if the file ends before them.
    pub(crate) fn locate(&self, at: u64, len: u64) -> Result<Range<u64>> {
        match at.checked_add(len) {
            Some(end) if end <= self.len() => Ok(self.bytes.start + at..self.bytes.start + end),
            _ => Err(self.damaged("is cut short")),
        }
    }

    /// The caller must limit `len` to what fits in memory.
    pub(crate) fn read(&self, at: u64, len: u64) -> Result<Vec<u8>> {
        let start = self.locate(at, len)?.start;
        let mut bytes = vec![0; len as usize];
        self.source.read_exact_at(&mut bytes, start)?;
        Ok(bytes)
    }

    /// Reads the first `len` bytes, or the whole file if it is shorter.
    pub(crate) fn head(&self, len: u64) -> Result<Vec<u8>> {
        self.read(0, len.min(self.len()))
    }

    /// `predicate` continues a sentence that begins with the file's name.
    pub(crate) fn damaged(&self, predicate: &str) -> SlideError {
        SlideError::Damaged(format!("{} {predicate}", self.name))
    }
}

impl ReadAt for FilePart<'_> {
    fn len(&self) -> u64 {
        self.bytes.end - self.bytes.start
    }

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        let bytes = self.locate(offset, buf.len() as u64).map_err(|_| io::ErrorKind::UnexpectedEof)?;
        self.source.read_exact_at(buf, bytes.start)
    }
}

/// Reads numbers from a header. A number beyond the end of the bytes is 0.
pub(crate) trait LittleEndian {
    fn u32_at(&self, at: usize) -> u32;

    fn i32_at(&self, at: usize) -> i32 {
        self.u32_at(at).cast_signed()
    }

    fn u64_at(&self, at: usize) -> u64 {
        u64::from(self.u32_at(at)) | u64::from(self.u32_at(at + 4)) << 32
    }
}

impl LittleEndian for [u8] {
    fn u32_at(&self, at: usize) -> u32 {
        self.get(at..).and_then(Self::first_chunk).map_or(0, |bytes| u32::from_le_bytes(*bytes))
    }
}

/// Decodes little-endian UTF-16 up to the first NUL.
pub(crate) fn utf16(bytes: &[u8]) -> String {
    let units = bytes.as_chunks().0.iter().map(|pair| u16::from_le_bytes(*pair)).take_while(|unit| *unit != 0);
    char::decode_utf16(units).map(|letter| letter.unwrap_or(char::REPLACEMENT_CHARACTER)).collect()
}

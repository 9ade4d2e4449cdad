//! Lists a ZIP archive without a seek for each file.
//!
//! A file's bytes follow a local header, whose length the central directory does not state. In an archive of many
//! files, those that take the same extra room are taken to have headers of the same length.

use super::ArchivedFile;
use crate::limits::ARCHIVE_FILES_MAX;
use std::{
    cell::Cell,
    collections::HashMap,
    io::{self, BufReader, Read, Seek, SeekFrom},
};
use zip::{CompressionMethod, ZipArchive};

const LOCAL_HEADER_LEN: usize = 30;
const SIGNATURE: &[u8] = b"PK\x03\x04";
/// Up to this many files, every header is read.
const FEW_FILES: usize = 10_000;

pub(super) fn list(reader: &mut (impl Read + Seek)) -> io::Result<Vec<ArchivedFile>> {
    let is_listed = Cell::new(false);
    let mut archive = ZipArchive::new(DirectoryReader { reader: BufReader::new(&mut *reader), is_listed: &is_listed })?;
    is_listed.set(true);
    let (mut files, mut stored) = (Vec::new(), Vec::new());
    for index in 0..archive.len().min(ARCHIVE_FILES_MAX + 1) {
        let file = archive.by_index_raw(index)?;
        let is_plain = file.compression() == CompressionMethod::Stored && !file.encrypted();
        stored.push((file.header_start(), is_plain.then(|| (file.size(), file.name_raw().len()))));
        files.push(ArchivedFile { path: file.name().to_owned(), bytes: None });
    }
    let mut header_lens = HashMap::new();
    for (index, file) in files.iter_mut().enumerate() {
        let (at, Some((len, name_len))) = stored[index] else { continue };
        let next = stored.get(index + 1).filter(|_| stored.len() > FEW_FILES && len < u32::MAX.into());
        let kind = next.and_then(|(next, _)| Some((next.checked_sub(at)?.checked_sub(len)?, name_len)));
        let header_len = match kind.and_then(|kind| header_lens.get(&kind)) {
            Some(known) => *known,
            None => local_header_len(reader, at)?,
        };
        header_lens.extend(kind.map(|kind| (kind, header_len)));
        file.bytes = Some(at.saturating_add(header_len)..at.saturating_add(header_len).saturating_add(len));
    }
    Ok(files)
}

fn local_header_len(reader: &mut (impl Read + Seek), at: u64) -> io::Result<u64> {
    let mut header = [0; LOCAL_HEADER_LEN];
    reader.seek(SeekFrom::Start(at))?;
    reader.read_exact(&mut header)?;
    let [name_len, extra_len] = [26, 28].map(|at| u64::from(u16::from_le_bytes([header[at], header[at + 1]])));
    if header.starts_with(SIGNATURE) {
        Ok(LOCAL_HEADER_LEN as u64 + name_len + extra_len)
    } else {
        Err(io::Error::other("the header of a file is damaged"))
    }
}

/// The library reads a file's local header before it tells about the file. This reader gives it an empty one.
struct DirectoryReader<'a, R> {
    reader: R,
    is_listed: &'a Cell<bool>,
}

impl<R: Read> Read for DirectoryReader<'_, R> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        if !self.is_listed.get() {
            return self.reader.read(buf);
        }
        SIGNATURE.chain(io::repeat(0)).read_exact(buf)?;
        Ok(buf.len())
    }
}

impl<R: Seek> Seek for DirectoryReader<'_, R> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        // The library seeks to where it is after each entry, which would empty the buffer.
        let at = self.reader.stream_position()?;
        if to == SeekFrom::Start(at) { Ok(at) } else { self.reader.seek(to) }
    }

    fn stream_position(&mut self) -> io::Result<u64> {
        self.reader.stream_position()
    }
}

//! Slides of several files, stored as one uncompressed ZIP or tar archive.
//!
//! Each file is then a byte range, so tiles are read in place. Separate files on a node's disk would spare programs the
//! unpacking, but uploads, hash lists, clones, repairs and archives would all have to handle sets of files.

mod slide_archive;
mod slide_folder;
mod zip_listing;
mod zip_of_files;

pub use slide_archive::SlideArchive;
pub(crate) use slide_folder::{SlideFolder, compressed, missing};
pub use zip_of_files::ZipOfFiles;

use crate::{
    ReadAt, SlideError,
    error::Result,
    limits::{ARCHIVE_FILES_MAX, TAR_LISTING_LEN_MAX, ZIP_LISTING_LEN_MAX},
};
use std::{
    io::{self, Read, Seek, SeekFrom},
    ops::Range,
};

const TAR_MAGIC_AT: usize = 257;

/// A file in an archive.
#[derive(Debug)]
pub(crate) struct ArchivedFile {
    /// With `/` between folders.
    pub(crate) path: String,
    /// Its bytes in the archive. `None` if it is compressed or encrypted.
    pub(crate) bytes: Option<Range<u64>>,
}

impl ArchivedFile {
    /// Returns the path without its folders.
    pub(crate) fn name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }
}

/// Lists the files of a ZIP or tar archive. Returns `None` for other formats.
pub(crate) fn list(source: &dyn ReadAt) -> Result<Option<Vec<ArchivedFile>>> {
    let mut head = vec![0; source.len().min(512) as usize];
    source.read_exact_at(&mut head, 0)?;
    let mut reader = LimitedReader { source, at: 0, budget: TAR_LISTING_LEN_MAX, failure: None };
    let listed = match head.get(TAR_MAGIC_AT..) {
        _ if head.starts_with(b"PK\x03\x04") => {
            reader.budget = ZIP_LISTING_LEN_MAX;
            zip_listing::list(&mut reader)
        }
        Some(magic) if magic.starts_with(b"ustar") => list_tar(&mut reader),
        _ => return Ok(None),
    };
    if let Some(failure) = reader.failure {
        return Err(failure.into());
    }
    let mut files =
        listed.map_err(|error| SlideError::NotASlide(format!("it is an archive that cannot be listed: {error}")))?;
    if files.len() > ARCHIVE_FILES_MAX {
        return Err(SlideError::NotASlide(format!("it is an archive of more than {ARCHIVE_FILES_MAX} files")));
    }
    for file in &mut files {
        // Some programs on Windows write backslashes.
        file.path = file.path.replace('\\', "/");
        if file.bytes.as_ref().is_some_and(|bytes| bytes.end > source.len()) {
            return Err(SlideError::NotASlide(format!("it is an archive that ends inside {}", file.path)));
        }
    }
    // macOS adds a file `._NAME` with the attributes of each file.
    files.retain(|file| !matches!(file.name().as_bytes(), [] | [b'.', b'_', ..]));
    Ok(Some(files))
}

fn list_tar(reader: &mut LimitedReader<'_>) -> io::Result<Vec<ArchivedFile>> {
    let mut files = Vec::new();
    for entry in tar::Archive::new(reader).entries_with_seek()? {
        let entry = entry?;
        let start = entry.raw_file_position();
        if entry.header().entry_type().is_file() {
            let bytes = Some(start..start.saturating_add(entry.size()));
            files.push(ArchivedFile { path: String::from_utf8_lossy(&entry.path_bytes()).into_owned(), bytes });
        }
    }
    Ok(files)
}

/// Reads a limited number of bytes, because a search for the directory of a damaged ZIP would read all of it.
struct LimitedReader<'a> {
    source: &'a dyn ReadAt,
    at: u64,
    budget: u64,
    /// An error of the source, which says nothing about the archive.
    failure: Option<io::Error>,
}

impl Read for LimitedReader<'_> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        let len = self.source.len().saturating_sub(self.at).min(buf.len() as u64);
        self.budget =
            self.budget.checked_sub(len).ok_or_else(|| io::Error::other("its directory is missing or too long"))?;
        if len > 0
            && let Err(error) = self.source.read_exact_at(&mut buf[..len as usize], self.at)
        {
            self.failure = Some(error);
            return Err(io::ErrorKind::Other.into());
        }
        self.at += len;
        Ok(len as usize)
    }
}

impl Seek for LimitedReader<'_> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let at = match to {
            SeekFrom::Start(at) => Some(at),
            SeekFrom::End(by) => self.source.len().checked_add_signed(by),
            SeekFrom::Current(by) => self.at.checked_add_signed(by),
        };
        self.at = at.ok_or(io::ErrorKind::InvalidInput)?;
        Ok(self.at)
    }
}

//! Reads ZIP archives. The central directory is not trusted and is checked against the data.

use super::{PackageError, staging::Staging};
use std::{
    cell::Cell,
    collections::HashSet,
    fs::File,
    io::{self, BufReader, Read, Seek, SeekFrom},
    path::Path,
    rc::Rc,
    str,
};
use zip::{ZipArchive, result::ZipError};

/// Central directory bytes allowed per entry. The directory is held in memory.
const DIRECTORY_PER_ENTRY: u64 = 256;
/// File type bits of a mode (`S_IFMT`).
const KIND: u32 = 0o170_000;
const REGULAR: u32 = 0o100_000;
const FOLDER: u32 = 0o040_000;
const LINK: u32 = 0o120_000;
/// Longest target of a link.
const TARGET_LEN_MAX: u64 = 4096;

/// A reader with a removable limit. The `zip` crate has no other way to limit the size of the central directory.
struct DirectoryLimit {
    inner: BufReader<File>,
    left: Rc<Cell<Option<u64>>>,
}

impl Read for DirectoryLimit {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.inner.read(buffer)?;
        if let Some(left) = self.left.get() {
            let left = left.checked_sub(read as u64);
            self.left.set(Some(left.ok_or_else(|| io::Error::other("its directory is too long"))?));
        }
        Ok(read)
    }
}

impl Seek for DirectoryLimit {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.inner.seek(to)
    }
}

pub(super) fn read(package: &Path, staging: &mut Staging<'_>) -> Result<(), PackageError> {
    let unreadable = |error: ZipError| PackageError::Invalid(format!("the .zip cannot be read: {error}"));
    let open = || File::open(package).map(BufReader::new).map_err(PackageError::io(package));
    let max = staging.limits().entries;
    let left = Rc::new(Cell::new(Some(max.saturating_mul(DIRECTORY_PER_ENTRY).max(1 << 20))));
    let mut archive = ZipArchive::new(DirectoryLimit { inner: open()?, left: Rc::clone(&left) }).map_err(unreadable)?;
    left.set(None);
    check_directory(open()?, archive.central_directory_start(), archive.len() as u64)?;

    let mut ranges = Vec::new();
    for index in 0..archive.len() {
        let listed = archive.name_for_index(index).unwrap_or_default().to_owned();
        let mut entry = archive.by_index(index).map_err(|error| PackageError::entry(&listed, error))?;
        // Many tools write UTF-8 without setting the flag.
        let raw = entry.name_raw();
        let name = if str::from_utf8(raw).is_ok() { raw.to_owned() } else { entry.name().as_bytes().to_owned() };
        let mode = entry.unix_mode().unwrap_or_default();
        let size = entry.size();
        ranges.push((entry.header_start(), entry.data_start().unwrap_or_default() + entry.compressed_size()));
        match mode & KIND {
            FOLDER => staging.folder(&name)?,
            0 | REGULAR if name.ends_with(b"/") => staging.folder(&name)?,
            0 | REGULAR => {
                // Read one extra byte to detect an understated size.
                let len = staging.file(&name, mode, (&mut entry).take(size.saturating_add(1)))?;
                if len.is_some_and(|len| len != size) {
                    let reason =
                        format!("its size differs from the {size} bytes declared in the directory of the .zip");
                    return Err(PackageError::entry(&listed, reason));
                }
            }
            LINK => {
                let mut target = Vec::new();
                let read = (&mut entry).take(TARGET_LEN_MAX).read_to_end(&mut target);
                read.map_err(|error| PackageError::entry(&listed, error))?;
                staging.symlink(&name, &target)?;
            }
            _ => return Err(PackageError::entry(&listed, "it is neither a file nor a folder nor a link")),
        }
    }
    // Overlapping entries are a known form of ZIP bomb.
    ranges.sort_unstable();
    if ranges.is_sorted_by(|(_, end), (begin, _)| end <= begin) {
        Ok(())
    } else {
        Err(PackageError::Invalid("the .zip has overlapping entries".to_owned()))
    }
}

/// Checks the central directory for duplicate names, of which the `zip` crate keeps only the last.
fn check_directory(mut archive: BufReader<File>, start: u64, entries: u64) -> Result<(), PackageError> {
    let unreadable =
        |error: io::Error| PackageError::Invalid(format!("the directory of the .zip cannot be read: {error}"));
    archive.seek(SeekFrom::Start(start)).map_err(unreadable)?;
    let mut names = HashSet::new();
    let mut header = [0; 46];
    loop {
        // The end record is shorter than an entry, so this read may hit EOF.
        let read = archive.read_exact(&mut header);
        if read.is_err() || !header.starts_with(b"PK\x01\x02") {
            break;
        }
        let len = |at: usize| match header.get(at..at + 2) {
            Some(&[low, high]) => u16::from_le_bytes([low, high]),
            _ => 0,
        };
        let mut name = vec![0; len(28).into()];
        archive.read_exact(&mut name).map_err(unreadable)?;
        archive.seek_relative(i64::from(len(30)) + i64::from(len(32))).map_err(unreadable)?;
        if !names.insert(name.clone()) {
            return Err(PackageError::entry(&String::from_utf8_lossy(&name), "it is in the package twice"));
        }
        if names.len() as u64 > entries {
            break;
        }
    }
    if names.len() as u64 == entries {
        Ok(())
    } else {
        Err(PackageError::Invalid("the number of entries in the .zip differs from its end record".to_owned()))
    }
}

//! A file of fixed length that makes appended entries durable with one write and one sync.
//!
//! A commit of the [database](super::log_database) costs several times as much. The entries are committed to it when the
//! journal is full, and with any other change. That commit stores a new random *salt*, and the file is reused from its start.
//! After a crash, the frames with that salt are replayed into the database.
//!
//! A frame starts at a page, so that a torn write cannot touch an earlier one. Its parts, all little-endian:
//!
//! 1. The salt (`u64`), then the length and the CRC-32 of the rest (both `u32`).
//! 2. The commit index, as a length (`u32`) and bytes. Empty if it is not known.
//! 3. For each entry its index (`u64`), its length (`u32`) and its bytes.

use super::{
    StoreError,
    log_cache::Bytes,
    log_database::{LogChange, LogDatabase},
};
use microtome_server::durable_fs;
use std::{
    fs::{self, File},
    io,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};

const JOURNAL_LEN: usize = 1 << 20;
const PAGE_LEN: usize = 4096;
const HEADER_LEN: usize = 16;

pub(super) struct Journal {
    file: File,
    /// `None` once it is closed.
    salt: Option<u64>,
    /// Where the next frame starts.
    offset: usize,
    /// Changes that are in the journal and not yet committed to the database.
    pending: Vec<LogChange>,
}

/// Returns the path of the journal that belongs to a database.
pub(super) fn path_beside(database: &Path) -> PathBuf {
    database.with_extension("journal")
}

impl Journal {
    /// Opens or creates the journal, and moves its entries to the database.
    pub(super) fn open(path: &Path, db: &LogDatabase) -> Result<Self, StoreError> {
        let failed = |error| StoreError::io(path, error);
        let damaged = |reason: &str| StoreError::Damaged { path: path.to_owned(), reason: reason.to_owned() };
        let (mut pending, mut committed) = (Vec::new(), None);
        match db.journal_salt().map_err(failed)? {
            Some(salt) => {
                let bytes = fs::read(path).map_err(|error| match error.kind() {
                    io::ErrorKind::NotFound => damaged("it is missing"),
                    _ => failed(error),
                })?;
                for frame in read_frames(&bytes, salt).map_err(damaged)? {
                    committed = frame.committed.or(committed);
                    pending.push(LogChange::Append(frame.entries));
                }
            }
            // With all its blocks written, a sync need not wait for the file system's own journal.
            None => durable_fs::write(path, &vec![0; JOURNAL_LEN]).map_err(failed)?,
        }
        let file = File::options().write(true).open(path).map_err(failed)?;
        let mut journal = Self { file, salt: Some(0), offset: 0, pending };
        journal.move_to(db, committed.as_deref()).map_err(failed)?;
        Ok(journal)
    }

    /// Makes the changes durable. If entries have reached the database, returns the index after the last one.
    pub(super) fn commit(
        &mut self,
        db: &LogDatabase,
        mut changes: Vec<LogChange>,
        committed: Option<&[u8]>,
    ) -> io::Result<Option<u64>> {
        if changes.iter().any(|change| matches!(change, LogChange::CloseJournal)) {
            self.salt = None;
        }
        let frame = self.salt.and_then(|salt| frame(salt, &changes, committed, JOURNAL_LEN - self.offset));
        self.pending.append(&mut changes);
        let Some(frame) = frame else { return self.move_to(db, committed) };
        self.file.write_all_at(&frame, self.offset as u64)?;
        self.file.sync_data()?;
        self.offset += frame.len();
        Ok(None)
    }

    fn move_to(&mut self, db: &LogDatabase, committed: Option<&[u8]>) -> io::Result<Option<u64>> {
        (self.salt, self.offset) = (self.salt.map(|_| rand::random()), 0);
        db.commit(&std::mem::take(&mut self.pending), committed, self.salt)
    }
}

/// Returns `None` if a change is not an append, or the frame would be longer than `len_max`.
fn frame(salt: u64, changes: &[LogChange], committed: Option<&[u8]>, len_max: usize) -> Option<Vec<u8>> {
    let put = |frame: &mut Vec<u8>, bytes: &[u8]| {
        (frame.len() + size_of::<u32>() + bytes.len() <= len_max).then(|| {
            frame.extend((bytes.len() as u32).to_le_bytes());
            frame.extend_from_slice(bytes);
        })
    };
    let mut frame = Vec::with_capacity(PAGE_LEN);
    frame.resize(HEADER_LEN, 0);
    put(&mut frame, committed.unwrap_or_default())?;
    for change in changes {
        let LogChange::Append(entries) = change else { return None };
        for (index, bytes) in entries {
            frame.extend(index.to_le_bytes());
            put(&mut frame, bytes)?;
        }
    }
    let (header, rest) = frame.split_at_mut(HEADER_LEN);
    header[..8].copy_from_slice(&salt.to_le_bytes());
    header[8..12].copy_from_slice(&(rest.len() as u32).to_le_bytes());
    header[12..].copy_from_slice(&crc32fast::hash(rest).to_le_bytes());
    // A whole page is written without reading it from the disk first.
    frame.resize(frame.len().next_multiple_of(PAGE_LEN), 0);
    Some(frame)
}

struct Frame {
    committed: Option<Vec<u8>>,
    entries: Vec<(u64, Bytes)>,
}

/// A frame is synced before the next is written, so only the last one can be torn.
fn read_frames(mut journal: &[u8], salt: u64) -> Result<Vec<Frame>, &'static str> {
    if journal.len() != JOURNAL_LEN {
        return Err("it has the wrong length");
    }
    let (mut frames, mut has_ended) = (Vec::new(), false);
    while !journal.is_empty() {
        let len = match read_frame(journal, salt) {
            Some(_) if has_ended => return Err("entries in its middle cannot be read"),
            Some((frame, len)) => {
                frames.push(frame);
                len.next_multiple_of(PAGE_LEN)
            }
            None => {
                has_ended = true;
                PAGE_LEN
            }
        };
        journal = &journal[len..];
    }
    Ok(frames)
}

/// Also returns the frame's length.
fn read_frame(mut bytes: &[u8], salt: u64) -> Option<(Frame, usize)> {
    take(&mut bytes).filter(|found| u64::from_le_bytes(*found) == salt)?;
    let (len, crc) = (u32::from_le_bytes(take(&mut bytes)?) as usize, u32::from_le_bytes(take(&mut bytes)?));
    let mut rest = bytes.get(..len).filter(|rest| crc32fast::hash(rest) == crc)?;
    let committed = take_with_length(&mut rest)?;
    let mut frame = Frame { committed: (!committed.is_empty()).then(|| committed.to_vec()), entries: Vec::new() };
    while !rest.is_empty() {
        frame.entries.push((u64::from_le_bytes(take(&mut rest)?), take_with_length(&mut rest)?.into()));
    }
    Some((frame, HEADER_LEN + len))
}

fn take<const LEN: usize>(bytes: &mut &[u8]) -> Option<[u8; LEN]> {
    bytes.split_off(..LEN)?.try_into().ok()
}

fn take_with_length<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = u32::from_le_bytes(take(bytes)?);
    bytes.split_off(..len as usize)
}

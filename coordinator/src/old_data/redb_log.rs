//! Converts the log of protocols 6 and 7: a redb database and, after a crash of protocol 7, a journal of the newest entries.
//!
//! Each frame of the journal starts at a page. Its parts, all little-endian:
//!
//! 1. The salt that the database names (`u64`), then the length and the CRC-32 of the rest (both `u32`).
//! 2. The commit index, as a length (`u32`) and bytes. Empty if it is not known.
//! 3. For each entry its index (`u64`), its length (`u32`) and its bytes.

use crate::store::{
    StoreError,
    log_record::{LogRecord, RecordKind},
    log_segments::{SEGMENT_LEN, SegmentWriter, StoredMetadata},
    saved_state::catch_panic,
    snapshot_format::damaged,
};
use redb::{Builder, ReadableDatabase as _, TableDefinition};
use std::{fs, io, path::Path};

const ENTRIES: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("entries");
const METADATA: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("facts");
/// redb's own page cache, in bytes.
const CACHE_LEN: usize = 4 << 20;
const JOURNAL_LEN: usize = 1 << 20;
const PAGE_LEN: usize = 4096;
const HEADER_LEN: usize = 16;

/// Copies the database and its journal to a new log.
pub(crate) fn import(database: &Path, journal: &Path, to: &mut SegmentWriter) -> Result<(), StoreError> {
    let salt = catch_panic(|| import_database(database, to).map_err(io_error));
    let Some(salt) = salt.map_err(|error| StoreError::reading(database, error))? else { return Ok(()) };
    fs::read(journal)
        .and_then(|bytes| to.write(read_frames(&bytes, salt)?))
        .map_err(|error| StoreError::reading(journal, error))
}

/// Returns the journal's salt, if the journal was in use.
fn import_database(path: &Path, to: &mut SegmentWriter) -> Result<Option<u64>, redb::Error> {
    let mut db = Builder::new().set_cache_size(CACHE_LEN).open(path)?;
    // By itself, redb verifies its checksums only after a crash.
    db.check_integrity()?;
    let read = db.begin_read()?;
    let (facts, entries) = (read.open_table(METADATA)?, read.open_table(ENTRIES)?);
    let get = |key| facts.get(key).map(|value| value.map(|value| value.value().to_vec()));
    let number = |key| get(key).map(|bytes| bytes?.try_into().ok().map(u64::from_le_bytes));
    let start = number("start")?.unwrap_or(0);
    let mut entries = entries.range(start..)?.peekable();
    while entries.peek().is_some() {
        let (mut chunk, mut len) = (Vec::new(), 0);
        while len < SEGMENT_LEN
            && let Some((index, bytes)) = entries.next().transpose()?
        {
            len += bytes.value().len();
            chunk.push((index.value(), bytes));
        }
        to.write(chunk.iter().map(|(index, bytes)| LogRecord::new(RecordKind::Entry, *index, bytes.value())))?;
    }
    to.write(
        StoredMetadata { vote: get("vote")?, committed: get("committed")?, purged: get("purged")?, start }.records(),
    )?;
    Ok(number("journal")?)
}

fn io_error(error: redb::Error) -> io::Error {
    match error {
        redb::Error::Io(error) => error,
        error => damaged(&error.to_string()),
    }
}

/// A frame was synced before the next was written, so only the last one can be torn.
fn read_frames(mut journal: &[u8], salt: u64) -> io::Result<Vec<LogRecord<'_>>> {
    if journal.len() != JOURNAL_LEN {
        return Err(damaged("it has the wrong length"));
    }
    let (mut records, mut has_ended) = (Vec::new(), false);
    while !journal.is_empty() {
        let len = match read_frame(journal, salt) {
            Some(_) if has_ended => return Err(damaged("entries in its middle cannot be read")),
            Some((frame, len)) => {
                records.extend(frame);
                len.next_multiple_of(PAGE_LEN)
            }
            None => {
                has_ended = true;
                PAGE_LEN
            }
        };
        journal = &journal[len..];
    }
    Ok(records)
}

/// Also returns the frame's length.
fn read_frame(mut bytes: &[u8], salt: u64) -> Option<(Vec<LogRecord<'_>>, usize)> {
    take(&mut bytes).filter(|found| u64::from_le_bytes(*found) == salt)?;
    let (len, crc) = (u32::from_le_bytes(take(&mut bytes)?) as usize, u32::from_le_bytes(take(&mut bytes)?));
    let mut rest = bytes.get(..len).filter(|rest| crc32fast::hash(rest) == crc)?;
    let (committed, mut records) = (take_with_length(&mut rest)?, Vec::new());
    while !rest.is_empty() {
        records.push(LogRecord::new(
            RecordKind::Entry,
            u64::from_le_bytes(take(&mut rest)?),
            take_with_length(&mut rest)?,
        ));
    }
    records.extend((!committed.is_empty()).then(|| LogRecord::new(RecordKind::Committed, 0, committed)));
    Some((records, HEADER_LEN + len))
}

fn take<const LEN: usize>(bytes: &mut &[u8]) -> Option<[u8; LEN]> {
    bytes.split_off(..LEN)?.try_into().ok()
}

fn take_with_length<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = u32::from_le_bytes(take(bytes)?);
    bytes.split_off(..len as usize)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::log::Log;

    /// Writes a log as protocols 6 and 7 did, with the entries 3 to 9.
    fn write_database(path: &Path) {
        let db = Builder::new().create(path).unwrap();
        let transaction = db.begin_write().unwrap();
        let mut facts = transaction.open_table(METADATA).unwrap();
        facts.insert("start", 3_u64.to_le_bytes().as_slice()).unwrap();
        facts.insert("vote", b"vote".as_slice()).unwrap();
        facts.insert("purged", b"two".as_slice()).unwrap();
        let mut entries = transaction.open_table(ENTRIES).unwrap();
        for index in 3..10 {
            entries.insert(index, format!("entry {index}").as_bytes()).unwrap();
        }
        drop((facts, entries));
        transaction.commit().unwrap();
    }

    #[tokio::test]
    async fn a_log_in_redb_is_converted_unless_it_is_damaged() {
        let root = tempfile::tempdir().unwrap();
        let database = root.path().join("log.redb");
        let new = root.path().join("converted");
        write_database(&database);
        let convert = || SegmentWriter::create(&new, |to| import(&database, &root.path().join("log.journal"), to));
        convert().unwrap();
        let converted = Log::open(&new).unwrap();
        let expected =
            StoredMetadata { vote: Some(b"vote".to_vec()), committed: None, purged: Some(b"two".to_vec()), start: 3 };
        assert_eq!(converted.metadata(), expected);
        let entries: Vec<_> = (3..10).map(|index| (index, format!("entry {index}").into_bytes().into())).collect();
        assert_eq!(converted.read(0..10, usize::MAX).unwrap(), entries);

        let mut bytes = fs::read(&database).unwrap();
        let at = bytes.windows(7).position(|text| text == b"entry 9").unwrap();
        bytes[at] ^= 1;
        fs::write(&database, bytes).unwrap();
        for _ in 0..2 {
            assert!(matches!(convert(), Err(StoreError::Damaged { .. })));
        }
        fs::write(&database, []).unwrap();
        assert!(matches!(convert(), Err(StoreError::Damaged { .. })));
    }
}

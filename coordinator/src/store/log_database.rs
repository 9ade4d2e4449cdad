//! The redb tables that store the log. Every commit is fsynced.

use super::{StoreError, force_flush::resync, log_cache::Bytes};
use redb::{Builder, DatabaseError, ReadableDatabase as _, ReadableTable as _, TableDefinition, TableError};
use std::{
    io,
    ops::Range,
    path::Path,
    thread,
    time::{Duration, Instant},
};

const ENTRIES: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("entries");
const METADATA: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("facts");
/// Key of the format version, a little-endian `u64`.
const VERSION_KEY: &str = "version";
/// Key of the index after the last purged entry, a little-endian `u64`.
const START_KEY: &str = "start";
/// Key of the salt of the [journal](super::log_journal) while that is in use, a little-endian `u64`.
const JOURNAL_KEY: &str = "journal";

/// Format version of the tables.
const VERSION: u32 = 1;
/// The version while the journal is in use. Version 0.6.0 would miss its entries, and refuses this.
const VERSION_WITH_JOURNAL: u32 = 2;
/// A commit deletes this many more purged entries than it appends. Deleting all at once would hold up writes.
const DELETED_EXTRA: u64 = 256;
/// redb's own page cache, in bytes.
const CACHE_LEN: usize = 4 << 20;
/// A handle that was just dropped may hold the file a little longer. Other processes are excluded by the folder's lock.
const OPEN_TIMEOUT: Duration = Duration::from_secs(60);

/// Metadata stored with the entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MetadataKey {
    /// The vote.
    Vote,
    /// The last purged entry.
    Purged,
    /// The last entry known to be committed. Saved with the next write, since it only speeds up startup.
    Committed,
}

impl MetadataKey {
    fn key(self) -> &'static str {
        match self {
            Self::Vote => "vote",
            Self::Purged => "purged",
            Self::Committed => "committed",
        }
    }
}

/// A write to the log.
pub(super) enum LogChange {
    Append(Vec<(u64, Bytes)>),
    Vote(Vec<u8>),
    /// Removes the entries from this index on.
    Truncate(u64),
    /// Removes the entries up to and including `upto`, and stores `mark` as the last purged entry.
    Purge {
        upto: u64,
        mark: Vec<u8>,
    },
    CloseJournal,
}

/// The log's file.
pub(super) struct LogDatabase(redb::Database);

impl LogDatabase {
    /// Opens or creates the file.
    pub(super) fn open(path: &Path) -> Result<Self, StoreError> {
        let db = Self(open(path)?);
        let damaged = |reason: String| StoreError::Damaged { path: path.to_owned(), reason };
        let read = db.0.begin_read().map_err(|error| damaged(error.to_string()))?;
        if let Err(TableError::TableDoesNotExist(_)) = read.open_table(METADATA) {
            db.commit(&[], None, None).map_err(|error| StoreError::io(path, error))?;
        }
        match db.number(VERSION_KEY).map_err(|error| damaged(error.to_string()))?.map(u32::try_from) {
            Some(Ok(VERSION | VERSION_WITH_JOURNAL)) => Ok(db),
            Some(Ok(found @ 1..)) => Err(StoreError::Newer { path: path.to_owned(), found }),
            _ => Err(damaged("it carries no version".to_owned())),
        }
    }

    /// Returns the range of stored entries.
    pub(super) fn bounds(&self) -> io::Result<Range<u64>> {
        let start = self.number(START_KEY)?.unwrap_or(0);
        let table = self.0.begin_read().map_err(failed)?.open_table(ENTRIES).map_err(failed)?;
        Ok(start..table.last().map_err(failed)?.map_or(start, |(last, _)| start.max(last.value() + 1)))
    }

    pub(super) fn journal_salt(&self) -> io::Result<Option<u64>> {
        self.number(JOURNAL_KEY)
    }

    fn number(&self, key: &str) -> io::Result<Option<u64>> {
        Ok(self.get(key)?.and_then(|bytes| bytes.try_into().ok()).map(u64::from_le_bytes))
    }

    /// Reads committed metadata.
    pub(super) fn metadata(&self, metadata: MetadataKey) -> io::Result<Option<Vec<u8>>> {
        self.get(metadata.key())
    }

    fn get(&self, key: &str) -> io::Result<Option<Vec<u8>>> {
        let read = self.0.begin_read().map_err(failed)?;
        let metadata_table = read.open_table(METADATA).map_err(failed)?;
        let value = metadata_table.get(key).map_err(failed)?;
        Ok(value.map(|value| value.value().to_vec()))
    }

    /// Passes the entries in `range` to `take` in order until it returns `false`. Returns whether it took all.
    pub(super) fn read(&self, range: Range<u64>, mut take: impl FnMut(u64, &[u8]) -> bool) -> io::Result<bool> {
        let read = self.0.begin_read().map_err(failed)?;
        let table = read.open_table(ENTRIES).map_err(failed)?;
        for entry in table.range(range).map_err(failed)? {
            let (index, bytes) = entry.map_err(failed)?;
            if !take(index.value(), bytes.value()) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Atomically and durably applies `changes` and saves the other arguments. If entries were appended, returns the index
    /// after the last one that remains.
    pub(super) fn commit(
        &self,
        changes: &[LogChange],
        committed: Option<&[u8]>,
        journal_salt: Option<u64>,
    ) -> io::Result<Option<u64>> {
        let (mut end, mut deletable) = (None, DELETED_EXTRA);
        let transaction = self.0.begin_write().map_err(failed)?;
        {
            let mut table = transaction.open_table(ENTRIES).map_err(failed)?;
            let mut metadata_table = transaction.open_table(METADATA).map_err(failed)?;
            for change in changes {
                match change {
                    LogChange::Append(entries) => {
                        for (index, bytes) in entries {
                            table.insert(index, &**bytes).map_err(failed)?;
                            end = Some(index + 1);
                        }
                        deletable += entries.len() as u64;
                    }
                    LogChange::Vote(value) => {
                        metadata_table.insert(MetadataKey::Vote.key(), value.as_slice()).map_err(failed)?;
                    }
                    LogChange::Truncate(from) => {
                        table.retain_in(*from.., |_, _| false).map_err(failed)?;
                        end = end.map(|end: u64| end.min(*from));
                    }
                    LogChange::Purge { upto, mark } => {
                        metadata_table.insert(MetadataKey::Purged.key(), mark.as_slice()).map_err(failed)?;
                        metadata_table.insert(START_KEY, (upto + 1).to_le_bytes().as_slice()).map_err(failed)?;
                    }
                    LogChange::CloseJournal => {}
                }
            }
            let start = metadata_table.get(START_KEY).map_err(failed)?;
            let start = start.and_then(|bytes| bytes.value().try_into().ok()).map_or(0, u64::from_le_bytes);
            // Without the journal, version 0.6.0 may open the file, and it expects no purged entries.
            let first = table.first().map_err(failed)?.map_or(start, |(first, _)| first.value());
            let kept_from = if journal_salt.is_some() { start.min(first + deletable) } else { start };
            if first < kept_from {
                table.retain_in(..kept_from, |_, _| false).map_err(failed)?;
            }
            let version = match journal_salt {
                Some(salt) => {
                    metadata_table.insert(JOURNAL_KEY, salt.to_le_bytes().as_slice()).map_err(failed)?;
                    VERSION_WITH_JOURNAL
                }
                None => {
                    metadata_table.remove(JOURNAL_KEY).map_err(failed)?;
                    VERSION
                }
            };
            metadata_table.insert(VERSION_KEY, u64::from(version).to_le_bytes().as_slice()).map_err(failed)?;
            if let Some(committed) = committed {
                metadata_table.insert(MetadataKey::Committed.key(), committed).map_err(failed)?;
            }
        }
        transaction.commit().map_err(failed)?;
        Ok(end)
    }
}

fn open(path: &Path) -> Result<redb::Database, StoreError> {
    let started = Instant::now();
    loop {
        match resync(path).and_then(|()| Builder::new().set_cache_size(CACHE_LEN).create(path)) {
            Ok(db) => return Ok(db),
            Err(DatabaseError::DatabaseAlreadyOpen) if started.elapsed() < OPEN_TIMEOUT => {
                thread::sleep(Duration::from_millis(20));
            }
            Err(DatabaseError::DatabaseAlreadyOpen) => return Err(StoreError::Locked(path.to_owned())),
            Err(DatabaseError::Storage(redb::StorageError::Io(error)))
                if error.kind() != io::ErrorKind::InvalidData && error.kind() != io::ErrorKind::UnexpectedEof =>
            {
                return Err(StoreError::io(path, error));
            }
            Err(error) => return Err(StoreError::Damaged { path: path.to_owned(), reason: error.to_string() }),
        }
    }
}

fn failed(error: impl Into<redb::Error>) -> io::Error {
    match error.into() {
        redb::Error::Io(error) => error,
        error => io::Error::other(error.to_string()),
    }
}

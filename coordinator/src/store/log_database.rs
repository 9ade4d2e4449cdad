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

/// Format version of the tables.
const VERSION: u32 = 1;
/// redb's own page cache, in bytes.
const CACHE_LEN: usize = 32 << 20;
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
}

/// The log's file.
pub(super) struct LogDatabase(redb::Database);

impl LogDatabase {
    /// Opens or creates the file. Also returns the range of stored entries.
    pub(super) fn open(path: &Path) -> Result<(Self, Range<u64>), StoreError> {
        let db = open(path)?;
        let entries = prepare(&db, path)?;
        Ok((Self(db), entries))
    }

    /// Reads committed metadata.
    pub(super) fn metadata(&self, metadata: MetadataKey) -> io::Result<Option<Vec<u8>>> {
        let read = self.0.begin_read().map_err(failed)?;
        let metadata_table = read.open_table(METADATA).map_err(failed)?;
        let value = metadata_table.get(metadata.key()).map_err(failed)?;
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

    /// Atomically and durably applies `changes` and saves `committed`. If entries were appended, returns the index
    /// after the last one that remains.
    pub(super) fn commit<'c>(
        &self,
        changes: impl IntoIterator<Item = &'c LogChange>,
        committed: Option<&[u8]>,
    ) -> io::Result<Option<u64>> {
        let mut end = None;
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
                    }
                    LogChange::Vote(value) => {
                        metadata_table.insert(MetadataKey::Vote.key(), value.as_slice()).map_err(failed)?;
                    }
                    LogChange::Truncate(from) => {
                        table.retain_in(*from.., |_, _| false).map_err(failed)?;
                        end = end.map(|end: u64| end.min(*from));
                    }
                    LogChange::Purge { upto, mark } => {
                        table.retain_in(..=*upto, |_, _| false).map_err(failed)?;
                        metadata_table.insert(MetadataKey::Purged.key(), mark.as_slice()).map_err(failed)?;
                        metadata_table.insert(START_KEY, (upto + 1).to_le_bytes().as_slice()).map_err(failed)?;
                    }
                }
            }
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

/// Creates the tables if needed and returns the range of stored entries.
fn prepare(db: &redb::Database, path: &Path) -> Result<Range<u64>, StoreError> {
    let damaged = |reason: String| StoreError::Damaged { path: path.to_owned(), reason };
    let decode_u64 = |bytes: &[u8]| bytes.try_into().map(u64::from_le_bytes);
    let read = db.begin_read().map_err(|error| damaged(error.to_string()))?;
    let metadata_table = match read.open_table(METADATA) {
        Ok(metadata_table) => metadata_table,
        Err(TableError::TableDoesNotExist(_)) => {
            create(db).map_err(|error| StoreError::io(path, error))?;
            return Ok(0..0);
        }
        Err(error) => return Err(damaged(error.to_string())),
    };
    let bounds = || -> Result<(u64, Option<u64>, Option<u64>), redb::Error> {
        let version = metadata_table.get(VERSION_KEY)?.and_then(|value| decode_u64(value.value()).ok()).unwrap_or(0);
        let start = metadata_table.get(START_KEY)?.and_then(|value| decode_u64(value.value()).ok());
        let last = read.open_table(ENTRIES)?.last()?.map(|(index, _)| index.value());
        Ok((version, start, last))
    };
    let (version, start, last) = bounds().map_err(|error| damaged(error.to_string()))?;
    match u32::try_from(version) {
        Ok(VERSION) => {}
        Ok(0) | Err(_) => return Err(damaged("it carries no version".to_owned())),
        Ok(found) => return Err(StoreError::Newer { path: path.to_owned(), found }),
    }
    let start = start.unwrap_or(0);
    Ok(start..last.map_or(start, |last| last + 1))
}

fn create(db: &redb::Database) -> io::Result<()> {
    let transaction = db.begin_write().map_err(failed)?;
    transaction.open_table(ENTRIES).map_err(failed)?;
    let version = u64::from(VERSION).to_le_bytes();
    transaction.open_table(METADATA).map_err(failed)?.insert(VERSION_KEY, version.as_slice()).map_err(failed)?;
    transaction.commit().map_err(failed)
}

fn failed(error: impl Into<redb::Error>) -> io::Error {
    match error.into() {
        redb::Error::Io(error) => error,
        error => io::Error::other(error.to_string()),
    }
}

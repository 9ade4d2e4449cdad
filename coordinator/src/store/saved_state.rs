//! The sled database with the state's changes since the last snapshot.
//!
//! A running coordinator updates it every few seconds, except during a burst of writes. So a start usually applies only the
//! last seconds of the log, even after a crash. Each snapshot empties it. sled's flush is not an fsync, so the database is
//! used only if its records match the digest that is written last. Otherwise the log has the same changes.

use super::{
    digest::{self, StateDigest},
    snapshot_format::Record,
};
use crate::{
    core::data::state::transaction::Changes,
    old_data::whole_state::{self, WholeState},
};
use std::{
    fs, io,
    ops::Bound::{Excluded, Unbounded},
    panic::{self, AssertUnwindSafe},
    path::Path,
    thread,
    time::{Duration, Instant},
};

/// The only key that is not one of the core. No table has the tag 0. The value starts with a format and the digest.
pub(crate) const METADATA_KEY: &[u8] = b"\0about";
/// The metadata ends with the snapshot's hash, the number of records and the position. A value is empty for a removal, or
/// else [`PRESENT`] and the record.
const CHANGES: u8 = 2;
const PRESENT: u8 = 1;
/// sled's page cache, in bytes. It takes several times as much memory.
const CACHE_LEN: u64 = 1 << 20;
/// A handle that was just dropped may hold the files a little longer. Other processes are excluded by the folder's
/// lock.
const OPEN_TIMEOUT: Duration = Duration::from_secs(60);
pub(crate) enum SavedState {
    Changes(SavedChanges),
    Whole(Box<WholeState>),
}

pub(crate) struct SavedChanges {
    /// The hash of the snapshot that the changes apply to. Zeros if there is none.
    pub(super) snapshot_hash: [u8; 32],
    pub(crate) position: Vec<u8>,
    /// The number of records in the whole state.
    pub(super) records: u64,
    pub(super) changes: Changes,
}

impl SavedState {
    /// Returns `None` if nothing is saved, and an error if it is damaged. Blocks.
    pub(crate) fn read(path: &Path) -> io::Result<Option<Self>> {
        if !path.join("db").exists() {
            return Ok(None);
        }
        if damage_marker(path).exists() {
            return Err(invalid("a read failed during the previous run"));
        }
        catch_panic(|| {
            let db = open(path)?;
            let Some(metadata) = db.get(METADATA_KEY)? else { return Ok(None) };
            let truncated = || invalid("its metadata is truncated");
            let (format, rest) = metadata.split_first().ok_or_else(truncated)?;
            let (digest, rest) = rest.split_first_chunk::<{ digest::LEN }>().ok_or_else(truncated)?;
            let entries = VerifiedEntries {
                entries: db.range::<&[u8], _>((Excluded(METADATA_KEY), Unbounded)),
                expected: StateDigest::from_bytes(digest),
                found: StateDigest::default(),
            };
            match *format {
                whole_state::FORMAT => Ok(Some(Self::Whole(Box::new(WholeState { position: rest.to_vec(), entries })))),
                CHANGES => SavedChanges::read(rest, entries).map(|changes| Some(Self::Changes(changes))),
                _ => Err(invalid(&format!("its format is {format}"))),
            }
        })
    }

    pub(crate) fn remove(path: &Path) -> io::Result<()> {
        for removed in [fs::remove_dir_all(path), fs::remove_file(damage_marker(path))] {
            removed.or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })?;
        }
        Ok(())
    }
}

impl SavedChanges {
    fn read(metadata: &[u8], mut entries: VerifiedEntries) -> io::Result<Self> {
        let truncated = || invalid("its metadata is truncated");
        let (snapshot_hash, rest) = metadata.split_first_chunk().ok_or_else(truncated)?;
        let (records, position) = rest.split_first_chunk().ok_or_else(truncated)?;
        let mut changes = Changes::new();
        while let Some((key, value)) = entries.next()? {
            changes.insert(key, value.strip_prefix(&[PRESENT]).map(<[u8]>::to_vec));
        }
        let records = u64::from_le_bytes(*records);
        Ok(Self { snapshot_hash: *snapshot_hash, position: position.to_vec(), records, changes })
    }
}

/// What has changed since the state was last saved.
pub(super) struct StateUpdate {
    pub(super) changed: SavedChanges,
    /// The keys that are as in the snapshot again. `None` if `changed` replaces everything.
    pub(super) reverted: Option<Vec<Vec<u8>>>,
}

/// Keeps the database open between updates.
#[derive(Debug, Default)]
pub(super) struct StateDatabase {
    db: Option<sled::Db>,
    /// The position that was saved last. sled may silently return to an earlier one when it is opened.
    position: Vec<u8>,
}

impl StateDatabase {
    pub(super) fn at(position: Vec<u8>) -> Self {
        Self { db: None, position }
    }

    pub(super) fn close(&mut self) {
        self.db = None;
    }

    /// After a failure, the next update must replace everything.
    pub(super) fn update(&mut self, path: &Path, StateUpdate { changed, reverted }: StateUpdate) -> io::Result<()> {
        if reverted.is_none() {
            self.close();
            SavedState::remove(path)?;
        }
        let db = self.db.take().map_or_else(|| open(path), Ok)?;
        let metadata = db.get(METADATA_KEY)?.filter(|metadata| metadata.ends_with(&self.position));
        let mut digest = match metadata.and_then(|metadata| metadata.get(1..)?.first_chunk().copied()) {
            Some(digest) => StateDigest::from_bytes(&digest),
            None if reverted.is_none() => StateDigest::default(),
            None => return Err(invalid("it has lost the last update")),
        };
        for key in reverted.unwrap_or_default() {
            if let Some(old) = db.remove(&key)? {
                digest.remove(&key, &old);
            }
        }
        for (key, record) in changed.changes {
            let value = record.map(|record| [[PRESENT].as_slice(), &record].concat()).unwrap_or_default();
            digest.add(&key, &value);
            if let Some(old) = db.insert(&key, value)? {
                digest.remove(&key, &old);
            }
        }
        let metadata: [&[u8]; 5] =
            [&[CHANGES], &digest.to_bytes(), &changed.snapshot_hash, &changed.records.to_le_bytes(), &changed.position];
        db.insert(METADATA_KEY, metadata.concat())?;
        db.flush()?;
        *self = Self { db: Some(db), position: changed.position };
        Ok(())
    }
}

pub(crate) struct VerifiedEntries {
    entries: sled::Iter,
    pub(crate) expected: StateDigest,
    found: StateDigest,
}

impl VerifiedEntries {
    pub(crate) fn next(&mut self) -> io::Result<Option<Record>> {
        let Some((key, value)) = self.entries.next().transpose()? else {
            return if self.found == self.expected { Ok(None) } else { Err(invalid("it does not match its digest")) };
        };
        self.found.add(&key, &value);
        Ok(Some((key.to_vec(), value.to_vec())))
    }
}

/// sled and redb may panic on damaged files.
pub(crate) fn catch_panic<T>(read: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    panic::catch_unwind(AssertUnwindSafe(read)).unwrap_or_else(|_| Err(invalid("it cannot be read")))
}

pub(crate) fn open(path: &Path) -> sled::Result<sled::Db> {
    let started = Instant::now();
    loop {
        let opened = sled::Config::new().path(path).cache_capacity(CACHE_LEN).flush_every_ms(None).open();
        match opened {
            Err(sled::Error::Io(error)) if is_busy(&error) && started.elapsed() < OPEN_TIMEOUT => {
                thread::sleep(Duration::from_millis(20));
            }
            opened => return opened,
        }
    }
}

/// sled reports a held lock as `Other`, with `WouldBlock` in the message.
fn is_busy(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::WouldBlock || error.to_string().contains("WouldBlock")
}

/// Version 0.6.0 creates this file after a failed read.
fn damage_marker(path: &Path) -> std::path::PathBuf {
    path.with_extension("damaged")
}

pub(crate) fn invalid(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

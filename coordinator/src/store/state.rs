//! The applied state, stored in sled.
//!
//! Every batch includes the applied log position and a [`StateDigest`] of all records. If the records do not match the
//! digest on open ([`open_verified`]), the state is cleared and rebuilt from a snapshot and the log.

use super::{
    StoreError,
    change_tracker::ChangeTracker,
    consistent_scan::{ConsistentScan, Record},
    digest::StateDigest,
    verify_on_open::{METADATA_KEY, damage_marker, encode_metadata, io_error, open_verified, recreate},
    write_buffer::WriteBuffer,
};
use crate::core::{
    nodes::records::Nodes,
    state::reader::{ScanEntry, StateChange, StateError, StateReader, Table as _},
};
use parking_lot::{Mutex, RwLock};
use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    fs, io,
    ops::Bound::{Excluded, Included},
    path::{Path, PathBuf},
    sync::Arc,
};

/// Records per batch.
const CHUNK_LEN: usize = 512;
/// Records per step of a scan. Writes are blocked during a step.
const STEP_LEN: usize = 64;

/// Condition of the state when it was opened.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum OpenOutcome {
    Empty,
    /// Intact, at this applied position.
    At(Vec<u8>),
    /// Cleared because verification failed for this reason.
    Emptied(String),
}

/// The applied state. Writes are atomic for readers.
#[derive(Debug)]
pub(crate) struct State {
    path: PathBuf,
    db: sled::Db,
    inner: RwLock<StateInner>,
}

#[derive(Debug, Default)]
struct StateInner {
    changed_keys: Mutex<ChangeTracker>,
    node_records: NodeRecordCache,
    buffer: WriteBuffer,
    digest: StateDigest,
    position: Vec<u8>,
    /// Snapshots and backups that are being taken, by number.
    scans: BTreeMap<u64, ConsistentScan>,
    last_scan: u64,
}

/// Node records by key. A page of materials reads hundreds of them, which in sled is most of its cost.
type NodeRecordCache = RwLock<HashMap<Vec<u8>, Vec<u8>>>;

impl State {
    /// Opens or creates the state.
    pub(crate) fn open(path: &Path) -> Result<(Self, OpenOutcome), StoreError> {
        let is_damaged = damage_marker(path).exists();
        let found =
            if is_damaged { Err("a read failed during the previous run".to_owned()) } else { open_verified(path)? };
        let (db, digest, opened) = match found {
            Ok(found) if found.position.is_empty() => (found.db, found.digest, OpenOutcome::Empty),
            Ok(found) => (found.db, found.digest, OpenOutcome::At(found.position)),
            Err(reason) => (recreate(path)?, StateDigest::default(), OpenOutcome::Emptied(reason)),
        };
        let position = if let OpenOutcome::At(position) = &opened { position.clone() } else { Vec::new() };
        let inner = RwLock::new(StateInner { digest, position, ..StateInner::default() });
        Ok((Self { path: path.to_owned(), db, inner }, opened))
    }

    /// Reads a consistent view of the state.
    pub(crate) fn read<T>(&self, read: impl FnOnce(&dyn StateReader) -> T) -> T {
        let inner = self.inner.read();
        read(&SledReader { db: &self.db, buffer: &inner.buffer, node_records: &inner.node_records })
    }

    /// Returns the keys of `tables` that have changed since the last call. `None` if they are not known: at the first
    /// call, after too many changes, and after the state was replaced. There can be only one caller.
    pub(crate) fn take_changed_keys(&self, tables: &'static [u8]) -> Option<BTreeSet<Vec<u8>>> {
        self.inner.read().changed_keys.lock().take(tables)
    }

    /// Returns the number of records.
    pub(crate) fn records(&self) -> u64 {
        self.inner.read().digest.records()
    }

    /// Whether no read or write is in progress.
    pub(crate) fn is_idle(&self) -> bool {
        !self.inner.is_locked()
    }

    /// Computes changes from the current state and writes them atomically with `position`.
    pub(crate) fn apply<T>(
        &self,
        position: Vec<u8>,
        decide: impl FnOnce(&dyn StateReader) -> Result<(Vec<StateChange>, T), StateError>,
    ) -> Result<T, StateError> {
        let mut inner = self.inner.write();
        let (changes, result) =
            decide(&SledReader { db: &self.db, buffer: &inner.buffer, node_records: &inner.node_records })?;
        let mut digest = inner.digest;
        let mut pending = Vec::new();
        // Everything is read before anything changes, so that a failure leaves the state as it was.
        for (key, record) in BTreeMap::from_iter(changes) {
            pending.push((inner.buffer.get(&self.db, &key).map_err(failed)?, key, record));
        }
        for (old, key, record) in pending {
            old.iter().for_each(|old| digest.remove(&key, old));
            record.iter().for_each(|record| digest.add(&key, record));
            inner.changed_keys.get_mut().record(&key);
            inner.node_records.get_mut().remove(&key);
            inner.scans.values_mut().for_each(|scan| scan.before_change(&key, old.as_deref()));
            inner.buffer.put(key, record);
        }
        inner.buffer.put(METADATA_KEY.to_vec(), Some(encode_metadata(&digest, &position)));
        inner.digest = digest;
        inner.position = position;
        if inner.buffer.is_due() {
            inner.buffer.write_to(&self.db).map_err(failed)?;
        }
        Ok(result)
    }

    /// Replaces all records. If this is interrupted, verification fails on the next open.
    pub(crate) fn replace(
        &self,
        position: Vec<u8>,
        mut records: impl Iterator<Item = io::Result<Record>>,
    ) -> io::Result<()> {
        let mut inner = self.inner.write();
        *inner = StateInner { last_scan: inner.last_scan, ..StateInner::default() };
        self.db.clear().map_err(io_error)?;
        let mut digest = StateDigest::default();
        loop {
            let mut batch = sled::Batch::default();
            let mut len = 0;
            for record in records.by_ref().take(CHUNK_LEN) {
                let (key, record) = record?;
                digest.add(&key, &record);
                batch.insert(key, record);
                len += 1;
            }
            self.db.apply_batch(batch).map_err(io_error)?;
            if len < CHUNK_LEN {
                break;
            }
        }
        self.db.insert(METADATA_KEY, encode_metadata(&digest, &position)).map_err(io_error)?;
        inner.digest = digest;
        inner.position = position;
        Ok(())
    }

    /// Starts a point-in-time scan of the state.
    pub(crate) fn freeze(self: &Arc<Self>) -> FrozenState {
        let mut inner = self.inner.write();
        inner.last_scan += 1;
        let number = inner.last_scan;
        inner.scans.insert(number, ConsistentScan::default());
        FrozenState {
            state: Arc::clone(self),
            number,
            position: inner.position.clone(),
            digest: inner.digest,
            scanned: StateDigest::default(),
            is_done: false,
        }
    }

    /// Marks the state as damaged, so that the next open rebuilds it.
    pub(crate) fn mark_damaged(&self) {
        if let Err(error) = fs::write(damage_marker(&self.path), b"") {
            tracing::warn!(%error, path = %self.path.display(), "cannot mark the state as damaged");
        }
    }

    /// Flushes to the page cache. This is not an fsync.
    pub(crate) fn flush(&self) -> io::Result<()> {
        self.inner.write().buffer.write_to(&self.db).map_err(io_error)?;
        self.db.flush().map(|_| ()).map_err(io_error)
    }
}

impl Drop for State {
    fn drop(&mut self) {
        // After a failure, the next start applies these entries again.
        let _ = self.inner.get_mut().buffer.write_to(&self.db);
    }
}

/// All records as they were at one moment. See [`State::freeze`].
#[derive(Debug)]
pub(crate) struct FrozenState {
    state: Arc<State>,
    number: u64,
    position: Vec<u8>,
    digest: StateDigest,
    scanned: StateDigest,
    is_done: bool,
}

impl FrozenState {
    /// Returns the applied position at the start of the scan.
    pub(crate) fn position(&self) -> &[u8] {
        &self.position
    }

    /// Returns the number of records.
    pub(crate) fn records(&self) -> u64 {
        self.digest.records()
    }

    /// Returns the next records in key order. Returns `None` at the end, after verifying the digest.
    pub(crate) fn next(&mut self) -> io::Result<Option<Vec<Record>>> {
        while !self.is_done {
            let records = self.step()?;
            records.iter().for_each(|(key, record)| self.scanned.add(key, record));
            if self.is_done && self.scanned != self.digest {
                self.state.mark_damaged();
                return Err(io::Error::new(io::ErrorKind::InvalidData, "the state does not match its digest"));
            }
            if !records.is_empty() {
                return Ok(Some(records));
            }
        }
        Ok(None)
    }

    /// Reads the next few records, which blocks writers only briefly. Records that change between the two locks have
    /// had their old values saved.
    fn step(&mut self) -> io::Result<Vec<Record>> {
        let present: Vec<Record> = {
            let inner = self.state.inner.read();
            let scan = inner.scans.get(&self.number).ok_or_else(ended)?;
            let from = scan.cursor().map_or(Excluded(METADATA_KEY), Excluded);
            inner.buffer.range(&self.state.db, from).take(STEP_LEN).collect::<Result<_, _>>().map_err(io_error)?
        };
        let mut inner = self.state.inner.write();
        let scan = inner.scans.get_mut(&self.number).ok_or_else(ended)?;
        self.is_done = present.len() < STEP_LEN;
        Ok(scan.advance(present, self.is_done))
    }
}

fn ended() -> io::Error {
    io::Error::new(io::ErrorKind::Interrupted, "a snapshot has replaced the state")
}

impl Drop for FrozenState {
    fn drop(&mut self) {
        self.state.inner.write().scans.remove(&self.number);
    }
}

/// Adapts sled to the core's read interface.
struct SledReader<'a> {
    db: &'a sled::Db,
    buffer: &'a WriteBuffer,
    node_records: &'a NodeRecordCache,
}

impl StateReader for SledReader<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        let is_node = key.first() == Some(&Nodes::TAG);
        if is_node && let Some(record) = self.node_records.read().get(key) {
            return Ok(Some(record.clone()));
        }
        let record = self.buffer.get(self.db, key).map_err(failed)?;
        if is_node && let Some(record) = &record {
            self.node_records.write().insert(key.to_vec(), record.clone());
        }
        Ok(record)
    }

    fn scan<'a>(&'a self, prefix: &[u8], after: Option<&[u8]>) -> Box<dyn Iterator<Item = ScanEntry> + 'a> {
        let prefix = prefix.to_vec();
        let from = match after {
            Some(after) if after >= prefix.as_slice() => Excluded(after),
            _ => Included(prefix.as_slice()),
        };
        let entries = self.buffer.range(self.db, from);
        Box::new(
            entries
                .take_while(move |entry| entry.as_ref().map_or(true, |(key, _)| key.starts_with(&prefix)))
                .map(|entry| entry.map_err(failed)),
        )
    }
}

// Passed by value for use with `map_err`.
#[allow(clippy::needless_pass_by_value)]
fn failed(error: sled::Error) -> StateError {
    StateError::Store(error.to_string())
}

#[cfg(test)]
#[path = "state_tests.rs"]
mod tests;

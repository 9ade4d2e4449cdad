//! The applied state, stored in sled.
//!
//! Every batch includes the applied log position and a [`StateDigest`] of all records. If the records do not match the
//! digest on open ([`open_verified`]), the state is cleared and rebuilt from a snapshot and the log.

use super::{
    StoreError,
    examine::{ABOUT, about, distrust_marker, empty, examine, io_error},
    ledger::Ledger,
    walk::{Record, Walk},
};
use crate::core::view::{Change, Entry, View, ViewError};
use parking_lot::RwLock;
use std::{
    collections::BTreeMap,
    fs, io,
    ops::Bound::{Excluded, Included, Unbounded},
    path::{Path, PathBuf},
    sync::Arc,
};

/// Records per batch.
const CHUNK_LEN: usize = 512;
/// Records per step of a scan. Writes are blocked during a step.
const STEP_LEN: usize = 64;

/// Condition of the state when it was opened.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Opened {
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
    gate: RwLock<Gate>,
}

#[derive(Debug, Default)]
struct Gate {
    ledger: Ledger,
    stamp: Vec<u8>,
    /// Snapshots and backups that are being taken, by number.
    walks: BTreeMap<u64, Walk>,
    last_walk: u64,
}

impl State {
    /// Opens or creates the state.
    pub(crate) fn open(path: &Path) -> Result<(Self, Opened), StoreError> {
        let distrusted = distrust_marker(path).exists();
        let found = if distrusted { Err("a read failed during the previous run".to_owned()) } else { examine(path)? };
        let (db, ledger, opened) = match found {
            Ok(found) if found.stamp.is_empty() => (found.db, found.ledger, Opened::Empty),
            Ok(found) => (found.db, found.ledger, Opened::At(found.stamp)),
            Err(reason) => (empty(path)?, Ledger::default(), Opened::Emptied(reason)),
        };
        let stamp = if let Opened::At(stamp) = &opened { stamp.clone() } else { Vec::new() };
        let gate = RwLock::new(Gate { ledger, stamp, ..Gate::default() });
        Ok((Self { path: path.to_owned(), db, gate }, opened))
    }

    /// Reads a consistent view of the state.
    pub(crate) fn read<T>(&self, read: impl FnOnce(&dyn View) -> T) -> T {
        let _gate = self.gate.read();
        read(&Records(&self.db))
    }

    /// Returns the number of records.
    pub(crate) fn records(&self) -> u64 {
        self.gate.read().ledger.records()
    }

    /// Whether no read or write is in progress.
    pub(crate) fn is_idle(&self) -> bool {
        !self.gate.is_locked()
    }

    /// Computes changes from the current state and writes them atomically with `position`.
    pub(crate) fn apply<T>(
        &self,
        stamp: Vec<u8>,
        decide: impl FnOnce(&dyn View) -> Result<(Vec<Change>, T), ViewError>,
    ) -> Result<T, ViewError> {
        let mut gate = self.gate.write();
        let (changes, answer) = decide(&Records(&self.db))?;
        let mut ledger = gate.ledger;
        let mut batch = sled::Batch::default();
        let mut pending: BTreeMap<&[u8], Option<&[u8]>> = BTreeMap::new();
        for (key, record) in &changes {
            pending.insert(key, record.as_deref());
        }
        for (key, record) in pending {
            let old = self.db.get(key).map_err(failed)?;
            if let Some(old) = &old {
                ledger.remove(key, old);
            }
            gate.walks.values_mut().for_each(|walk| walk.before_change(key, old.as_deref()));
            match record {
                Some(record) => {
                    ledger.add(key, record);
                    batch.insert(key, record);
                }
                None => batch.remove(key),
            }
        }
        batch.insert(ABOUT, about(&ledger, &stamp));
        self.db.apply_batch(batch).map_err(failed)?;
        gate.ledger = ledger;
        gate.stamp = stamp;
        Ok(answer)
    }

    /// Replaces all records. If this is interrupted, verification fails on the next open.
    pub(crate) fn replace(
        &self,
        stamp: Vec<u8>,
        mut records: impl Iterator<Item = io::Result<Record>>,
    ) -> io::Result<()> {
        let mut gate = self.gate.write();
        *gate = Gate { last_walk: gate.last_walk, ..Gate::default() };
        self.db.clear().map_err(io_error)?;
        let mut ledger = Ledger::default();
        loop {
            let mut batch = sled::Batch::default();
            let mut len = 0;
            for record in records.by_ref().take(CHUNK_LEN) {
                let (key, record) = record?;
                ledger.add(&key, &record);
                batch.insert(key, record);
                len += 1;
            }
            self.db.apply_batch(batch).map_err(io_error)?;
            if len < CHUNK_LEN {
                break;
            }
        }
        self.db.insert(ABOUT, about(&ledger, &stamp)).map_err(io_error)?;
        gate.ledger = ledger;
        gate.stamp = stamp;
        Ok(())
    }

    /// Starts a point-in-time scan of the state.
    pub(crate) fn freeze(self: &Arc<Self>) -> Frozen {
        let mut gate = self.gate.write();
        gate.last_walk += 1;
        let number = gate.last_walk;
        gate.walks.insert(number, Walk::default());
        Frozen {
            state: Arc::clone(self),
            number,
            stamp: gate.stamp.clone(),
            ledger: gate.ledger,
            passed: Ledger::default(),
            is_done: false,
        }
    }

    /// Marks the state as damaged, so that the next open rebuilds it.
    pub(crate) fn distrust(&self) {
        if let Err(error) = fs::write(distrust_marker(&self.path), b"") {
            tracing::warn!(%error, path = %self.path.display(), "cannot mark the state as damaged");
        }
    }

    /// Flushes to the page cache. This is not an fsync.
    pub(crate) fn flush(&self) -> io::Result<()> {
        self.db.flush().map(|_| ()).map_err(io_error)
    }
}

/// All records as they were at one moment. See [`State::freeze`].
#[derive(Debug)]
pub(crate) struct Frozen {
    state: Arc<State>,
    number: u64,
    stamp: Vec<u8>,
    ledger: Ledger,
    passed: Ledger,
    is_done: bool,
}

impl Frozen {
    /// Returns the applied position at the start of the scan.
    pub(crate) fn stamp(&self) -> &[u8] {
        &self.stamp
    }

    /// Returns the number of records.
    pub(crate) fn records(&self) -> u64 {
        self.ledger.records()
    }

    /// Returns the next records in key order. Returns `None` at the end, after verifying the digest.
    pub(crate) fn next(&mut self) -> io::Result<Option<Vec<Record>>> {
        while !self.is_done {
            let records = self.step()?;
            records.iter().for_each(|(key, record)| self.passed.add(key, record));
            if self.is_done && self.passed != self.ledger {
                self.state.distrust();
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
            let gate = self.state.gate.read();
            let walk = gate.walks.get(&self.number).ok_or_else(ended)?;
            let from = walk.passed().map_or(Excluded(ABOUT), Excluded);
            let present = self.state.db.range::<&[u8], _>((from, Unbounded)).take(STEP_LEN);
            let present = present.map(|entry| entry.map(|(key, record)| (key.to_vec(), record.to_vec())));
            present.collect::<Result<_, _>>().map_err(io_error)?
        };
        let mut gate = self.state.gate.write();
        let walk = gate.walks.get_mut(&self.number).ok_or_else(ended)?;
        self.is_done = present.len() < STEP_LEN;
        Ok(walk.pass(present, self.is_done))
    }
}

fn ended() -> io::Error {
    io::Error::new(io::ErrorKind::Interrupted, "a snapshot has replaced the state")
}

impl Drop for Frozen {
    fn drop(&mut self) {
        self.state.gate.write().walks.remove(&self.number);
    }
}

/// Adapts sled to the core's read interface.
struct Records<'a>(&'a sled::Db);

impl View for Records<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, ViewError> {
        Ok(self.0.get(key).map_err(failed)?.map(|record| record.to_vec()))
    }

    fn scan<'a>(&'a self, prefix: &[u8], after: Option<&[u8]>) -> Box<dyn Iterator<Item = Entry> + 'a> {
        let prefix = prefix.to_vec();
        let from = match after {
            Some(after) if after >= prefix.as_slice() => Excluded(after.to_vec()),
            _ => Included(prefix.clone()),
        };
        let entries = self.0.range::<Vec<u8>, _>((from, Unbounded));
        Box::new(
            entries
                .take_while(move |entry| entry.as_ref().map_or(true, |(key, _)| key.starts_with(&prefix)))
                .map(|entry| entry.map(|(key, record)| (key.to_vec(), record.to_vec())).map_err(failed)),
        )
    }
}

// Passed by value for use with `map_err`.
#[allow(clippy::needless_pass_by_value)]
fn failed(error: sled::Error) -> ViewError {
    ViewError::Store(error.to_string())
}

#[cfg(test)]
#[path = "state_tests.rs"]
mod tests;

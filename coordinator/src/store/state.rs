//! The applied state: the newest snapshot, read from its file, and the changes since, in memory.
//!
//! So a start needs no more than verifying the snapshot, and an entry is applied without a write to the disk. The next
//! snapshot takes the changes over.

use super::{
    long_read::LongRead,
    saved_state::{SavedChanges, StateDatabase, StateUpdate, catch_panic},
    snapshot_folder::Snapshots,
    snapshot_format::{Record, Snapshot, SnapshotHeader},
};
use crate::core::data::{
    encoding::stored_records::StateError,
    state::{
        journal::Journal,
        node_directory::NodeDirectory,
        reader::{ScanEntry, SharedState, StateChange, StateReader},
        transaction::{Changes, scan_with_changes},
    },
};
use parking_lot::{Mutex, RwLock, RwLockReadGuard};
use std::{
    collections::{BTreeMap, BTreeSet},
    io, iter, mem,
    path::Path,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
};

/// Records that [`FrozenState::next`] returns at a time.
const CHUNK_LEN: usize = 256;
/// Estimated memory for a change, without its key and record.
const CHANGE_OVERHEAD: usize = 100;
/// So many written keys between two saves are a burst. They come from about 6,000 renames.
const BURST_KEYS: u64 = 40_000;

/// The applied state. Writes are atomic for readers.
#[derive(Debug, Default)]
pub(crate) struct State(RwLock<StateWriter>, Mutex<StateDatabase>);

/// The state while it is locked.
#[derive(Debug, Default)]
pub(crate) struct StateWriter {
    layers: Layers,
    position: Vec<u8>,
    records: u64,
    /// Estimated memory of the newest changes.
    changed_bytes: usize,
    /// By their tables. Each begins when it is first asked for.
    journals: Mutex<BTreeMap<&'static [u8], Journal>>,
    /// The keys that have changed since the state was saved. `None` if all changes have to be saved anew.
    unsaved: Mutex<Option<BTreeSet<Vec<u8>>>>,
    /// Since the last regular save was due.
    keys_written: AtomicU64,
    times_replaced: u64,
    /// Set if a write failed halfway, so that the records may not match the position.
    is_damaged: bool,
}

/// Each layer hides the records with the same keys in the ones after it.
#[derive(Debug, Default, Clone)]
struct Layers {
    newest: Changes,
    /// The changes that go into the snapshot that is being written.
    frozen: Option<Arc<Changes>>,
    snapshot: Option<Arc<Snapshot>>,
    /// Loaded when it is first needed.
    nodes: OnceLock<Arc<NodeDirectory>>,
}

impl State {
    /// Reads a consistent view of the state.
    pub(crate) fn read<T>(&self, read: impl FnOnce(&dyn StateReader) -> T) -> T {
        read(&self.0.read().layers)
    }

    /// Like [`State::read`], for a read that may take long. It holds up writes only briefly.
    pub(crate) fn read_long<T>(&self, read: impl FnOnce(&dyn StateReader) -> T) -> T {
        read(&LongRead::new(RwLockReadGuard::map(self.0.read(), |writer| &writer.layers)))
    }

    /// Returns the keys of `tables` that have changed since the last call. `None` if they are not known: at the first
    /// call, after too many changes, and after the state was replaced. There can be only one caller.
    pub(crate) fn take_changed_keys(&self, tables: &'static [u8]) -> Option<BTreeSet<Vec<u8>>> {
        self.0.read().journals.lock().insert(tables, Journal::new(tables, rand::random()))?.into_keys()
    }

    /// Reads the state together with the journal of `tables`, which ends exactly at it.
    pub(crate) fn read_with_journal<T>(
        &self,
        tables: &'static [u8],
        read: impl FnOnce(&dyn StateReader, &Journal) -> T,
    ) -> T {
        let writer = self.0.read();
        let mut journals = writer.journals.lock();
        read(&writer.layers, journals.entry(tables).or_insert_with(|| Journal::new(tables, rand::random())))
    }

    /// Returns the number of records.
    pub(crate) fn records(&self) -> u64 {
        self.0.read().records
    }

    /// Returns about how much memory the next snapshot would free.
    pub(crate) fn changed_bytes(&self) -> usize {
        self.0.read().changed_bytes
    }

    /// Whether no read or write is in progress.
    pub(crate) fn is_idle(&self) -> bool {
        !self.0.is_locked()
    }

    /// Changes the state. `write` returns the position in the log that the state has afterwards.
    pub(crate) fn write(&self, write: impl FnOnce(&mut StateWriter) -> io::Result<Vec<u8>>) -> io::Result<()> {
        let mut writer = self.0.write();
        let was_damaged = mem::replace(&mut writer.is_damaged, true);
        writer.position = write(&mut writer)?;
        writer.is_damaged = was_damaged;
        Ok(())
    }

    /// Replaces the state with that of a snapshot.
    pub(crate) fn replace(&self, snapshot: Snapshot) {
        let (position, records) = (snapshot.header().stamp.clone().into_bytes(), snapshot.header().records);
        let layers = Layers { snapshot: Some(Arc::new(snapshot)), ..Layers::default() };
        let mut writer = self.0.write();
        let times_replaced = writer.times_replaced + 1;
        *writer = StateWriter { layers, position, records, times_replaced, ..StateWriter::default() };
    }

    /// Adds saved changes if they belong to the state's snapshot. Returns whether they do.
    pub(crate) fn restore(&self, saved: SavedChanges) -> bool {
        *self.1.lock() = StateDatabase::at(saved.position.clone());
        let mut writer = self.0.write();
        if saved.snapshot_hash != writer.layers.snapshot_hash() {
            return false;
        }
        writer.changed_bytes = saved.changes.iter().map(|(key, record)| memory_of(key, record.as_deref())).sum();
        (writer.layers.newest, writer.position, writer.records) = (saved.changes, saved.position, saved.records);
        writer.layers.nodes.take();
        *writer.unsaved.get_mut() = Some(BTreeSet::new());
        true
    }

    /// Brings the database in the folder `path` up to date. Blocks, but holds up writes only to copy what has changed.
    pub(crate) fn save(&self, path: &Path) -> io::Result<()> {
        let mut database = self.1.lock();
        let Some(update) = self.0.read().take_unsaved()? else { return Ok(()) };
        catch_panic(|| database.update(path, update)).inspect_err(|_| *self.0.read().unsaved.lock() = None)
    }

    /// Like [`Self::save`], but not during a burst of writes. Those soon go into a snapshot, which makes saving them useless.
    pub(crate) fn save_unless_busy(&self, path: &Path) -> io::Result<()> {
        if self.0.read().keys_written.swap(0, Ordering::Relaxed) > BURST_KEYS {
            return Ok(());
        }
        self.save(path)
    }

    /// Like [`Self::save`], into a new database, which has no earlier values in its free pages.
    pub(crate) fn save_anew(&self, path: &Path) -> io::Result<()> {
        *self.0.read().unsaved.lock() = None;
        self.save(path)
    }

    /// Saves the state and closes its database. Blocks.
    pub(crate) fn close(&self, path: &Path, snapshots: &Snapshots) -> io::Result<()> {
        let saved = self.save(path);
        self.1.lock().close();
        // Makes the folder complete without the snapshots' own. Not every file system has hard links.
        if let Some(Err(error)) = self.0.read().layers.snapshot.as_ref().map(|snapshot| snapshots.link(snapshot, path))
        {
            tracing::debug!(%error, "cannot link the snapshot");
        }
        saved
    }

    /// Whether a read has found damage in the snapshot.
    pub(crate) fn has_damaged_snapshot(&self) -> bool {
        self.0.read().layers.snapshot.as_ref().is_some_and(|snapshot| snapshot.index().is_damaged())
    }

    /// Returns the state as it is now. Copies the changes since the last snapshot.
    pub(crate) fn freeze(&self) -> io::Result<FrozenState> {
        self.0.read().freeze()
    }

    /// Writes a snapshot, and reads from it from then on. `header` gets the position and the number of records. Writes go
    /// on meanwhile. Only one snapshot may be taken at a time. Blocks.
    pub(crate) fn take_snapshot(
        &self,
        snapshots: &Snapshots,
        header: impl FnOnce(&[u8], u64) -> io::Result<SnapshotHeader>,
    ) -> io::Result<Snapshot> {
        let (mut frozen, times_replaced) = {
            let mut writer = self.0.write();
            let Layers { newest, frozen, .. } = &mut writer.layers;
            // There are frozen changes only if the last snapshot has failed.
            Arc::make_mut(frozen.get_or_insert_default()).append(newest);
            writer.changed_bytes = 0;
            (writer.freeze()?, writer.times_replaced)
        };
        let snapshot = snapshots.write(&header(&frozen.position, frozen.records)?, || frozen.next())?;
        let mut writer = self.0.write();
        if writer.times_replaced != times_replaced {
            // A snapshot from the leader has replaced the state meanwhile, and is newer than this one.
            return Ok(snapshots.newest().unwrap_or(snapshot));
        }
        // The old layers are freed with `frozen`, after the lock.
        (writer.layers.frozen, writer.layers.snapshot) = (None, Some(Arc::new(snapshot.share())));
        *writer.unsaved.get_mut() = None;
        Ok(snapshot)
    }
}

impl StateWriter {
    /// Computes changes from the current state and applies them.
    pub(crate) fn apply<T>(
        &mut self,
        decide: impl FnOnce(&dyn StateReader) -> Result<(Vec<StateChange>, T), StateError>,
    ) -> io::Result<T> {
        let (changes, result) = decide(&self.layers).map_err(unreadable)?;
        *self.keys_written.get_mut() += changes.len() as u64;
        let mut nodes = self.layers.nodes.take();
        for (key, record) in changes {
            NodeDirectory::follow(&mut nodes, &key, record.as_deref()).map_err(unreadable)?;
            for journal in self.journals.get_mut().values_mut() {
                journal.record(&key, record.as_deref());
            }
            if let Some(unsaved) = self.unsaved.get_mut() {
                unsaved.insert(key.clone());
            }
            let replaced = self.layers.newest.remove(&key);
            self.changed_bytes -= replaced.as_ref().map_or(0, |replaced| memory_of(&key, replaced.as_deref()));
            let needs_older = replaced.is_none() || record.is_none();
            let has_older = needs_older && self.layers.get_older(&key).map_err(unreadable)?.is_some();
            self.records += u64::from(record.is_some());
            self.records -= u64::from(replaced.map_or(has_older, |replaced| replaced.is_some()));
            // Scans have to step over removals, and tables that serve as queues would collect thousands.
            if record.is_some() || has_older {
                self.changed_bytes += memory_of(&key, record.as_deref());
                self.layers.newest.insert(key, record);
            }
        }
        self.layers.nodes = nodes.map_or_else(OnceLock::new, OnceLock::from);
        Ok(result)
    }

    fn check_applied(&self) -> io::Result<()> {
        if self.is_damaged { Err(io::Error::other("a log entry could not be applied")) } else { Ok(()) }
    }

    fn take_unsaved(&self) -> io::Result<Option<StateUpdate>> {
        self.check_applied()?;
        let layers = self.layers.frozen.as_deref().into_iter().chain([&self.layers.newest]);
        let copy = |(key, record): (&Vec<u8>, &Option<Vec<u8>>)| (key.clone(), record.clone());
        let mut changes = Changes::new();
        let reverted = match self.unsaved.lock().replace(BTreeSet::new()) {
            Some(keys) if keys.is_empty() => return Ok(None),
            Some(keys) => {
                changes
                    .extend(layers.flat_map(|layer| keys.iter().filter_map(|key| layer.get_key_value(key))).map(copy));
                Some(keys.into_iter().filter(|key| !changes.contains_key(key)).collect())
            }
            None => {
                changes.extend(layers.flatten().map(copy));
                None
            }
        };
        let (snapshot_hash, position) = (self.layers.snapshot_hash(), self.position.clone());
        Ok(Some(StateUpdate {
            changed: SavedChanges { snapshot_hash, position, records: self.records, changes },
            reverted,
        }))
    }

    fn freeze(&self) -> io::Result<FrozenState> {
        self.check_applied()?;
        let (layers, position) = (self.layers.clone(), self.position.clone());
        Ok(FrozenState { layers, position, records: self.records, last_key: None, returned: 0 })
    }
}

fn memory_of(key: &[u8], record: Option<&[u8]>) -> usize {
    CHANGE_OVERHEAD + key.len() + record.map_or(0, <[u8]>::len)
}

fn unreadable(error: StateError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

impl Layers {
    /// Ignores the newest changes.
    fn get_older(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        match self.frozen.as_ref().and_then(|frozen| frozen.get(key)) {
            Some(change) => Ok(change.clone()),
            None => self.snapshot.as_ref().map_or(Ok(None), |snapshot| snapshot.index().get(key)),
        }
    }

    fn snapshot_hash(&self) -> [u8; 32] {
        self.snapshot.as_ref().map(|snapshot| snapshot.hash()).unwrap_or_default()
    }
}

impl StateReader for Layers {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        self.newest.get(key).map_or_else(|| self.get_older(key), |change| Ok(change.clone()))
    }

    fn scan<'a>(&'a self, prefix: &[u8], after: Option<&[u8]>) -> Box<dyn Iterator<Item = ScanEntry> + 'a> {
        let stored = match &self.snapshot {
            Some(snapshot) => snapshot.index().scan(prefix, after),
            None => Box::new(iter::empty()),
        };
        let changes = self.frozen.as_deref().into_iter().chain([&self.newest]).filter(|changes| !changes.is_empty());
        changes.fold(stored, |older, changes| scan_with_changes(older, changes, prefix, after))
    }

    fn nodes(&self) -> Result<Arc<NodeDirectory>, StateError> {
        if let Some(nodes) = self.nodes.get() {
            return Ok(Arc::clone(nodes));
        }
        let loaded = Arc::new(NodeDirectory::load(self)?);
        Ok(Arc::clone(self.nodes.get_or_init(|| loaded)))
    }
}

/// All records as they were at one moment.
#[derive(Debug)]
pub(crate) struct FrozenState {
    layers: Layers,
    position: Vec<u8>,
    records: u64,
    last_key: Option<Vec<u8>>,
    returned: u64,
}

impl FrozenState {
    /// Returns the number of records.
    pub(crate) fn records(&self) -> u64 {
        self.records
    }

    /// Returns the next records in key order, or `None` at the end.
    pub(crate) fn next(&mut self) -> io::Result<Option<Vec<Record>>> {
        let chunk = self.layers.scan(b"", self.last_key.as_deref()).take(CHUNK_LEN);
        let chunk: Vec<Record> = chunk.collect::<Result<_, _>>().map_err(unreadable)?;
        self.returned += chunk.len() as u64;
        match chunk.last() {
            Some((key, _)) => self.last_key = Some(key.clone()),
            None if self.returned == self.records => return Ok(None),
            None => return Err(io::Error::other(format!("found {} of {} records", self.returned, self.records))),
        }
        Ok(Some(chunk))
    }
}

#[cfg(test)]
#[path = "state_tests.rs"]
mod tests;

impl SharedState for State {
    fn briefly<T>(&self, read: impl FnOnce(&dyn StateReader) -> T) -> T {
        self.read(read)
    }
}

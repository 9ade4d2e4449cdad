//! Group commit for small replicas. Everything here blocks.
//!
//! Making a replica's folder durable takes six syncs. A small replica is instead appended to the journal, where
//! concurrent uploads share one sync, and its folder is written without any. A *flush* later syncs many folders at once
//! and deletes the journal. After a crash, the folders are written again from the journal.
//!
//! So a folder must not change while its replica is in the journal. [`DiskBlobs::lock_for_change`] flushes first.

use super::{
    Blob, DiskBlobs, FILE, LEAVES, MANIFEST, Manifest, hash_tree,
    journal_file::{self, JournalWriter},
};
use crate::storage::{disk, disk::latency::Access};
use microtome_data_folders::durable_fs;
use microtome_proto::MaterialId;
use parking_lot::{Mutex, RwLockWriteGuard};
use std::{
    collections::{HashSet, VecDeque},
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

/// Size of the journal at which uploads sync their own folders. A flush starts at half of it.
pub(super) const BYTES_MAX: u64 = 512 << 20;
/// Smaller replicas count as this large, which limits the number of folders in a flush.
const RECORD_BYTES_MIN: u64 = 64 << 10;
/// A flush starts after this time without a new record.
const IDLE_MAX: Duration = Duration::from_secs(1);
/// A flush also starts when the oldest record has this age.
const AGE_MAX: Duration = Duration::from_secs(30);
/// From this many folders on, it is faster to write out the whole file system before they are synced.
const SYNC_ALL_FROM: usize = 64;

#[derive(Debug, Default)]
pub(super) struct ReplicaJournal {
    state: Mutex<JournalState>,
    /// Whether unsynced writes to the folders may be lost, because a flush has failed. Locked during a flush.
    needs_rewrite: Mutex<bool>,
}

#[derive(Debug, Default)]
struct JournalState {
    /// Oldest first.
    files: VecDeque<JournalFile>,
    /// For the last file, until a flush starts.
    writer: Option<Arc<JournalWriter>>,
    last_number: u64,
}

#[derive(Debug)]
struct JournalFile {
    path: PathBuf,
    materials: HashSet<MaterialId>,
    bytes: u64,
    created_at: Instant,
    written_at: Instant,
}

impl JournalState {
    fn bytes(&self) -> u64 {
        self.files.iter().map(|file| file.bytes).sum()
    }

    fn add_file(&mut self, folder: &Path, number: u64) -> PathBuf {
        let (path, now, materials) = (folder.join(number.to_string()), Instant::now(), HashSet::new());
        let bytes = RECORD_BYTES_MIN;
        self.files.push_back(JournalFile { path: path.clone(), materials, bytes, created_at: now, written_at: now });
        self.last_number = number;
        path
    }

    fn writer(&mut self, folder: &Path) -> io::Result<Arc<JournalWriter>> {
        self.writer.take_if(|writer| writer.has_failed());
        if let Some(writer) = &self.writer {
            return Ok(Arc::clone(writer));
        }
        let writer = JournalWriter::create(&self.add_file(folder, self.last_number + 1))?;
        disk::sync_folder(folder)?;
        Ok(Arc::clone(self.writer.insert(Arc::new(writer))))
    }
}

impl ReplicaJournal {
    pub(super) fn contains(&self, id: &MaterialId) -> bool {
        self.state.lock().files.iter().any(|file| file.materials.contains(id))
    }

    /// Durably adds a replica. Returns `false` if the journal is full.
    fn append(&self, folder: &Path, manifest: &Manifest, data: &[u8]) -> io::Result<bool> {
        let json = serde_json::to_vec(manifest)?;
        let mut state = self.state.lock();
        if state.bytes() >= BYTES_MAX {
            return Ok(false);
        }
        let writer = state.writer(folder)?;
        if let Some(file) = state.files.back_mut() {
            file.materials.insert(manifest.replica.material.clone());
            file.bytes += manifest.size.max(RECORD_BYTES_MIN);
            file.written_at = Instant::now();
        }
        drop(state);
        writer.append(&json, data).map(|()| true)
    }
}

impl DiskBlobs {
    /// Turns the folder `from` in `incoming/` into a replica of `data`, which has these `leaves`. Its only file, `obsolete`,
    /// is reused, because that is faster than creating one. Returns `None` if the journal cannot take the replica.
    pub(crate) fn publish_small(
        &self,
        from: &Path,
        obsolete: &str,
        manifest: Manifest,
        data: &[u8],
        leaves: &[hash_tree::Leaf],
    ) -> io::Result<Option<Arc<Blob>>> {
        let (_shared, id) = (self.moving.read(), &manifest.replica.material);
        let _timed = self.layout.latency.time(Access::Write);
        if self.get(id).is_some() || !self.journal.append(&self.layout.journal(), &manifest, data)? {
            return Ok(None);
        }
        fs::rename(from.join(obsolete), from.join(MANIFEST))?;
        write_unsynced(from, &manifest, data, leaves)?;
        let to = self.layout.material(id);
        fs::rename(from, &to)?;
        self.insert(manifest, &to).map(Some)
    }

    /// Returns the lock for changing, moving or deleting the folder of a replica.
    pub(super) fn lock_for_change(&self, id: &MaterialId) -> io::Result<RwLockWriteGuard<'_, ()>> {
        loop {
            let moving = self.moving.write();
            if !self.journal.contains(id) {
                return Ok(moving);
            }
            drop(moving);
            self.flush_journal()?;
        }
    }

    /// Does not block.
    pub(crate) fn is_journal_flush_due(&self) -> bool {
        let Some(state) = self.journal.state.try_lock() else { return false };
        state.bytes() >= BYTES_MAX / 2
            || state.files.front().is_some_and(|file| file.created_at.elapsed() >= AGE_MAX)
            || state.files.back().is_some_and(|file| file.written_at.elapsed() >= IDLE_MAX)
    }

    /// Syncs the folders of the replicas in the journal, and deletes its files.
    pub(crate) fn flush_journal(&self) -> io::Result<()> {
        let mut needs_rewrite = self.journal.needs_rewrite.lock();
        let (paths, materials): (Vec<_>, Vec<_>) = {
            // Waits until each record has its folder.
            let _exclusive = self.moving.write();
            let mut state = self.journal.state.lock();
            state.writer = None;
            let materials = state.files.iter().flat_map(|file| file.materials.iter().cloned());
            (state.files.iter().map(|file| file.path.clone()).collect(), materials.collect())
        };
        if paths.is_empty() {
            return Ok(());
        }
        if std::mem::replace(&mut *needs_rewrite, true) {
            // Other records are of uploads that have failed.
            let is_published = |manifest: &Manifest| {
                self.get(&manifest.replica.material).is_some_and(|blob| blob.manifest().blake3 == manifest.blake3)
            };
            paths.iter().try_for_each(|path| self.rewrite_folders(path, is_published).map(drop))?;
        }
        self.sync_folders(&materials)?;
        for path in paths {
            durable_fs::remove(&path)?;
            self.journal.state.lock().files.pop_front();
        }
        *needs_rewrite = false;
        Ok(())
    }

    /// Restores the replicas in the journal of an earlier process, and flushes it.
    pub(super) fn replay_journal(&self) -> io::Result<()> {
        let (folder, mut numbers) = (self.layout.journal(), Vec::new());
        for entry in fs::read_dir(&folder)? {
            numbers.extend(entry?.file_name().to_str().and_then(|name| name.parse::<u64>().ok()));
        }
        numbers.sort_unstable();
        for number in numbers {
            let mut state = self.journal.state.lock();
            let materials = self.rewrite_folders(&state.add_file(&folder, number), |_| true)?;
            tracing::info!(replicas = materials.len(), "restored small replicas from the journal");
            if let Some(file) = state.files.back_mut() {
                file.materials = materials;
            }
        }
        self.flush_journal()
    }

    /// Writes the folders of the wanted records in a journal file. Returns their materials.
    fn rewrite_folders(&self, path: &Path, is_wanted: impl Fn(&Manifest) -> bool) -> io::Result<HashSet<MaterialId>> {
        let mut materials = HashSet::new();
        let rewritten = journal_file::read(path, |manifest, data| {
            if is_wanted(&manifest) {
                let folder = self.layout.material(&manifest.replica.material);
                fs::create_dir_all(&folder)?;
                write_unsynced(&folder, &manifest, data, &hash_tree::leaves_of(data))?;
                materials.insert(manifest.replica.material);
            }
            Ok(())
        });
        let explain = |error: io::Error| {
            io::Error::new(error.kind(), format!("cannot restore the replicas in {}: {error}", path.display()))
        };
        rewritten.map(|()| materials).map_err(explain)
    }

    fn sync_folders(&self, materials: &[MaterialId]) -> io::Result<()> {
        if materials.len() >= SYNC_ALL_FROM {
            // Only an optimisation: some file systems ignore it, and older kernels report no errors.
            let _ = rustix::fs::syncfs(File::open(self.layout.materials())?);
        }
        for folder in materials.iter().map(|id| self.layout.material(id)) {
            for name in [FILE, LEAVES, MANIFEST, "."] {
                match File::open(folder.join(name)) {
                    // Its upload failed after the record was written.
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    file => file?.sync_all()?,
                }
            }
        }
        self.layout.sync_materials().and_then(|()| self.layout.sync_incoming())
    }
}

/// Overwrites existing files in place, because they may be open for reading.
fn write_unsynced(folder: &Path, manifest: &Manifest, data: &[u8], leaves: &[hash_tree::Leaf]) -> io::Result<()> {
    let json = serde_json::to_vec_pretty(manifest)?;
    for (name, bytes) in [(FILE, data), (LEAVES, leaves.as_flattened()), (MANIFEST, &json)] {
        let mut file = File::options().write(true).create(true).truncate(false).open(folder.join(name))?;
        file.write_all(bytes)?;
        if file.metadata()?.len() > bytes.len() as u64 {
            file.set_len(bytes.len() as u64)?;
        }
    }
    Ok(())
}

#[cfg(test)]
#[path = "journal_test.rs"]
mod tests;

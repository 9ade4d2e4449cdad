//! Complete, verified replicas on one disk.
//!
//! This module owns `materials/`. Everything in it has the hash in its manifest, and is durable there or in the
//! [`journal`]. A replica is added or removed with a single rename. The module must not depend on how data is transferred
//! or on file formats.
//!
//! Each replica is a folder:
//! - `file`: the unmodified original, so that any tool can open it.
//! - `leaves`, and `spine` above 16 MiB: the hash tree. See [`hash_tree`].
//! - `manifest.json`: hash, generation and material description.
//! - `damaged.json`: present while groups await repair.

mod bit_set;
mod blob;
mod contents;
mod damage_log;
mod disk_move;
mod disk_verifier;
mod full_verification;
pub(crate) mod hash_tree;
mod id_conflicts;
mod imported;
mod journal;
mod journal_file;
mod leaf_verification;
mod manifest;
mod material_description;
mod missing_files;
mod open_files;
mod page_checksums;
mod read_ahead;
mod read_tracking;
mod received_ranges;
mod repair;
mod repair_context;
mod replica_spec;
mod small_read_cache;
mod startup_scan;
mod twin;
mod uncached_reader;

pub(crate) use blob::{Blob, NonBlockingReader, ReadGuard, Urgency, not_arrived};
pub(crate) use contents::{Contents, OutsideFile};
pub(crate) use damage_log::DamageLog;
pub(crate) use disk_verifier::DiskVerifier;
pub(crate) use imported::mark_imported;
pub(crate) use leaf_verification::{LEAVES, Proof, SPINE};
pub(crate) use manifest::{MANIFEST_VERSION, Manifest, format_hash, parse_hash};
pub(crate) use open_files::OpenFiles;
pub(crate) use read_tracking::ReadTracker;
pub(crate) use received_ranges::ReceivedRanges;
pub(crate) use repair_context::{RepairContext, RepairPiece, RepairSource};
pub(crate) use replica_spec::ReplicaSpec;
pub(crate) use uncached_reader::UncachedReader;

use super::disk::{self, DataLayout, RightOfWay};
use crate::storage::disk::latency::Access;
use journal::ReplicaJournal;
use microtome_proto::{Generation, MaterialId, recovery::VersionedDescription};
use parking_lot::RwLock;
use rand::seq::IteratorRandom as _;
use std::{collections::HashMap, io, path::Path, sync::Arc};

/// Name of the data file in a replica's folder.
pub(crate) const FILE: &str = "file";
/// Name of the manifest in a replica's folder.
pub(crate) const MANIFEST: &str = "manifest.json";

/// Result of [`DiskBlobs::remove`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RemoveOutcome {
    /// The replica was deleted.
    Deleted,
    /// There is no replica.
    Absent,
    /// The replica has a newer generation and was kept.
    Newer,
    /// The replica has a different hash, so it belongs to another material. It was kept under a new id.
    HashMismatch,
}

/// The complete replicas in one data folder.
#[derive(Debug)]
pub(crate) struct DiskBlobs {
    layout: DataLayout,
    replicas: RwLock<HashMap<MaterialId, Arc<Blob>>>,
    /// Exclusive for changes to replica folders. New replicas share it, because a material has only one transfer.
    moving: RwLock<()>,
    journal: ReplicaJournal,
    open_files: Arc<OpenFiles>,
    right_of_way: Arc<RightOfWay>,
    repair_context: RepairContext,
    pub(crate) damage_log: Arc<DamageLog>,
}

impl DiskBlobs {
    /// Loads all manifests without reading file data. Quarantines invalid folders and marks truncated replicas as
    /// damaged.
    ///
    /// # Errors
    /// Fails if the folder cannot be read or modified.
    pub(crate) fn open(
        layout: DataLayout,
        open_files: Arc<OpenFiles>,
        repair_context: RepairContext,
    ) -> io::Result<Self> {
        let damage_log = Arc::new(DamageLog::open(layout.root()));
        let blobs = Self {
            right_of_way: Arc::new(RightOfWay::new(disk::is_rotational(layout.root()))),
            layout,
            replicas: RwLock::default(),
            moving: RwLock::default(),
            journal: ReplicaJournal::default(),
            open_files,
            repair_context: repair_context.on_disk(Arc::clone(&damage_log)),
            damage_log,
        };
        blobs.replay_journal()?;
        // The previous process may have crashed between a rename and its fsync. Everything in the inventory must be
        // durable.
        blobs.layout.sync_materials()?;
        for (id, folder) in disk::entries(&blobs.layout, &blobs.layout.materials())? {
            let scanned = startup_scan::inspect_replica(&id, &folder)?;
            match scanned.and_then(|(manifest, len)| Ok((blobs.blob(manifest, &folder)?, len))) {
                Ok((blob, len)) => {
                    blob.record_truncation(len);
                    blobs.replicas.write().insert(id, Arc::new(blob));
                }
                Err(reason) => disk::quarantine(&blobs.layout, &folder, &reason)?,
            }
        }
        Ok(blobs)
    }

    pub(crate) fn get(&self, id: &MaterialId) -> Option<Arc<Blob>> {
        self.replicas.read().get(id).cloned()
    }

    /// Returns the number of replicas and their total size in bytes.
    pub(crate) fn totals(&self) -> (u64, u64) {
        let replicas = self.replicas.read();
        (replicas.len() as u64, replicas.values().map(|blob| blob.len()).sum())
    }

    pub(crate) fn matching(&self, filter: impl Fn(&Blob) -> bool) -> Vec<Arc<Blob>> {
        self.replicas.read().values().filter(|blob| filter(blob)).cloned().collect()
    }

    /// Reads a random part of a replica from the disk itself, so that its speed is known while nobody uses it. Blocks.
    pub(crate) fn sample_read(&self) {
        let Some(blob) = self.replicas.read().values().choose(&mut rand::rng()).cloned() else { return };
        let _timed = self.layout.latency.time(Access::Read);
        disk::direct::read_sample(&blob.folder().join(FILE), rand::random_range(0..blob.len().max(1)));
    }

    /// Turns the folder `from` in `incoming/` into a replica. Its file, leaves and spine must be complete and durable. Blocks.
    pub(crate) fn publish(&self, from: &Path, manifest: &Manifest) -> io::Result<Arc<Blob>> {
        if self.journal.contains(&manifest.replica.material) {
            self.flush_journal()?;
        }
        let shared = Some(self.moving.read()).filter(|_| self.get(&manifest.replica.material).is_none());
        let _exclusive = shared.is_none().then(|| self.moving.write());
        let to = self.layout.material(&manifest.replica.material);
        write_manifest(from, manifest)?;
        if let Some(old) = self.get(&manifest.replica.material) {
            if old.manifest().blake3 != manifest.blake3 {
                self.move_misnamed(&old)?;
            }
            old.close();
        }
        if to.try_exists()? {
            disk::to_trash(&self.layout, &to)?;
        }
        std::fs::rename(from, &to)?;
        self.layout.sync_materials().and_then(|()| self.layout.sync_incoming()).inspect_err(|_| {
            // Move it back for the retry, because only the fsync failed.
            let _ = std::fs::rename(&to, from);
        })?;
        self.insert(manifest.clone(), &to)
    }

    /// Returns a readable view of the incomplete replica in `folder`, limited to the ranges in `arrived`.
    pub(crate) fn arriving(
        &self,
        manifest: Manifest,
        folder: &Path,
        arrived: Arc<ReceivedRanges>,
    ) -> Option<Arc<Blob>> {
        Some(Arc::new(self.blob(manifest, folder).ok()?.arriving(arrived)))
    }

    /// Raises the generation of an existing replica. Blocks.
    pub(crate) fn adopt(&self, id: &MaterialId, generation: Generation) -> io::Result<Arc<Blob>> {
        let _moving = self.lock_for_change(id)?;
        let blob = self.get(id).ok_or(io::ErrorKind::NotFound)?;
        if blob.manifest().replica.generation >= generation {
            return Ok(blob);
        }
        let mut manifest = blob.full_manifest();
        manifest.replica.generation = generation;
        write_manifest(blob.folder(), &manifest)?;
        // The new `Blob` loads the damage list from disk.
        blob.flush_damage_list();
        blob.close();
        self.insert(manifest, blob.folder())
    }

    /// Updates the stored material description if the replica exists and has no newer one. Blocks.
    pub(crate) fn set_description(&self, id: &MaterialId, description: VersionedDescription) -> io::Result<()> {
        let _moving = self.lock_for_change(id)?;
        let Some(blob) = self.get(id) else { return Ok(()) };
        let mut manifest = blob.full_manifest();
        if manifest
            .replica
            .description
            .as_ref()
            .is_none_or(|stored| *stored != description && stored.version <= description.version)
        {
            manifest.replica.description = Some(description.clone());
            write_manifest(blob.folder(), &manifest)?;
            blob.set_description(description);
        }
        Ok(())
    }

    /// Moves a replica to the trash if its generation is at most `generation`. If `blake3` is given and differs, moves
    /// it to a new id instead. Blocks.
    pub(crate) fn remove(
        &self,
        id: &MaterialId,
        generation: Generation,
        blake3: Option<&str>,
    ) -> io::Result<RemoveOutcome> {
        let _moving = self.lock_for_change(id)?;
        let Some(blob) = self.get(id) else { return Ok(RemoveOutcome::Absent) };
        if blob.manifest().replica.generation > generation {
            return Ok(RemoveOutcome::Newer);
        }
        if blake3.is_some_and(|blake3| *blake3 != blob.manifest().blake3) {
            self.move_misnamed(&blob)?;
            return Ok(RemoveOutcome::HashMismatch);
        }
        match disk::to_trash(&self.layout, blob.folder()) {
            // An earlier attempt moved it, but the fsync failed.
            Err(error) if error.kind() == io::ErrorKind::NotFound => self.layout.sync_materials()?,
            moved => moved?,
        }
        self.replicas.write().remove(id);
        blob.close();
        Ok(RemoveOutcome::Deleted)
    }

    /// Whether `blob` is still the current replica of its material.
    pub(crate) fn holds(&self, blob: &Arc<Blob>) -> bool {
        self.get(&blob.manifest().replica.material).is_some_and(|current| Arc::ptr_eq(&current, blob))
    }

    /// Quarantines an unrepairable replica. Returns `false` if it is no longer current. Blocks.
    pub(crate) fn quarantine(&self, blob: &Arc<Blob>, reason: &str) -> io::Result<bool> {
        let _moving = self.lock_for_change(&blob.manifest().replica.material)?;
        if !self.holds(blob) {
            return Ok(false);
        }
        match disk::quarantine(&self.layout, blob.folder(), reason) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        self.replicas.write().remove(&blob.manifest().replica.material);
        blob.close();
        Ok(true)
    }

    fn insert(&self, manifest: Manifest, folder: &Path) -> io::Result<Arc<Blob>> {
        // A write that has hung must not be acknowledged once the node has given its disk up.
        if self.layout.is_detached() {
            return Err(self.layout.detached_error());
        }
        let id = manifest.replica.material.clone();
        let blob = Arc::new(self.blob(manifest, folder).map_err(io::Error::other)?);
        self.replicas.write().insert(id, Arc::clone(&blob));
        if blob.is_damaged() {
            // A read found damage while the clone was in progress.
            self.repair_context.notify_damage();
        }
        Ok(blob)
    }

    fn blob(&self, manifest: Manifest, folder: &Path) -> Result<Blob, String> {
        Blob::new(
            manifest,
            folder.to_owned(),
            Arc::clone(&self.open_files),
            Arc::clone(&self.right_of_way),
            Arc::clone(&self.layout.latency),
            self.repair_context.clone(),
        )
        .ok_or_else(|| "the manifest has no valid BLAKE3 hash".to_owned())
    }
}

fn write_manifest(folder: &Path, manifest: &Manifest) -> io::Result<()> {
    let json = serde_json::to_vec_pretty(manifest).map_err(io::Error::other)?;
    disk::write(&folder.join(MANIFEST), &json)
}

#[cfg(test)]
#[path = "blobs_test.rs"]
pub(crate) mod tests;

#[cfg(test)]
#[path = "repair_test.rs"]
mod repair_tests;

//! One file of a source, as the leader has last described it.
//!
//! Until its first hash it is marked as unverified, and reads are checked against its size and times instead. Then the keeper
//! has the same list of hashes that a replica has, and other nodes fetch that.

use super::{
    Place, Sources,
    hashes::Hashes,
    items::{Reading, decode_path},
    place::{Storage, is_change},
};
use crate::storage::blobs::{Blob, Contents, MANIFEST_VERSION, Manifest, OutsideFile, RepairContext, ReplicaSpec};
use microtome_proto::{Generation, internal::sources::SourceMaterial};
use microtome_slide::ReadAt;
use parking_lot::Mutex;
use std::{
    fmt, io,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

/// A deletion reaches its readers within this time, as it does for a replica.
const CURRENT_FOR: Duration = Duration::from_secs(1);

pub(crate) struct SourceFile {
    place: Arc<Place>,
    described: SourceMaterial,
    reader: Arc<dyn ReadAt>,
    hashes: PathBuf,
    is_local: bool,
    current_until: Mutex<Instant>,
    has_failed: AtomicBool,
}

impl SourceFile {
    /// If it has a hash, the node must have its hashes. Blocks.
    pub(crate) fn open(
        sources: &Sources,
        place: &Arc<Place>,
        described: SourceMaterial,
    ) -> io::Result<(Arc<Self>, Arc<Blob>)> {
        let manifest = manifest_of(&described);
        let hashes = sources.hashes_of(&manifest.blake3)?;
        let is_local = place.is_local(&decode_path(&described.item.path))?;
        let cache = if is_local { None } else { Some((Arc::clone(&sources.cache), described.material.clone())) };
        let reader = Reading::for_readers(place, described.blake3.is_none(), cache)
            .item(&described.item, &Hashes::stored_checksums(&hashes))?;
        let blob = Blob::new(
            manifest,
            hashes.clone(),
            Arc::clone(&sources.open_files),
            Arc::clone(place.right_of_way()),
            Arc::clone(&place.latency),
            RepairContext::default(),
        );
        let file = Arc::new(Self {
            place: Arc::clone(place),
            described,
            reader,
            hashes,
            is_local,
            current_until: Mutex::new(Instant::now() + CURRENT_FOR),
            has_failed: AtomicBool::new(false),
        });
        let blob = blob.ok_or(io::ErrorKind::InvalidInput)?.reading(Arc::clone(&file) as _);
        Ok((file, Arc::new(blob)))
    }

    pub(super) fn serves(&self, place: &Arc<Place>, described: &SourceMaterial) -> bool {
        // A new sample changes nothing for readers.
        let is_alike = self.described == SourceMaterial { has_sample: self.described.has_sample, ..described.clone() };
        Arc::ptr_eq(&self.place, place) && is_alike && !self.has_failed.load(Ordering::Relaxed)
    }

    pub(super) fn confirm(&self) {
        *self.current_until.lock() = Instant::now() + CURRENT_FOR;
    }

    pub(super) fn expire(&self) {
        *self.current_until.lock() = Instant::now();
    }
}

fn manifest_of(SourceMaterial { material, size, blake3, description, .. }: &SourceMaterial) -> Manifest {
    Manifest {
        version: MANIFEST_VERSION,
        replica: ReplicaSpec {
            material: material.clone(),
            generation: Generation(0),
            name: description.name.clone(),
            media_type: description.media_type.clone(),
            concat: None,
            owner: None,
            metadata: None,
            description: Some(description.clone().into()),
        },
        size: *size,
        // No file has this hash, so none shares its cached images.
        blake3: blake3.clone().unwrap_or_else(|| {
            hex::encode(blake3::derive_key("microtome unhashed file", material.as_str().as_bytes()))
        }),
        created_at: description.created_at,
    }
}

impl fmt::Debug for SourceFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.described.material.fmt(f)
    }
}

impl OutsideFile for SourceFile {
    fn open(&self) -> io::Result<Contents> {
        let item = &self.described.item;
        Ok(match &self.place.storage {
            Storage::Folder(folder) if self.is_local && item.parts.is_none() => {
                Contents::File(folder.open(&decode_path(&item.path))?)
            }
            _ => Contents::Other(Arc::clone(&self.reader)),
        })
    }

    fn unhashed(&self) -> Option<&dyn ReadAt> {
        if self.described.blake3.is_none() { Some(&*self.reader) } else { None }
    }

    fn is_current(&self) -> bool {
        Instant::now() < *self.current_until.lock()
    }

    fn fail(&self, error: io::Error) -> io::Error {
        if !self.has_failed.swap(true, Ordering::Relaxed)
            && let Some(blake3) = &self.described.blake3
            && is_change(&error)
        {
            Hashes::remove_if_damaged(&self.hashes, self.described.size, blake3);
        }
        self.expire();
        self.place.fail(&self.described.material, &error)
    }
}

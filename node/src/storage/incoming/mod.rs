//! An incomplete replica: the folder of an upload or clone in `incoming/`.
//!
//! This module defines the file names, stores the transfer's specification and publishes the finished folder as a
//! replica. The `upload` and `clone` modules transfer the data and record their progress.
//!
//! A small file usually arrives in one request. Its folder is *provisional* until an offset has to be acknowledged: it
//! survives a restart of the node, but not a power failure. That saves four syncs. If all its data arrives at once, the
//! journal of [`blobs`] saves the others.

mod spec;

use super::{
    blobs::{self, Blob, DiskBlobs, FILE, LEAVES, MANIFEST_VERSION, Manifest, SPINE, hash_tree},
    disk::{self, BulkWriter, DataLayout, LARGE_FILE_MIN},
};
use microtome_proto::{MaterialId, Timestamp, limits::SMALL_UPLOAD_MAX};
use spec::TransferKind;
use std::{
    fs::{self, File},
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

pub(crate) use spec::TransferSpec;

/// Unit of `st_blocks`, regardless of the file system's block size (stat(2)).
const BLOCK_BYTES: u64 = 512;

/// File that stores the [`TransferSpec`].
const SPEC: &str = "incoming.json";
/// The same in a provisional folder. A power failure can tear it.
const PROVISIONAL_SPEC: &str = "reserved.json";
/// File that describes an upload's last, incomplete group.
pub(crate) const TAIL: &str = "tail.json";
/// Hard link to an imported file. It must not be modified.
pub(crate) const LINKED: &str = "linked";
/// Name of the link while the file is being hashed.
pub(crate) const LINK_PENDING: &str = "linked.new";
/// File that lists a clone's durable ranges.
pub(crate) const RANGES: &str = "ranges.json";
/// Temporary file for a clone's leaves until they are verified.
pub(crate) const UNVERIFIED_LEAVES: &str = "leaves.gathered";

/// One folder in `incoming/`.
#[derive(Debug)]
pub(crate) struct IncomingReplica {
    layout: DataLayout,
    folder: PathBuf,
    spec: TransferSpec,
    /// The size of a deferred-length upload, once the client has declared it.
    declared_size: OnceLock<u64>,
    is_provisional: AtomicBool,
}

impl IncomingReplica {
    fn new(layout: &DataLayout, spec: TransferSpec, is_provisional: bool) -> Self {
        let (folder, is_provisional) = (layout.incoming_of(&spec.replica.material), AtomicBool::new(is_provisional));
        Self { layout: layout.clone(), folder, spec, declared_size: OnceLock::new(), is_provisional }
    }

    /// Creates the folder, durably unless it is for a small file. Blocks.
    pub(crate) fn create(layout: &DataLayout, spec: TransferSpec) -> io::Result<Self> {
        let incoming = Self::new(layout, spec, true);
        fs::create_dir_all(&incoming.folder)?;
        if incoming.spec.replica.is_final() || incoming.size() > SMALL_UPLOAD_MAX {
            incoming.make_durable()?;
        } else {
            fs::write(incoming.folder.join(PROVISIONAL_SPEC), serde_json::to_vec(&incoming.spec)?)?;
        }
        Ok(incoming)
    }

    /// Loads a folder from before a restart.
    fn load(layout: &DataLayout, id: &MaterialId, json: &[u8], is_provisional: bool) -> Result<Self, String> {
        let spec = TransferSpec::read(json).map_err(|reason| format!("cannot read incoming.json: {reason}"))?;
        if spec.replica.material != *id {
            return Err(format!("incoming.json belongs to {}", spec.replica.material));
        }
        Ok(Self::new(layout, spec, is_provisional))
    }

    /// Returns the resumable transfers from before a restart. Moves partly created folders and those of complete
    /// replicas to the trash, and quarantines invalid ones. Blocks.
    pub(crate) fn load_interrupted(layout: &DataLayout, blobs: &DiskBlobs) -> io::Result<Vec<Self>> {
        let mut found = Vec::new();
        for (id, folder) in disk::entries(layout, &layout.incoming())? {
            if blobs.get(&id).is_some() {
                disk::to_trash(layout, &folder)?;
                continue;
            }
            let is_provisional = !folder.join(SPEC).try_exists()?;
            let loaded = match fs::read(folder.join(if is_provisional { PROVISIONAL_SPEC } else { SPEC })) {
                Ok(json) => Self::load(layout, &id, &json, is_provisional),
                Err(error) if disk::is_lost(&error) => Err(format!("cannot read incoming.json: {error}")),
                Err(error) => return Err(error),
            };
            match loaded {
                Ok(incoming) => found.push(incoming),
                Err(_) if is_provisional => disk::to_trash(layout, &folder)?,
                Err(reason) => disk::quarantine(layout, &folder, &reason)?,
            }
        }
        Ok(found)
    }

    pub(crate) fn is_provisional(&self) -> bool {
        self.is_provisional.load(Ordering::Acquire)
    }

    /// Makes a provisional folder and its entries durable. Blocks.
    pub(crate) fn make_durable(&self) -> io::Result<()> {
        if self.is_provisional() {
            self.layout.sync_incoming()?;
            self.write_spec(&self.spec)?;
            self.is_provisional.store(false, Ordering::Release);
        }
        Ok(())
    }

    pub(crate) fn is_clone(&self) -> bool {
        self.spec.kind != TransferKind::Upload
    }

    pub(crate) fn spec(&self) -> &TransferSpec {
        &self.spec
    }

    /// The final size, or the maximum size while it is [deferred](Self::is_size_deferred).
    pub(crate) fn size(&self) -> u64 {
        self.declared_size.get().copied().unwrap_or(self.spec.size)
    }

    /// Whether the client has yet to declare the size.
    pub(crate) fn is_size_deferred(&self) -> bool {
        self.spec.size_deferred && self.declared_size.get().is_none()
    }

    /// Durably sets the size of a deferred-length upload. Blocks.
    pub(crate) fn set_size(&self, size: u64) -> io::Result<()> {
        self.write_spec(&self.spec.with_size(size))?;
        let _ = self.declared_size.set(size);
        Ok(())
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }

    pub(crate) fn layout(&self) -> &DataLayout {
        &self.layout
    }

    /// Durably moves the transfer to a new assignment. Blocks.
    pub(crate) fn reassigned(&self, spec: TransferSpec) -> io::Result<Self> {
        let incoming = Self::new(&self.layout, spec, true);
        incoming.make_durable()?;
        Ok(incoming)
    }

    /// Publishes the folder as a replica. The file and leaves must be complete and durable, and match `spine`. Blocks.
    pub(crate) fn publish(&self, blobs: &DiskBlobs, spine: &[hash_tree::Leaf]) -> io::Result<Arc<Blob>> {
        if spine.len() > 1 {
            disk::write(&self.folder.join(SPINE), &hash_tree::to_bytes(spine))?;
        }
        let blob = blobs.publish(&self.folder, &self.manifest(blobs::format_hash(&hash_tree::root(spine))))?;
        for name in [SPEC, PROVISIONAL_SPEC, TAIL, RANGES, LINKED, LINK_PENDING] {
            // Best effort: leftovers are harmless.
            let _ = fs::remove_file(self.layout.material(&self.spec.replica.material).join(name));
        }
        Ok(blob)
    }

    /// Publishes a provisional folder that has no data yet as a replica of `data`, through the journal. Returns `None` if
    /// that is not possible, or the data does not have the `expected` hash. Blocks.
    pub(crate) fn publish_small(
        &self,
        blobs: &DiskBlobs,
        data: &[u8],
        expected: Option<&str>,
    ) -> io::Result<Option<Arc<Blob>>> {
        let leaves = hash_tree::leaves_of(data);
        let blake3 = blobs::format_hash(&hash_tree::root(&leaves));
        let is_expected = expected.is_none_or(|expected| expected.eq_ignore_ascii_case(&blake3));
        // Other files are from an earlier request, or are hard links that must not be written.
        if !is_expected || fs::read_dir(&self.folder)?.count() > 1 {
            return Ok(None);
        }
        blobs.publish_small(&self.folder, PROVISIONAL_SPEC, self.manifest(blake3), data, &leaves)
    }

    /// Builds the manifest of the finished replica.
    pub(crate) fn manifest(&self, blake3: String) -> Manifest {
        Manifest {
            version: MANIFEST_VERSION,
            replica: self.spec.replica.clone(),
            size: self.size(),
            blake3,
            created_at: Timestamp::now(),
        }
    }

    /// Moves the folder to the trash. Blocks.
    pub(crate) fn discard(&self) -> io::Result<()> {
        if self.layout.is_detached() {
            return Ok(());
        }
        match disk::to_trash(&self.layout, &self.folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            other => other,
        }
    }

    /// Opens or creates a file in the folder for reading and writing.
    pub(crate) fn open_file(&self, name: &str) -> io::Result<File> {
        File::options().create(true).truncate(false).read(true).write(true).open(self.folder.join(name))
    }

    /// Opens the data file for writing. Blocks.
    pub(crate) fn open_writer(&self) -> io::Result<BulkWriter> {
        let size = if self.is_size_deferred() { 0 } else { self.size() };
        let len = disk::direct::len_for_caching(size, self.spec.replica.is_partial());
        Ok(BulkWriter::new(self.open_file(FILE)?, &self.folder.join(FILE), len).timed_by(&self.layout.latency))
    }

    /// Whether the file is preallocated. Small files grow as they are written.
    pub(crate) fn should_preallocate(&self) -> bool {
        !self.is_size_deferred() && self.size() >= LARGE_FILE_MIN
    }

    /// Disk space that the file still needs. Allocated blocks count as used even if they are unwritten.
    pub(crate) fn space_needed(&self) -> u64 {
        let allocated = fs::metadata(self.folder.join(FILE)).map_or(0, |meta| meta.blocks() * BLOCK_BYTES);
        if self.is_size_deferred() { 0 } else { self.size().saturating_sub(allocated) }
    }

    /// Time since the last write, according to the files' modification times.
    pub(crate) fn idle_time(&self) -> Duration {
        let written = [SPEC, PROVISIONAL_SPEC, LEAVES, TAIL].iter().filter_map(|name| {
            let meta = fs::metadata(self.folder.join(name)).ok()?;
            meta.modified().ok()?.elapsed().ok()
        });
        written.min().unwrap_or_default()
    }

    fn write_spec(&self, spec: &TransferSpec) -> io::Result<()> {
        let json = serde_json::to_vec_pretty(spec).map_err(io::Error::other)?;
        disk::write(&self.folder.join(SPEC), &json)
    }
}

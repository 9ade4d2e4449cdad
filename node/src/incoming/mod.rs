//! An incomplete replica: the folder of an upload or clone in `incoming/`.
//!
//! This module defines the file names, stores the transfer's specification and publishes the finished folder as a
//! replica. The `upload` and `clone` modules transfer the data and record their progress.

mod expected;

use expected::Way;

pub(crate) use expected::Expected;

use crate::{
    blobs::{self, Blob, Blobs, FILE, LEAVES, MANIFEST_VERSION, Manifest, SPINE, tree},
    disk::{self, Layout, PASSING_FROM, Writing},
};
use microtome_proto::{MaterialId, Timestamp};
use std::{
    fs::File,
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
    time::Duration,
};

/// Unit of `st_blocks`, regardless of the file system's block size (stat(2)).
const BLOCK_BYTES: u64 = 512;

/// File that stores the [`TransferSpec`].
const NOTE: &str = "incoming.json";
/// File that describes an upload's last, incomplete group.
pub(crate) const TAIL: &str = "tail.json";
/// Hard link to an imported file. It must not be modified.
pub(crate) const LINKED: &str = "linked";
/// Name of the link while the file is being hashed.
pub(crate) const LINK_BEGUN: &str = "linked.new";
/// File that lists a clone's durable ranges.
pub(crate) const RANGES: &str = "ranges.json";
/// Temporary file for a clone's leaves until they are verified.
pub(crate) const GATHERED: &str = "leaves.gathered";

/// One folder in `incoming/`.
#[derive(Debug)]
pub(crate) struct Incoming {
    layout: Layout,
    folder: PathBuf,
    expected: Expected,
    /// The size of a deferred-length upload, once the client has declared it.
    told: OnceLock<u64>,
}

impl Incoming {
    /// Creates the folder durably. Blocks.
    pub(crate) fn create(layout: &Layout, expected: Expected) -> io::Result<Self> {
        let folder = layout.incoming_of(&expected.material);
        disk::create_folder(&folder)?;
        let incoming = Self { layout: layout.clone(), folder, expected, told: OnceLock::new() };
        incoming.write_note(&incoming.expected)?;
        Ok(incoming)
    }

    /// Loads a folder from before a restart.
    fn load(layout: &Layout, id: &MaterialId, folder: PathBuf, note: &[u8]) -> Result<Self, String> {
        let expected = Expected::read(note).map_err(|reason| format!("cannot read incoming.json: {reason}"))?;
        if expected.material != *id {
            return Err(format!("incoming.json belongs to {}", expected.material));
        }
        Ok(Self { layout: layout.clone(), folder, expected, told: OnceLock::new() })
    }

    /// Returns the resumable transfers from before a restart. Moves partly created folders and those of complete
    /// replicas to the trash, and quarantines invalid ones. Blocks.
    pub(crate) fn left_behind(layout: &Layout, blobs: &Blobs) -> io::Result<Vec<Self>> {
        let mut found = Vec::new();
        for (id, folder) in disk::entries(layout, &layout.incoming())? {
            let whole = blobs.get(&id).is_some();
            if whole || !folder.join(NOTE).try_exists()? {
                disk::to_trash(layout, &folder)?;
                continue;
            }
            let loaded = match std::fs::read(folder.join(NOTE)) {
                Ok(note) => Self::load(layout, &id, folder.clone(), &note),
                Err(error) if disk::is_lost(&error) => Err(format!("cannot read incoming.json: {error}")),
                Err(error) => return Err(error),
            };
            match loaded {
                Ok(incoming) => found.push(incoming),
                Err(reason) => disk::set_aside(layout, &folder, &reason)?,
            }
        }
        Ok(found)
    }

    pub(crate) fn is_clone(&self) -> bool {
        self.expected.way == Way::Clone
    }

    pub(crate) fn expected(&self) -> &Expected {
        &self.expected
    }

    /// The final size, or the maximum size while it is [deferred](Self::is_size_deferred).
    pub(crate) fn size(&self) -> u64 {
        self.told.get().copied().unwrap_or(self.expected.size)
    }

    /// Whether the client has yet to declare the size.
    pub(crate) fn lacks_size(&self) -> bool {
        self.expected.size_deferred && self.told.get().is_none()
    }

    /// Durably sets the size of a deferred-length upload. Blocks.
    pub(crate) fn tell_size(&self, size: u64) -> io::Result<()> {
        self.write_note(&self.expected.of_size(size))?;
        let _ = self.told.set(size);
        Ok(())
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }

    /// Durably moves the transfer to a new assignment. Blocks.
    pub(crate) fn reassigned(&self, expected: Expected) -> io::Result<Self> {
        let (layout, folder) = (self.layout.clone(), self.folder.clone());
        let incoming = Self { layout, folder, expected, told: OnceLock::new() };
        incoming.write_note(&incoming.expected)?;
        Ok(incoming)
    }

    /// Publishes the folder as a replica. The file and leaves must be complete and durable, and match `spine`. Blocks.
    pub(crate) fn publish(&self, blobs: &Blobs, spine: &[tree::Leaf]) -> io::Result<Arc<Blob>> {
        if spine.len() > 1 {
            disk::write(&self.folder.join(SPINE), &tree::to_bytes(spine))?;
        }
        let blob = blobs.publish(&self.folder, &self.manifest(blobs::format_hash(&tree::root(spine))))?;
        for name in [NOTE, TAIL, RANGES, LINKED, LINK_BEGUN] {
            // Best effort: leftovers are harmless.
            let _ = std::fs::remove_file(self.layout.material(&self.expected.material).join(name));
        }
        Ok(blob)
    }

    /// Builds the manifest of the finished replica.
    pub(crate) fn manifest(&self, blake3: String) -> Manifest {
        let expected = &self.expected;
        Manifest {
            version: MANIFEST_VERSION,
            material: expected.material.clone(),
            generation: expected.generation,
            size: self.size(),
            blake3,
            name: expected.name.clone(),
            media_type: expected.media_type.clone(),
            concat: expected.concat.clone(),
            owner: expected.owner.clone(),
            metadata: expected.metadata.clone(),
            created_at: Timestamp::now(),
            description: expected.description.clone(),
        }
    }

    /// Moves the folder to the trash. Blocks.
    pub(crate) fn discard(&self) -> io::Result<()> {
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
    pub(crate) fn open_writing(&self) -> io::Result<Writing> {
        let len = if self.lacks_size() { 0 } else { self.size() };
        Ok(Writing::new(self.open_file(FILE)?, &self.folder.join(FILE), len))
    }

    /// Whether the file is preallocated. Small files grow as they are written.
    pub(crate) fn has_room_first(&self) -> bool {
        !self.lacks_size() && self.size() >= PASSING_FROM
    }

    /// Disk space that the file still needs. Allocated blocks count as used even if they are unwritten.
    pub(crate) fn room_wanted(&self) -> u64 {
        let taken = std::fs::metadata(self.folder.join(FILE)).map_or(0, |meta| meta.blocks() * BLOCK_BYTES);
        if self.lacks_size() { 0 } else { self.size().saturating_sub(taken) }
    }

    /// Time since the last write, according to the files' modification times.
    pub(crate) fn untouched_for(&self) -> Duration {
        let written = [NOTE, LEAVES, TAIL].iter().filter_map(|name| {
            let meta = std::fs::metadata(self.folder.join(name)).ok()?;
            meta.modified().ok()?.elapsed().ok()
        });
        written.min().unwrap_or_default()
    }

    fn write_note(&self, expected: &Expected) -> io::Result<()> {
        let json = serde_json::to_vec_pretty(expected).map_err(io::Error::other)?;
        disk::write(&self.folder.join(NOTE), &json)
    }
}

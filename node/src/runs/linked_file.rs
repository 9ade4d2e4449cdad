//! A stored file that a program opens itself, so that the node does not see what it reads. Everything here blocks.

use crate::storage::{
    blobs::{Blob, FILE},
    disk::{
        aligned_buffer::{ALIGNMENT, AlignedBuffer, PIECE_BYTES},
        direct, is_lost,
    },
};
use microtome_proto::MaterialId;
use std::{
    fs::{self, File, Metadata},
    io,
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::PathBuf,
    sync::Arc,
};
use tokio_util::sync::CancellationToken;

#[derive(Clone)]
pub(super) struct LinkedFile {
    pub(super) material: MaterialId,
    /// What the program gets. It outlasts a replica that is moved or deleted meanwhile.
    pub(super) path: PathBuf,
    pub(super) blake3: String,
    pub(super) origin: LinkOrigin,
}

#[derive(Clone)]
pub(super) enum LinkOrigin {
    Replica(Arc<Blob>),
    /// A file in the cache of databases.
    Cached(PathBuf),
}

/// Tells a file from all others, and from itself after a write, such as a repair.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct FileVersion {
    device: u64,
    inode: u64,
    len: u64,
    modified: (i64, i64),
}

impl From<Metadata> for FileVersion {
    fn from(file: Metadata) -> Self {
        Self { device: file.dev(), inode: file.ino(), len: file.len(), modified: (file.mtime(), file.mtime_nsec()) }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Finding {
    Intact,
    Damaged,
    /// It may be right now, but need not have been when the program read it.
    Changed,
}

impl LinkedFile {
    pub(super) fn version(&self) -> io::Result<FileVersion> {
        fs::metadata(&self.path).map(FileVersion::from)
    }

    /// Reads the file from its disk as the scrub does, and so leaves the tiles in the page cache.
    pub(super) fn check(&self, version: FileVersion, stop: &CancellationToken) -> io::Result<Finding> {
        let file = match direct::open(File::options().read(true), &self.path) {
            Some(direct) => direct,
            None => File::open(&self.path)?,
        };
        let has_hash = match self.hash(&file, version.len, stop) {
            Ok(hash) => hash.to_hex().as_str() == self.blake3,
            Err(error) if is_lost(&error) => false,
            Err(error) => return Err(error),
        };
        if FileVersion::from(file.metadata()?) != version {
            return Ok(Finding::Changed);
        }
        if let Some(replica) = self.replica_itself(version) {
            if has_hash { replica.verify_hash_tree() } else { replica.count_against_disk() }
        }
        Ok(if has_hash { Finding::Intact } else { Finding::Damaged })
    }

    fn hash(&self, file: &File, len: u64, stop: &CancellationToken) -> io::Result<blake3::Hash> {
        let mut hasher = blake3::Hasher::new();
        let mut memory = AlignedBuffer::default();
        let buffer = memory.prefix_mut((len.min(PIECE_BYTES) as usize).next_multiple_of(ALIGNMENT));
        while hasher.count() < len {
            if stop.is_cancelled() {
                return Err(io::ErrorKind::Interrupted.into());
            }
            if let LinkOrigin::Replica(replica) = &self.origin {
                replica.give_way();
            }
            match file.read_at(buffer, hasher.count())? {
                0 => break,
                read => hasher.update(&buffer[..read]),
            };
        }
        Ok(hasher.finalize())
    }

    /// Returns `None` if the program has a copy, which is made where a hard link cannot be.
    fn replica_itself(&self, version: FileVersion) -> Option<&Blob> {
        let LinkOrigin::Replica(replica) = &self.origin else { return None };
        let stored = FileVersion::from(fs::metadata(replica.folder().join(FILE)).ok()?);
        (stored == version).then_some(replica)
    }

    /// Makes sure that the next run gets the right bytes.
    pub(super) fn mend(&self, stop: &CancellationToken) -> io::Result<()> {
        match &self.origin {
            LinkOrigin::Replica(replica) => replica.verify(stop),
            LinkOrigin::Cached(path) => match fs::remove_file(path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
                removed => removed,
            },
        }
    }
}

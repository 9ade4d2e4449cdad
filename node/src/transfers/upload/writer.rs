//! Writes an upload's data and the leaves of its hash tree. Blocks.
//!
//! Data becomes durable in [`Checkpoint`]s: sync the data, append and sync its leaves, then record the incomplete last
//! group, if any. After a crash the leaves and the tail therefore describe the durable data, and only the last leaves
//! need to be verified.

use super::{CHECKPOINT_BYTES, incomplete_last_group::Tail};
use crate::storage::{
    blobs::hash_tree::{self, GROUP_LEN, LEAF_LEN, Leaf, LeafHasher, SpineBuilder},
    disk::BulkWriter,
};
use std::{fs::File, io, os::unix::fs::FileExt as _, path::PathBuf, sync::Arc};

/// Leaves per synced append. Unit tests use a small value, so that small files need many appends.
pub(super) const LEAVES_PER_BATCH: usize = if cfg!(test) { 4 } else { (CHECKPOINT_BYTES / GROUP_LEN) as usize };

/// Writes one upload, in order.
#[derive(Debug)]
pub(crate) struct UploadWriter {
    pub(super) folder: PathBuf,
    pub(super) file: Arc<BulkWriter>,
    pub(super) leaves: Arc<File>,
    pub(super) size: u64,
    pub(super) hasher: LeafHasher,
    pub(super) spine: SpineBuilder,
    /// Leaves since the last checkpoint, starting at group `pending_from`.
    pub(super) pending: Vec<Leaf>,
    pub(super) pending_from: u64,
}

impl UploadWriter {
    /// Offset of the next byte. Earlier data is written but not necessarily durable.
    pub(crate) fn offset(&self) -> u64 {
        self.hasher.offset()
    }

    /// Whether all bytes are written.
    pub(crate) fn is_complete(&self) -> bool {
        self.offset() == self.size
    }

    /// Bytes in complete groups since the last checkpoint.
    pub(crate) fn pending_bytes(&self) -> u64 {
        self.pending.len() as u64 * GROUP_LEN
    }

    /// Returns a cursor for writing data concurrently.
    pub(super) fn cursor(&self) -> WriteCursor {
        WriteCursor { file: Arc::clone(&self.file), offset: self.offset(), size: self.size }
    }

    /// Writes and hashes the next bytes, which must not exceed the size. The writer is unchanged on failure.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        let leaves = self.cursor().next(bytes.len())?.write(bytes, Vec::new())?;
        self.advance(bytes, &leaves);
        Ok(())
    }

    /// Adds the next bytes to the hash tree. `leaves` is the result of writing them.
    pub(super) fn advance(&mut self, bytes: &[u8], leaves: &[Leaf]) {
        let Self { hasher, spine, pending, .. } = self;
        hasher.update_with(bytes, leaves, |leaf| {
            spine.push(leaf);
            pending.push(leaf);
        });
    }

    /// Creates a checkpoint for the complete groups since the last one. With `with_tail`, includes the incomplete
    /// group. Checkpoints must be committed in order.
    pub(crate) fn checkpoint(&mut self, with_tail: bool) -> Checkpoint {
        let first = self.pending_from;
        let leaves = std::mem::take(&mut self.pending);
        self.pending_from += leaves.len() as u64;
        let tail = if with_tail { self.hasher.partial_group() } else { None };
        let tail = tail.map(|(leaf, _)| Tail::new(self.offset(), &leaf));
        let groups_end = hash_tree::group_range(self.size, self.pending_from).start;
        let offset = tail.as_ref().map_or(groups_end, Tail::offset);
        Checkpoint {
            folder: self.folder.clone(),
            file: Arc::clone(&self.file),
            leaves_file: Arc::clone(&self.leaves),
            first,
            leaves,
            tail,
            offset,
        }
    }

    /// Returns the file's spine, or `None` if the file is incomplete.
    pub(crate) fn finish(self) -> Option<Vec<Leaf>> {
        self.spine.finish()
    }
}

/// Allocates consecutive file ranges, so that they can be written concurrently.
#[derive(Debug)]
pub(super) struct WriteCursor {
    file: Arc<BulkWriter>,
    offset: u64,
    size: u64,
}

/// The start of an allocated range.
#[derive(Debug)]
pub(super) struct FileOffset {
    file: Arc<BulkWriter>,
    offset: u64,
    size: u64,
}

impl WriteCursor {
    /// Whether writes use direct I/O.
    pub(super) fn is_direct(&self) -> bool {
        self.file.is_direct()
    }

    /// Allocates the next `len` bytes. Fails if they exceed the size.
    pub(super) fn next(&mut self, len: usize) -> io::Result<FileOffset> {
        if len as u64 > self.size - self.offset {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "the data exceeds the declared size"));
        }
        let position = FileOffset { file: Arc::clone(&self.file), offset: self.offset, size: self.size };
        self.offset += len as u64;
        Ok(position)
    }
}

impl FileOffset {
    /// Completes the `leaves` of the whole groups and returns them, so that concurrent writes also hash concurrently.
    pub(super) fn write(&self, bytes: &[u8], mut leaves: Vec<Leaf>) -> io::Result<Vec<Leaf>> {
        hash_tree::extend_whole_leaves(self.size, self.offset, bytes, &mut leaves);
        self.file.write_at(bytes, self.offset).map(|()| leaves)
    }
}

/// Makes written data durable. The writer can continue while it is committed.
#[derive(Debug)]
pub(crate) struct Checkpoint {
    folder: PathBuf,
    file: Arc<BulkWriter>,
    leaves_file: Arc<File>,
    first: u64,
    leaves: Vec<Leaf>,
    tail: Option<Tail>,
    offset: u64,
}

impl Checkpoint {
    pub(super) fn is_empty(&self) -> bool {
        self.leaves.is_empty() && self.tail.is_none()
    }

    /// Makes the data durable and returns the durable offset. After an error the writer is invalid, and the upload must
    /// be reopened.
    pub(crate) fn commit(self) -> io::Result<u64> {
        if self.is_empty() {
            return Ok(self.offset);
        }
        self.file.sync()?;
        if !self.leaves.is_empty() {
            let position = self.first * LEAF_LEN;
            let before = self.leaves_file.metadata()?.len();
            if let Err(error) = self.append_leaves() {
                // Unsynced leaves must not be mistaken for durable ones when the upload is reopened.
                let _ = self.leaves_file.set_len(before.max(position));
                return Err(error);
            }
        }
        if let Some(tail) = &self.tail {
            tail.write(&self.folder)?;
        }
        Ok(self.offset)
    }

    fn append_leaves(&self) -> io::Result<()> {
        for (position, leaves) in self.batches() {
            self.leaves_file.write_all_at(leaves, position)?;
            self.leaves_file.sync_data()?;
        }
        Ok(())
    }

    /// Returns the batches of leaves with their file offsets. A crash can tear an unsynced batch, so a batch must not
    /// exceed the number of leaves that are verified on resume.
    pub(super) fn batches(&self) -> impl Iterator<Item = (u64, &[u8])> {
        let positions = (self.first * LEAF_LEN..).step_by(LEAVES_PER_BATCH * LEAF_LEN as usize);
        positions.zip(self.leaves.chunks(LEAVES_PER_BATCH).map(<[Leaf]>::as_flattened))
    }
}

//! Sequential reads of a whole replica, for sending it elsewhere. Large files use direct I/O, which saves a copy and
//! does not evict tiles from the page cache.
//!
//! The page cache is not probed first. Linux starts reading the missing pages even for `RWF_NOWAIT`
//! (`filemap_get_pages` in mm/filemap.c), so the disk would read everything twice.

use super::{
    Blob, FILE,
    hash_tree::{self, GROUP_LEN},
};
use crate::storage::disk::{
    LARGE_FILE_MIN,
    aligned_buffer::{ALIGNMENT, AlignedBuffer},
    direct,
};
use std::{fs::File, io, os::unix::fs::FileExt as _, sync::Arc};

/// Reads a replica, bypassing the page cache if it is large.
pub(crate) struct UncachedReader {
    blob: Arc<Blob>,
    /// `None` if the file is small or the file system does not support direct I/O.
    direct: Option<File>,
}

impl UncachedReader {
    /// Blocks.
    pub(crate) fn open(blob: Arc<Blob>) -> Self {
        let is_large = direct::len_for_caching(blob.len(), blob.manifest().replica.is_partial()) >= LARGE_FILE_MIN;
        let direct = is_large.then(|| direct::open(File::options().read(true), &blob.folder.join(FILE)));
        Self { blob, direct: direct.flatten() }
    }

    /// Reads `len` bytes at `offset` into `memory`, like [`Blob::read_without_repair`]. Blocks.
    pub(crate) fn read(&self, memory: &mut AlignedBuffer, len: usize, offset: u64) -> io::Result<()> {
        self.blob.give_way();
        match self.read_groups(memory, len, offset) {
            Ok(true) => Ok(()),
            // The buffered read diagnoses and reports any failure.
            Ok(false) | Err(_) => self.blob.read_without_repair(memory.prefix_mut(len), offset),
        }
    }

    /// Returns `true` if whole groups were read with direct I/O and verified.
    fn read_groups(&self, memory: &mut AlignedBuffer, len: usize, offset: u64) -> io::Result<bool> {
        let (end, size) = (offset + len as u64, self.blob.len());
        let is_group_aligned = offset.is_multiple_of(GROUP_LEN) && (end.is_multiple_of(GROUP_LEN) || end == size);
        let (Some(direct), true) = (&self.direct, is_group_aligned && len > 0) else { return Ok(false) };
        let groups = self.blob.groups(len, offset)?;
        let opened = self.blob.opened()?;
        let _timed = self.blob.latency.admit_read()?;
        let leaves = opened.proof.leaves(groups.clone())?;
        // Groups start at aligned offsets, but the length must be aligned too.
        let buffer = memory.prefix_mut(len.next_multiple_of(ALIGNMENT));
        if direct.read_at(buffer, offset)? < len {
            return Ok(false);
        }
        Ok(groups.zip(leaves).all(|(index, leaf)| {
            let group = hash_tree::group_range(size, index);
            let bytes = buffer.get((group.start - offset) as usize..(group.end - offset) as usize);
            bytes.is_some_and(|bytes| hash_tree::leaf(size, index, bytes) == leaf)
        }))
    }
}

//! Verifies a replica's data on disk with direct I/O. Reading through the page cache would hide damage and evict tiles.

use super::{
    Blob, FILE,
    hash_tree::{self, GROUP_LEN},
    leaf_verification::Proof,
};
use crate::storage::disk::{
    aligned_buffer::{ALIGNMENT, AlignedBuffer},
    direct,
    latency::Access,
};
use std::{fs::File, io, ops::Range, os::unix::fs::FileExt as _, sync::Arc};

pub(crate) struct DiskVerifier {
    blob: Arc<Blob>,
    /// `None` if the file system does not support direct I/O.
    direct: Option<File>,
    file: File,
    proof: Proof,
    memory: AlignedBuffer,
}

impl DiskVerifier {
    /// Opens the replica and its hash tree independently of other readers. Blocks.
    ///
    /// # Errors
    /// `InvalidData` if the hash tree is damaged, `NotFound` if the replica no longer exists.
    pub(crate) fn open(blob: Arc<Blob>) -> io::Result<Self> {
        let path = blob.folder.join(FILE);
        let direct = direct::open(File::options().read(true), &path);
        let proof = Proof::open(&blob.folder, blob.len(), &blob.root)?;
        Ok(Self { direct, file: File::open(path)?, proof, memory: AlignedBuffer::default(), blob })
    }

    /// Returns the groups among `groups` that are damaged on disk. Blocks.
    ///
    /// # Errors
    /// `InvalidData` if the hash tree is damaged.
    pub(crate) fn damaged_groups(&mut self, groups: Range<u64>) -> io::Result<Vec<u64>> {
        self.blob.give_way();
        let _timed = self.blob.latency.time(Access::Read);
        let size = self.blob.len();
        let leaves = self.proof.leaves(groups.clone())?;
        let start = groups.start * GROUP_LEN;
        let len = (hash_tree::group_range(size, groups.end.saturating_sub(1)).end - start) as usize;
        // Groups start at aligned offsets, but the length must be aligned too.
        let memory = self.memory.prefix_mut(len.next_multiple_of(ALIGNMENT));
        let read = match &self.direct {
            Some(direct) => direct.read_at(memory, start).is_ok_and(|read| read >= len),
            None => self.file.read_exact_at(&mut memory[..len], start).is_ok(),
        };
        let mut damaged_groups = Vec::new();
        for (index, leaf) in groups.zip(leaves) {
            let group = hash_tree::group_range(size, index);
            let bytes = &mut memory[(group.start - start) as usize..(group.end - start) as usize];
            // If the large read failed, individual groups may still be readable.
            let is_read = read || self.file.read_exact_at(bytes, group.start).is_ok();
            if !is_read || hash_tree::leaf(size, index, bytes) != leaf {
                damaged_groups.push(index);
            }
        }
        Ok(damaged_groups)
    }
}

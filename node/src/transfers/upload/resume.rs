//! Recovers an upload's offset from its folder. Blocks.
//!
//! Leaves are written only after their data is durable, so their number gives the offset. A crash may have torn the
//! last append, so the last two batches of leaves are verified by rehashing.

use super::{
    incomplete_last_group::Tail,
    writer::{LEAVES_PER_BATCH, UploadWriter},
};
use crate::storage::{
    blobs::{
        LEAVES,
        hash_tree::{self, GROUP_LEN, LEAF_LEN, Leaf, LeafHasher, SpineBuilder},
    },
    disk::{self, BulkWriter},
    incoming::IncomingReplica,
};
use microtome_proto::limits::MATERIAL_SIZE_MAX;
use std::{fs::File, io, os::unix::fs::FileExt as _, sync::Arc};

/// Number of trailing groups to rehash.
const REHASHED_GROUPS: usize = 2 * LEAVES_PER_BATCH;

impl UploadWriter {
    /// Opens a writer at the end of the durable data.
    pub(crate) fn resume(incoming: &IncomingReplica) -> io::Result<Self> {
        if let Some(writer) = Self::from_linked(incoming)? {
            return Ok(writer);
        }
        let size = incoming.size();
        let writing = incoming.open_writer()?;
        let file = writing.file();
        let leaves_file = incoming.open_file(LEAVES)?;
        if !incoming.is_provisional() {
            disk::sync_folder(incoming.folder())?;
        }
        // Leaves that are only in the page cache would not survive a power failure. Nor would the data of a small upload that
        // failed on its way through the journal.
        if leaves_file.metadata()?.len() > 0 {
            if incoming.is_provisional() {
                file.sync_data()?;
            }
            leaves_file.sync_all()?;
        }
        let mut leaves = stored_leaves(&leaves_file, size)?;
        leaves.truncate(whole_groups(file, size)?);
        // A provisional leaf stays on disk until the final one overwrites it.
        let provisional = has_provisional_leaf(file, size, &leaves)?;
        let valid = if provisional { 0 } else { valid_prefix(file, size, &leaves)? };
        leaves.truncate(valid);
        if !provisional {
            // The finished file must have exactly the right length.
            truncate_to(&leaves_file, leaves.len() as u64 * LEAF_LEN)?;
        }

        let mut writer = Self::after(incoming, writing, leaves_file, &leaves);
        if provisional {
            writer.restore_tail(size, |_| true)?;
        } else if let Some(tail) = Tail::read(&writer.folder) {
            writer.restore_tail(tail.offset(), |leaf| tail.leaf() == Some(leaf))?;
        }
        // Discard rejected or non-durable data, but keep preallocated space.
        truncate_to(writer.file.file(), if incoming.should_preallocate() { size } else { writer.offset() })?;
        if size == 0 && leaves.is_empty() {
            // An empty file has one leaf, which no write would produce.
            let leaf = hash_tree::leaf(0, 0, &[]);
            writer.spine.push(leaf);
            writer.pending.push(leaf);
        }
        Ok(writer)
    }

    /// Creates a writer that continues after the groups of `leaves`.
    pub(super) fn after(incoming: &IncomingReplica, file: BulkWriter, leaves_file: File, leaves: &[Leaf]) -> Self {
        let (size, count) = (incoming.size(), leaves.len() as u64);
        let mut spine = SpineBuilder::new(size);
        leaves.iter().for_each(|leaf| spine.push(*leaf));
        Self {
            folder: incoming.folder().to_owned(),
            hasher: LeafHasher::new(size, count),
            file: Arc::new(file),
            leaves: Arc::new(leaves_file),
            size,
            spine,
            pending: Vec::new(),
            pending_from: count,
        }
    }

    /// Advances to `offset` within the first group without a leaf, if its data exists and passes `is_valid`. `offset`
    /// can be the end of the group if the size was declared after the tail was written.
    fn restore_tail(&mut self, offset: u64, is_valid: impl Fn(Leaf) -> bool) -> io::Result<()> {
        let index = self.pending_from;
        let group = hash_tree::group_range(self.size, index);
        let within = group.start < offset && offset <= group.end;
        if !within || self.file.file().metadata()?.len() < offset {
            return Ok(());
        }
        let mut bytes = vec![0; (offset - group.start) as usize];
        self.file.file().read_exact_at(&mut bytes, group.start)?;
        if [self.size, MATERIAL_SIZE_MAX].iter().any(|&size| is_valid(hash_tree::leaf(size, index, &bytes))) {
            let Self { hasher, spine, pending: fresh, .. } = self;
            hasher.update(&bytes, |leaf| {
                spine.push(leaf);
                fresh.push(leaf);
            });
        }
        Ok(())
    }
}

/// Whether the leaf of a single-group file was written before the size was known. It was then computed as a non-root
/// value, which differs from the final one.
fn has_provisional_leaf(file: &File, size: u64, leaves: &[Leaf]) -> io::Result<bool> {
    Ok(hash_tree::group_count(size) == 1
        && !leaves.is_empty()
        && matches_leaf(file, size, MATERIAL_SIZE_MAX, leaves, 0)?)
}

/// Durably truncates the file to `len`. A shorter file is not touched, which preserves its modification time.
fn truncate_to(file: &File, len: u64) -> io::Result<()> {
    if file.metadata()?.len() > len {
        file.set_len(len)?;
        file.sync_all()?;
    }
    Ok(())
}

pub(super) fn stored_leaves(file: &File, size: u64) -> io::Result<Vec<Leaf>> {
    let count = (file.metadata()?.len() / LEAF_LEN).min(hash_tree::group_count(size));
    let mut leaves = vec![Leaf::default(); usize::try_from(count).map_err(io::Error::other)?];
    file.read_exact_at(leaves.as_flattened_mut(), 0)?;
    Ok(leaves)
}

/// How many groups the file is long enough for.
fn whole_groups(file: &File, size: u64) -> io::Result<usize> {
    let len = file.metadata()?.len();
    let count = if len >= size { hash_tree::group_count(size) } else { len / GROUP_LEN };
    usize::try_from(count).map_err(io::Error::other)
}

/// Returns the number of leading leaves that match the file. Steps back until it finds a valid group, then scans
/// forward to the first invalid one.
pub(super) fn valid_prefix(file: &File, size: u64, leaves: &[Leaf]) -> io::Result<usize> {
    let step = REHASHED_GROUPS;
    let mut start = leaves.len().saturating_sub(step);
    while start > 0 && !matches_leaf(file, size, size, leaves, start)? {
        start = start.saturating_sub(step);
    }
    for index in start..leaves.len() {
        if !matches_leaf(file, size, size, leaves, index)? {
            return Ok(index);
        }
    }
    Ok(leaves.len())
}

/// Whether a group matches its leaf, computed for a file of `size_of_tree` bytes.
fn matches_leaf(file: &File, size: u64, size_of_tree: u64, leaves: &[Leaf], index: usize) -> io::Result<bool> {
    let range = hash_tree::group_range(size, index as u64);
    let mut bytes = vec![0; (range.end - range.start) as usize];
    file.read_exact_at(&mut bytes, range.start)?;
    Ok(leaves.get(index) == Some(&hash_tree::leaf(size_of_tree, index as u64, &bytes)))
}

#[cfg(test)]
#[path = "resume_test.rs"]
pub(super) mod tests;

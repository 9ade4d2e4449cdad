//! The hashes of a file in a source, in the form that a replica has them.
//!
//! They are not synced, because they are verified when they are used, and can be made again.

use super::{Place, items::Reading};
use crate::storage::blobs::{
    LEAVES, SPINE, format_hash,
    hash_tree::{self, BLOCK_GROUPS, LEAF_LEN, Leaf},
};
use microtome_proto::internal::sources::ListedItem;
use microtome_slide::{ARCHIVE_FILES_MAX, ReadAt};
use std::{fs, io, path::Path, sync::Arc};

/// Those that a slide's archive has of its files.
const CHECKSUMS: &str = "checksums";
const FOLDER_PIECE_LEN: u64 = 1 << 20;
const BUCKET_PIECE_LEN: u64 = 8 << 20;

/// Is told of each piece before it is read, and may wait or give up.
pub(crate) type Pace<'a> = &'a dyn Fn(u64) -> io::Result<()>;

pub(crate) struct Hashes {
    leaves: Vec<Leaf>,
    spine: Vec<Leaf>,
    checksums: Vec<u8>,
}

impl Hashes {
    fn new(size: u64, leaves: Vec<Leaf>, checksums: Vec<u8>) -> Self {
        let spine = leaves.chunks(BLOCK_GROUPS as usize).map(|block| hash_tree::block(size, block)).collect();
        Self { leaves, spine, checksums }
    }

    /// Fails if the item changes meanwhile. Blocks.
    pub(crate) fn compute(place: &Arc<Place>, item: &ListedItem, pace: Pace<'_>) -> io::Result<Self> {
        let reading = Reading::direct(place);
        let piece_len = if place.is_bucket() { BUCKET_PIECE_LEN } else { FOLDER_PIECE_LEN };
        let Some(archive) = reading.archive(item)? else {
            return Ok(Self::new(item.stamp.size, leaves_of(&*reading.item(item, &[])?, piece_len, pace)?, Vec::new()));
        };
        let leaves = leaves_of(&archive, piece_len, pace)?;
        Ok(Self::new(archive.len(), leaves, archive.checksums()?.into_iter().flat_map(u32::to_le_bytes).collect()))
    }

    pub(crate) fn blake3(&self) -> String {
        format_hash(&hash_tree::root(&self.spine))
    }

    /// Blocks.
    pub(crate) fn store(&self, folder: &Path) -> io::Result<()> {
        if Self::stored_bytes(folder)
            .is_ok_and(|stored| stored.strip_prefix(self.leaves.as_flattened()) == Some(&self.checksums))
        {
            return Ok(());
        }
        let new = folder.with_extension(format!("{:x}", rand::random::<u64>()));
        let stored = self.write(&new).and_then(|()| {
            let _ = fs::remove_dir_all(folder);
            // Another thread may have been quicker.
            fs::rename(&new, folder).or_else(|error| if folder.exists() { Ok(()) } else { Err(error) })
        });
        let _ = fs::remove_dir_all(&new);
        stored.map_err(|error| io::Error::other(format!("the node cannot store its hashes: {error}")))
    }

    fn write(&self, folder: &Path) -> io::Result<()> {
        fs::create_dir_all(folder)?;
        if self.spine.len() > 1 {
            fs::write(folder.join(SPINE), self.spine.as_flattened())?;
        }
        if !self.checksums.is_empty() {
            fs::write(folder.join(CHECKSUMS), &self.checksums)?;
        }
        fs::write(folder.join(LEAVES), self.leaves.as_flattened())
    }

    /// Blocks.
    pub(super) fn stored_checksums(folder: &Path) -> Vec<u32> {
        fs::read(folder.join(CHECKSUMS))
            .unwrap_or_default()
            .as_chunks()
            .0
            .iter()
            .copied()
            .map(u32::from_le_bytes)
            .collect()
    }

    /// The leaves and then the checksums, for another node. Blocks.
    pub(crate) fn stored_bytes(folder: &Path) -> io::Result<Vec<u8>> {
        let mut bytes = fs::read(folder.join(LEAVES))?;
        bytes.extend(fs::read(folder.join(CHECKSUMS)).unwrap_or_default());
        Ok(bytes)
    }

    pub(super) fn len_max(size: u64) -> usize {
        leaves_len(size) + size_of::<u32>() * ARCHIVE_FILES_MAX
    }

    pub(super) fn from_bytes(size: u64, bytes: &[u8]) -> Option<Self> {
        let (leaves, checksums) = bytes.split_at_checked(leaves_len(size))?;
        Some(Self::new(size, hash_tree::from_bytes(leaves), checksums.to_vec()))
    }

    /// Removes stored hashes that are not those of the file, so that the next reader obtains them again. Blocks.
    pub(super) fn remove_if_damaged(folder: &Path, size: u64, blake3: &str) {
        let stored = Self::from_bytes(size, &Self::stored_bytes(folder).unwrap_or_default());
        // Nothing vouches for the checksums but a read that succeeds.
        if stored.is_none_or(|stored| stored.blake3() != blake3 || !stored.checksums.is_empty()) {
            let _ = fs::remove_dir_all(folder);
        }
    }
}

fn leaves_len(size: u64) -> usize {
    (hash_tree::group_count(size) * LEAF_LEN) as usize
}

fn leaves_of(file: &dyn ReadAt, piece_len: u64, pace: Pace<'_>) -> io::Result<Vec<Leaf>> {
    let mut leaves = Vec::new();
    let mut piece = Vec::new();
    for offset in (0..file.len()).step_by(piece_len as usize) {
        piece.resize(piece_len.min(file.len() - offset) as usize, 0);
        pace(piece.len() as u64)?;
        file.read_exact_at(&mut piece, offset)?;
        leaves.extend(hash_tree::whole_leaves(file.len(), offset, &piece));
    }
    Ok(leaves)
}

//! The hashes of a clone's groups. They are either fetched and proved before the data, or taken from the data as it comes.

use super::leaves;
use crate::storage::{
    blobs::{
        Proof,
        hash_tree::{self, GROUP_LEN, LEAF_LEN, Leaf, SpineBuilder},
    },
    incoming::{IncomingReplica, UNVERIFIED_LEAVES},
};
use std::{fs::File, io, os::unix::fs::FileExt as _};

/// All methods block.
pub(super) enum Hashes {
    /// The file's hash is known, so a range with wrong bytes is never written.
    Proved(Proof),
    /// The upload is still arriving. This file gets the leaves of each range.
    Growing(File),
}

pub(super) enum HashError {
    /// The group at this offset has other bytes than its leaf says.
    Mismatch(u64),
    Disk(io::Error),
}

impl Hashes {
    pub(super) fn growing(incoming: &IncomingReplica) -> io::Result<Self> {
        let file = incoming.open_file(UNVERIFIED_LEAVES)?;
        file.set_len(hash_tree::group_count(incoming.size()) * LEAF_LEN)?;
        // An empty file has one leaf, and no range.
        if incoming.size() == 0 {
            file.write_all_at(&hash_tree::leaf(0, 0, &[]), 0)?;
        }
        Ok(Self::Growing(file))
    }

    /// Hashes whole groups that start at `offset` in a file of `size` bytes.
    pub(super) fn take(&self, size: u64, offset: u64, piece: &[u8]) -> Result<(), HashError> {
        let found = hash_tree::whole_leaves(size, offset, piece);
        let first = offset / GROUP_LEN;
        match self {
            Self::Growing(file) => file.write_all_at(found.as_flattened(), first * LEAF_LEN).map_err(HashError::Disk),
            Self::Proved(proof) => {
                let expected = proof.leaves(first..first + found.len() as u64).map_err(HashError::Disk)?;
                match found.iter().zip(&expected).position(|(found, expected)| found != expected) {
                    Some(index) => Err(HashError::Mismatch(offset + index as u64 * GROUP_LEN)),
                    None => Ok(()),
                }
            }
        }
    }

    /// Must come before a range is recorded as durable.
    pub(super) fn sync(&self) -> io::Result<()> {
        match self {
            Self::Growing(file) => file.sync_data(),
            Self::Proved(_) => Ok(()),
        }
    }

    /// Once all ranges are durable, returns the spine if the file has this `root`. The folder can then be published.
    pub(super) fn finish(&self, incoming: &IncomingReplica, root: Leaf) -> io::Result<Option<Vec<Leaf>>> {
        let file = match self {
            Self::Proved(proof) => return Ok(Some(proof.spine().to_vec())),
            Self::Growing(file) => file,
        };
        let size = incoming.size();
        let mut spine = SpineBuilder::new(size);
        for block in 0..hash_tree::block_count(size) {
            let groups = hash_tree::block_range(size, block);
            let mut leaves = vec![Leaf::default(); (groups.end - groups.start) as usize];
            file.read_exact_at(leaves.as_flattened_mut(), groups.start * LEAF_LEN)?;
            leaves.into_iter().for_each(|leaf| spine.push(leaf));
        }
        let Some(spine) = spine.finish().filter(|spine| hash_tree::root(spine) == root) else { return Ok(None) };
        leaves::mark_verified(incoming, file)?;
        Ok(Some(spine))
    }
}

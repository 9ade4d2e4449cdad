//! Makes a material's `file` and `leaves` from a replica, or from an archived file that has just been verified.

use super::{
    error::ArchiveError,
    location::{FILE, LEAVES, StoredObject},
};
use crate::{
    spawn_helpers::blocking,
    storage::blobs::{
        Blob,
        hash_tree::{self, BLOCK_GROUPS, GROUP_LEN, LEAF_LEN},
    },
};
use bytes::Bytes;
use std::{ops::Range, sync::Arc};

#[derive(Clone, Copy)]
pub(super) enum ObjectKind {
    File,
    Leaves,
}

impl ObjectKind {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::File => FILE,
            Self::Leaves => LEAVES,
        }
    }

    pub(super) fn len(self, size: u64) -> u64 {
        match self {
            Self::File => size,
            Self::Leaves => hash_tree::group_count(size) * LEAF_LEN,
        }
    }
}

pub(super) enum ObjectSource {
    Replica(Arc<Blob>),
    Archived(StoredObject),
}

impl ObjectSource {
    pub(super) async fn read(&self, kind: ObjectKind, range: Range<u64>) -> Result<Bytes, ArchiveError> {
        let groups = range.start / LEAF_LEN..range.end / LEAF_LEN;
        let blob = match (self, kind) {
            (Self::Replica(blob), _) => Arc::clone(blob),
            (Self::Archived(file), ObjectKind::File) => return file.read(range).await,
            (Self::Archived(file), ObjectKind::Leaves) => return compute_leaves(file, groups).await,
        };
        let read = move || match kind {
            ObjectKind::File => {
                let mut bytes = vec![0; (range.end - range.start) as usize];
                blob.give_way();
                blob.read_exact_at(&mut bytes, range.start).map(|()| bytes)
            }
            ObjectKind::Leaves => blob.leaves(groups),
        };
        Ok(blocking(read).await?.into())
    }
}

async fn compute_leaves(file: &StoredObject, groups: Range<u64>) -> Result<Bytes, ArchiveError> {
    let (size, mut leaves) = (file.len, Vec::new());
    for first in groups.clone().step_by(BLOCK_GROUPS as usize) {
        let end = groups.end.min(first + BLOCK_GROUPS);
        let bytes = file.read(first * GROUP_LEN..size.min(end * GROUP_LEN)).await?;
        let hash = move || {
            let mut groups = bytes.chunks(GROUP_LEN as usize);
            leaves
                .extend((first..end).flat_map(|index| hash_tree::leaf(size, index, groups.next().unwrap_or_default())));
            Ok(leaves)
        };
        leaves = blocking(hash).await?;
    }
    Ok(leaves.into())
}

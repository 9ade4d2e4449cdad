//! Records an upload's last, incomplete group in `tail.json`.

use crate::storage::{
    blobs::{self, hash_tree::Leaf},
    disk,
    incoming::TAIL,
};
use serde::{Deserialize, Serialize};
use std::{io, path::Path};

const VERSION: u32 = 1;

/// The durable offset within a group that has no leaf yet. Obsolete once the leaf is written.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Tail {
    version: u32,
    offset: u64,
    /// The leaf that the group's bytes up to `offset` would have.
    leaf: String,
}

impl Tail {
    pub(super) fn new(offset: u64, leaf: &Leaf) -> Self {
        Self { version: VERSION, offset, leaf: blobs::format_hash(leaf) }
    }

    pub(super) fn offset(&self) -> u64 {
        self.offset
    }

    pub(super) fn leaf(&self) -> Option<Leaf> {
        blobs::parse_hash(&self.leaf)
    }

    pub(super) fn write(&self, folder: &Path) -> io::Result<()> {
        disk::write(&folder.join(TAIL), &serde_json::to_vec(self).map_err(io::Error::other)?)
    }

    /// Reads the tail from `folder`. If it is missing or invalid, the client only has to resend that group.
    pub(super) fn read(folder: &Path) -> Option<Self> {
        let bytes = std::fs::read(folder.join(TAIL)).ok()?;
        let tail: Self = serde_json::from_slice(&bytes).ok()?;
        (tail.version == VERSION).then_some(tail)
    }
}

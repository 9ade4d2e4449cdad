//! What the leader asks of nodes when a file is sent again.

#![allow(missing_docs, reason = "only servers use these")]

use crate::{MaterialId, recovery::VersionedDescription};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A material that has lost its bytes, and gets those of another replica with its hash.
#[doc(hidden)]
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LostMaterial {
    pub material: MaterialId,
    pub blake3: String,
    pub description: VersionedDescription,
}

/// Shows whether one upload contains another.
#[doc(hidden)]
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ReplicaContents {
    /// Those of the files in a slide's archive. For any other file, that of as many bytes as were asked for.
    pub hashes: BTreeSet<String>,
    /// Width and height of each level, if it is a slide.
    pub levels: Vec<[u64; 2]>,
}

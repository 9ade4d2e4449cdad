//! The leader's requests to nodes about archives.

use crate::{MaterialId, recovery::MaterialDescription};
use serde::{Deserialize, Serialize};

/// In a clone order, a source with this prefix names an archive.
pub const ARCHIVE_SOURCE_PREFIX: &str = "archive:";
/// A node stops copying to an archive if the leader has not repeated its request for this long.
pub const ARCHIVE_LEASE_MS: u64 = 30_000;

/// Stored beside an archived file once that is verified, so that it can be recovered without the cluster state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveManifest {
    /// The material.
    pub material: MaterialId,
    /// Length in bytes.
    pub size: u64,
    /// BLAKE3 in hexadecimal.
    pub blake3: String,
    /// Name, location and owner when it was archived.
    pub description: MaterialDescription,
}

/// The state of a node's copy to an archive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ArchiveProgress {
    /// In progress, with the percentage done.
    Running(u8),
    /// The copy was read back and has the material's hash.
    Verified,
    /// Failed, with the reason.
    Failed(String),
}

//! The leader's requests to nodes about archives.

use crate::{MaterialId, recovery::VersionedDescription};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// In a clone order, a source with this prefix names an archive.
pub const ARCHIVE_SOURCE_PREFIX: &str = "archive:";
/// A node stops copying to an archive if the leader has not repeated its request for this long.
pub const ARCHIVE_LEASE_MS: u64 = 30_000;

/// Stored beside an archived file once that is verified, so that it can be recovered without the cluster state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionedManifest {
    /// The material.
    pub material: MaterialId,
    /// Length in bytes.
    pub size: u64,
    /// BLAKE3 in hexadecimal.
    pub blake3: String,
    /// Name, place, owner and protection.
    pub description: VersionedDescription,
}

/// How an archive keeps each material.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveLayout {
    /// Whether it has two locations.
    pub has_second_copy: bool,
    /// Whether its objects are in the age format.
    pub is_encrypted: bool,
}

/// What a node checks before it writes to an archive.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpectedArchive {
    /// As the leader's configuration has it.
    pub layout: ArchiveLayout,
    /// How many locations hold copies, and so must have their id file.
    pub used_locations: usize,
    /// Whether to replace the id file of another cluster.
    pub takes_over: bool,
}

/// Asks a node to bring a material's copies in an archive up to date.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveJob {
    /// What the archive should have.
    #[serde(flatten)]
    pub manifest: VersionedManifest,
    /// Why it is asked.
    #[serde(default)]
    pub kind: ArchiveJobKind,
    /// What the archive should be.
    #[serde(default)]
    pub expected: ExpectedArchive,
}

/// The reason for an [`ArchiveJob`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ArchiveJobKind {
    /// The material is being archived.
    #[default]
    Write,
    /// All bytes are to be read again.
    Scrub,
    /// The description has changed. A file of the right size is not read.
    Describe,
}

/// The response to an [`ArchiveJob`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ArchiveJobState {
    /// In progress, with the percentage done.
    Running(u8),
    /// All copies are in order.
    Verified,
    /// All copies are in order, and have this description, which is newer than the job's.
    Newer(Box<VersionedDescription>),
    /// A copy is missing or damaged, and there is nothing to repair it from.
    Damaged(String),
    /// Failed, with the reason.
    Failed(String),
}

/// Query parameters for deleting a material's copies.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ArchiveDeletion {
    /// See [`ExpectedArchive`].
    pub used_locations: usize,
}

/// What a node has seen of an archive that it can read, and that is the expected one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveProbe {
    /// Why it took no write.
    pub write_error: Option<String>,
    /// Of its fullest folder. Buckets do not tell.
    pub used_percent: Option<u64>,
    /// Whether a location is a bucket, where requests may cost money.
    pub has_bucket: bool,
    /// When its newest id file was written, in Unix seconds. It changes when a location is replaced.
    pub identified_at_s: i64,
    /// The interval between the starts of scrubs.
    pub scrub_every: Duration,
    /// The node's share of a scrub's rate. 0 disables the scrub.
    pub scrub_bytes_per_s: u64,
}

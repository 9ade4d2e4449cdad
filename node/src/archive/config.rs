//! Where an archive is.

use std::{path::PathBuf, time::Duration};

/// The nodes' part of an archive's configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArchiveConfig {
    /// One or two. Each gets every material.
    pub locations: Vec<ArchiveLocation>,
    /// The age keys, if the archive is encrypted.
    pub encryption_key_file: Option<PathBuf>,
    /// Replaces the node's interval.
    pub scrub_every: Option<Duration>,
}

/// A location that all nodes can read and write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ArchiveLocation {
    /// An existing folder, usually on a network file system.
    Folder(PathBuf),
    S3(S3Bucket),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct S3Bucket {
    pub bucket: String,
    /// A folder within the bucket, or empty.
    pub prefix: String,
    /// Base URL of the server. Defaults to Amazon's for the region.
    pub endpoint: Option<String>,
    pub region: String,
    pub access_key_id: String,
    /// Read for each transfer, so that a corrected key needs no restart.
    pub secret_key_file: PathBuf,
    /// Whether writes have the header `x-amz-checksum-sha256`.
    pub sends_checksums: bool,
}

//! Where an archive is.

use std::path::PathBuf;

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
}

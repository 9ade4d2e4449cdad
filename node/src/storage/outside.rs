//! Folders and buckets outside the nodes, for archives and sources.

use microtome_proto::text;
use object_store::{
    BackoffConfig, ClientOptions, RetryConfig,
    aws::{AmazonS3, AmazonS3Builder, Checksum},
};
use std::{fs, io, path::PathBuf, time::Duration};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(300);
/// Retries of one request, which end before the leader stops waiting. Jobs are repeated too.
const RETRIES: RetryConfig = RetryConfig {
    backoff: BackoffConfig { init_backoff: Duration::from_millis(200), max_backoff: Duration::from_secs(2), base: 3.0 },
    max_retries: 30,
    retry_timeout: Duration::from_secs(6),
};

/// A place that nodes share.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OutsideLocation {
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

impl S3Bucket {
    /// Blocks.
    pub(crate) fn secret(&self) -> io::Result<String> {
        let unreadable = |error: String| io::Error::other(format!("{}: {error}", self.secret_key_file.display()));
        let secret = fs::read(&self.secret_key_file).map_err(|error| unreadable(error.to_string()))?;
        Ok(text::decode(secret).map_err(|error| unreadable(error.to_string()))?.trim().to_owned())
    }

    /// For the whole bucket, without regard to the prefix.
    pub(crate) fn client(&self, secret: &str) -> object_store::Result<AmazonS3> {
        // Explicit keys keep the library from asking a cloud's metadata service for credentials.
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(&self.bucket)
            .with_region(&self.region)
            .with_access_key_id(&self.access_key_id)
            .with_secret_access_key(secret)
            .with_client_options(ClientOptions::new().with_allow_http(true).with_timeout(REQUEST_TIMEOUT))
            .with_retry(RETRIES);
        if self.sends_checksums {
            builder = builder.with_checksum_algorithm(Checksum::SHA256);
        }
        if let Some(endpoint) = &self.endpoint {
            builder = builder.with_endpoint(endpoint);
        }
        builder.build()
    }
}

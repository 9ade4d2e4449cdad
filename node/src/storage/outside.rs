//! Folders and buckets outside the nodes, for archives and sources.

use super::bucket_http::BucketConnector;
use microtome_client::transfer::import::s3::S3Credentials;
use microtome_proto::text;
use object_store::{
    BackoffConfig, RetryConfig,
    aws::{AmazonS3, AmazonS3Builder, Checksum},
};
use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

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
    pub key: S3Key,
    /// Whether writes have the header `x-amz-checksum-sha256`.
    pub sends_checksums: bool,
}

/// Its files are read again and again, so that a corrected or renewed key needs no restart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum S3Key {
    /// For a public bucket.
    None,
    Fixed {
        id: String,
        secret_file: PathBuf,
    },
    /// A file in the format of `~/.aws/credentials`, which can hold a session token too.
    File(PathBuf),
}

fn read_text(file: &Path) -> io::Result<String> {
    let unreadable = |error: String| io::Error::other(format!("{}: {error}", file.display()));
    let bytes = fs::read(file).map_err(|error| unreadable(error.to_string()))?;
    text::decode(bytes).map_err(|error| unreadable(error.to_string()))
}

/// Takes the profile `default`, or else the only one.
fn parse_credentials(text: &str) -> Option<S3Credentials> {
    let mut profiles = BTreeMap::<&str, BTreeMap<String, &str>>::new();
    let mut profile = "default";
    for line in text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';'])) {
        if let Some(name) = line.strip_prefix('[') {
            profile = name.trim_end_matches(']').trim();
        } else if let Some((name, value)) = line.split_once('=') {
            profiles.entry(profile).or_default().insert(name.trim().to_lowercase(), value.trim());
        }
    }
    let values = if profiles.len() == 1 { profiles.values().next()? } else { profiles.get("default")? };
    let value = |name: &str| values.get(name).map(|value| (*value).to_owned());
    Some(S3Credentials {
        id: value("aws_access_key_id")?,
        secret: value("aws_secret_access_key")?,
        session: value("aws_session_token"),
    })
}

impl S3Bucket {
    /// Blocks.
    pub(crate) fn credentials(&self) -> io::Result<Option<S3Credentials>> {
        match &self.key {
            S3Key::None => Ok(None),
            S3Key::Fixed { id, secret_file } => {
                let secret = read_text(secret_file)?.trim().to_owned();
                Ok(Some(S3Credentials { id: id.clone(), secret, session: None }))
            }
            S3Key::File(file) => match parse_credentials(&read_text(file)?) {
                None => Err(io::Error::other(format!(
                    "{} lacks aws_access_key_id or aws_secret_access_key under [default]",
                    file.display()
                ))),
                found => Ok(found),
            },
        }
    }

    /// The client with which archives write. It is for the whole bucket, without regard to the prefix.
    pub(crate) fn client(&self, credentials: &S3Credentials) -> object_store::Result<AmazonS3> {
        // Explicit keys keep the library from asking a cloud's metadata service for credentials.
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(&self.bucket)
            .with_region(&self.region)
            .with_access_key_id(&credentials.id)
            .with_secret_access_key(&credentials.secret)
            // Some servers lack `DeleteObjects`, and an archive deletes one object at a time anyway.
            .with_disable_bulk_delete(true)
            .with_http_connector(BucketConnector)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_of_credentials_gives_its_default_or_only_profile() {
        let profile = |name: &str| {
            format!(
                "[{name}]\r\n# renewed\r\naws_access_key_id = {name}\r\nAWS_SECRET_ACCESS_KEY=s\r\naws_session_token = t==\r\n"
            )
        };
        let found = parse_credentials(&profile("lab")).unwrap();
        assert_eq!((&*found.id, &*found.secret, found.session.as_deref()), ("lab", "s", Some("t==")));
        assert_eq!(parse_credentials(&(profile("default") + &profile("lab"))).unwrap().id, "default");
        assert!(parse_credentials(&(profile("one") + &profile("other"))).is_none());
    }
}

//! A source in an S3 bucket. Only GET and HEAD are sent.

use crate::storage::outside::S3Bucket;
use bytes::Bytes;
use futures_util::TryStreamExt as _;
use microtome_client::transfer::folder_reading::{FileVersion, FolderEntry, IGNORED, IgnoreList};
use microtome_proto::limits::SOURCE_FILES_MAX;
use object_store::{GetOptions, ObjectMeta, ObjectStore as _, ObjectStoreExt as _, aws::AmazonS3, path::Path as Key};
use parking_lot::Mutex;
use std::{
    io,
    ops::Range,
    path::{Path, PathBuf},
};

pub(crate) struct Bucket {
    settings: S3Bucket,
    prefix: PathBuf,
    /// With its secret key.
    client: Mutex<Option<(String, AmazonS3)>>,
}

impl Bucket {
    pub(super) fn new(settings: &S3Bucket, within: &str) -> Self {
        Self { prefix: Path::new(&settings.prefix).join(within), settings: settings.clone(), client: Mutex::default() }
    }

    pub(super) fn address(&self) -> String {
        format!("s3://{}/{}", self.settings.bucket, self.prefix.display())
    }

    /// Reads the secret key anew, so that a corrected one needs no restart. Blocks.
    pub(super) fn connect(&self) -> io::Result<()> {
        let secret = self.settings.secret()?;
        if self.client.lock().as_ref().is_none_or(|(used, _)| *used != secret) {
            let client = self.settings.client(&secret)?;
            *self.client.lock() = Some((secret, client));
        }
        Ok(())
    }

    fn client(&self) -> io::Result<AmazonS3> {
        Ok(self.client.lock().as_ref().ok_or(io::ErrorKind::NotConnected)?.1.clone())
    }

    fn key(&self, path: &Path) -> io::Result<Key> {
        Key::parse(self.prefix.join(path).to_string_lossy()).map_err(io::Error::other)
    }

    pub(super) async fn is_empty(&self) -> io::Result<bool> {
        Ok(self.client()?.list(Some(&self.key(Path::new(""))?)).try_next().await?.is_none())
    }

    pub(super) async fn version(&self, path: &Path) -> io::Result<FileVersion> {
        Ok(version_of(&self.client()?.head(&self.key(path)?).await?))
    }

    pub(super) async fn read(&self, path: &Path, range: Range<u64>) -> io::Result<(Bytes, FileVersion)> {
        let found = self.client()?.get_opts(&self.key(path)?, GetOptions::new().with_range(Some(range))).await?;
        let version = version_of(&found.meta);
        Ok((found.bytes().await?, version))
    }

    /// Gives what a scan would give for a folder with the same files.
    pub(super) async fn list(&self, folder: &Path) -> io::Result<Vec<FolderEntry>> {
        let prefix = self.key(folder)?;
        let ignored = IgnoreList::new(&[]);
        let mut objects = self.client()?.list(Some(&prefix));
        let mut files = Vec::new();
        let mut entries = Vec::new();
        while let Some(object) = objects.try_next().await?
            && files.len() <= SOURCE_FILES_MAX
        {
            let path = Path::new(object.location.as_ref()).strip_prefix(prefix.as_ref()).map_err(io::Error::other)?;
            if path.ancestors().any(|part| ignored.contains(part)) {
                entries.push(FolderEntry::Skipped(IGNORED));
            // An empty object usually stands for a folder.
            } else if object.size > 0 && path != Path::new("") {
                files.push((path.to_owned(), version_of(&object)));
            }
        }
        files.sort_by(|(one, _), (other, _)| one.cmp(other));
        entries.extend(files.into_iter().map(|(path, version)| FolderEntry::File(path, version)));
        Ok(entries)
    }
}

/// The ETag takes the place of the inode, because it too outlasts a renaming.
fn version_of(object: &ObjectMeta) -> FileVersion {
    let seconds = object.last_modified.timestamp();
    let tag = object.e_tag.clone().unwrap_or_else(|| format!("{} {seconds}", object.location));
    let digest = blake3::hash(tag.trim_matches('"').as_bytes());
    FileVersion {
        inode: u64::from_le_bytes(digest.as_bytes().as_chunks().0[0]),
        size: object.size,
        modified: 0,
        changed: seconds.saturating_mul(1_000_000_000),
    }
}

//! A source in an S3 bucket. Only GET is sent.

use super::{place::changed, rules::Rules};
use crate::storage::outside::S3Bucket;
use bytes::Bytes;
use microtome_client::transfer::{
    folder_reading::{FileVersion, FolderEntry},
    import::s3::{ListingPage, ObjectPart, PagePosition, S3, S3Object},
};
use microtome_proto::{internal::sources::EMPTY_NAME, limits::SOURCE_FILES_MAX};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsStr,
    io,
    ops::Range,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
    sync::Arc,
};

pub(crate) const UNREACHABLE_KEY: &str = "keys with '.' or '..' as a name: no URL leads to them";
const VOUCHED_MAX: u64 = 10_000;

pub(crate) struct Bucket {
    settings: S3Bucket,
    /// Empty, or with a slash at its end.
    prefix: String,
    client: Mutex<Option<Arc<S3>>>,
    /// For an object whose answers have another ETag than its listing, or none: what they said while it was as listed.
    vouched: moka::sync::Cache<(PathBuf, FileVersion), (String, String)>,
    /// The objects of the last listing whose storage class may keep them from being read.
    pub(crate) archival: Mutex<BTreeSet<PathBuf>>,
}

impl Bucket {
    pub(super) fn new(settings: &S3Bucket, within: &str) -> Self {
        let names = [settings.prefix.trim_matches('/'), within].into_iter().filter(|name| !name.is_empty());
        Self {
            prefix: names.map(|name| format!("{name}/")).collect(),
            settings: settings.clone(),
            client: Mutex::default(),
            vouched: moka::sync::Cache::new(VOUCHED_MAX),
            archival: Mutex::default(),
        }
    }

    pub(super) fn address(&self) -> String {
        format!("s3://{}/{}", self.settings.bucket, self.prefix.trim_end_matches('/'))
    }

    /// Reads the credentials anew. Blocks.
    pub(super) fn connect(&self) -> io::Result<()> {
        let credentials = self.settings.credentials()?;
        if self.client.lock().as_ref().is_none_or(|client| client.credentials() != credentials.as_ref()) {
            let S3Bucket { bucket, endpoint, region, .. } = &self.settings;
            let client = S3::new(bucket, endpoint.as_deref(), region, credentials).map_err(io::Error::other)?;
            *self.client.lock() = Some(Arc::new(client));
        }
        Ok(())
    }

    fn client(&self) -> io::Result<Arc<S3>> {
        Ok(self.client.lock().clone().ok_or(io::ErrorKind::NotConnected)?)
    }

    fn key(&self, path: &Path) -> String {
        let names =
            path.iter().map(|name| if name.as_bytes() == EMPTY_NAME { "".into() } else { name.to_string_lossy() });
        format!("{}{}", self.prefix, names.collect::<Vec<_>>().join("/"))
    }

    async fn page(&self, prefix: &str, position: &PagePosition, len_max: Option<usize>) -> io::Result<ListingPage> {
        let client = self.client()?;
        client.page(prefix, position, len_max).await.map_err(|error| client.explain(&error))
    }

    pub(super) async fn is_empty(&self) -> io::Result<bool> {
        Ok(self.page(&self.prefix, &PagePosition::Start, Some(1)).await?.objects.is_empty())
    }

    /// Asks the listing, because other answers may have other ETags.
    pub(super) async fn version(&self, path: &Path) -> io::Result<FileVersion> {
        let key = self.key(path);
        let page = self.page(&key, &PagePosition::Start, Some(1)).await?;
        Ok(version_of(page.objects.iter().find(|object| object.key == key).ok_or(io::ErrorKind::NotFound)?))
    }

    /// Fails if the object is not the `listed` one, where that is given.
    pub(super) async fn read(&self, path: &Path, range: Range<u64>, listed: Option<&FileVersion>) -> io::Result<Bytes> {
        let client = self.client()?;
        let len = range.end - range.start;
        let part = client.read(&self.key(path), range).await.map_err(|error| client.explain(&error))?;
        if let Some(listed) = listed {
            self.check(path, &part, listed).await?;
        }
        if part.bytes.len() as u64 == len { Ok(part.bytes) } else { Err(changed()) }
    }

    async fn check(&self, path: &Path, part: &ObjectPart, listed: &FileVersion) -> io::Result<()> {
        if part.object_size != listed.size {
            return Err(changed());
        }
        if !part.etag.is_empty() && digest(&part.etag) == listed.inode {
            return Ok(());
        }
        let object = (path.to_owned(), listed.clone());
        let answer = (part.etag.clone(), part.last_modified.clone());
        if self.vouched.get(&object).as_ref() != Some(&answer) {
            if self.version(path).await? != *listed {
                return Err(changed());
            }
            self.vouched.insert(object, answer);
        }
        Ok(())
    }

    /// Gives what a scan would give for a folder with the same files.
    pub(super) async fn list(&self, folder: &Path, rules: &Rules) -> io::Result<Vec<FolderEntry>> {
        let is_whole = folder == Path::new("");
        let prefix = if is_whole { self.prefix.clone() } else { format!("{}/", self.key(folder)) };
        let mut files = BTreeMap::new();
        let mut skipped = BTreeMap::new();
        let mut archival = BTreeSet::new();
        let mut position = Some(PagePosition::Start);
        while let Some(next) = position
            && files.len() <= SOURCE_FILES_MAX
        {
            let page = self.page(&prefix, &next, None).await?;
            position = page.next;
            for object in page.objects {
                // An empty object usually stands for a folder.
                if object.size == 0 {
                    continue;
                }
                let Some(rest) = object.key.strip_prefix(&prefix) else { continue };
                if rest.split('/').any(|name| name == "." || name == "..") {
                    skipped.insert(PathBuf::from(rest), UNREACHABLE_KEY);
                    continue;
                }
                let path = path_of(rest);
                let objections = path.ancestors().filter(|part| *part != Path::new(""));
                match objections.filter_map(|part| Some((part, rules.objection(&folder.join(part))?))).last() {
                    Some((part, reason)) => drop(skipped.insert(part.to_owned(), reason)),
                    None => {
                        if object.is_archival {
                            archival.insert(path.clone());
                        }
                        files.insert(path, version_of(&object));
                    }
                }
            }
        }
        if is_whole {
            *self.archival.lock() = archival;
        }
        let skipped = skipped.into_iter().map(|(path, reason)| FolderEntry::Skipped(path, reason));
        Ok(skipped.chain(files.into_iter().map(|(path, version)| FolderEntry::File(path, version))).collect())
    }
}

fn path_of(key: &str) -> PathBuf {
    key.split('/').map(|name| OsStr::from_bytes(if name.is_empty() { EMPTY_NAME } else { name.as_bytes() })).collect()
}

fn digest(tag: &str) -> u64 {
    u64::from_le_bytes(blake3::hash(tag.as_bytes()).as_bytes().as_chunks().0[0])
}

/// The ETag takes the place of the inode, because it too outlasts a renaming.
fn version_of(object: &S3Object) -> FileVersion {
    let seconds = object.last_modified.map_or(0, |time| time.as_millis().div_euclid(1_000));
    FileVersion {
        inode: if object.etag.is_empty() { digest(&format!("{} {seconds}", object.key)) } else { digest(&object.etag) },
        size: object.size,
        modified: 0,
        changed: seconds.saturating_mul(1_000_000_000),
    }
}

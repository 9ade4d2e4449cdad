//! Access to the objects of an archive.

use super::config::{ArchiveLocation, S3Bucket};
use crate::spawn_helpers::blocking;
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream::BoxStream};
use microtome_proto::{
    Code, MaterialId, Problem,
    archive::{ArchiveListing, Preview},
    internal::ArchiveManifest,
    text,
};
use microtome_server::mount_check::missing_mount;
use object_store::{
    ClientOptions, GetResult, GetResultPayload, ObjectStore, ObjectStoreExt as _, RetryConfig, aws::AmazonS3Builder,
    local::LocalFileSystem, path::Path, prefix::PrefixStore,
};
use parking_lot::Mutex;
use rustix::fs::{Advice, fadvise};
use std::{collections::BTreeMap, fs, future::ready, io, ops::Range, path::PathBuf, sync::Arc, time::Duration};

pub(super) const FILE: &str = "file";
pub(super) const LEAVES: &str = "leaves";
const MANIFEST: &str = "manifest.json";
/// Maximum size of a manifest or a preview.
const SMALL_OBJECT_LEN_MAX: u64 = 64 << 20;
/// Materials per page of a listing.
const LISTED_MAX: usize = 2_000;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(300);
/// Retries of one request. Whole transfers are repeated anyway.
const RETRIES_MAX: usize = 3;
/// Maximum length of an error message, which may quote the server's response.
const ERROR_LEN_MAX: usize = 600;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ArchiveError {
    #[error("{0} is missing in the archive")]
    Missing(String),
    #[error("{0}")]
    Failed(String),
}

impl From<object_store::Error> for ArchiveError {
    fn from(error: object_store::Error) -> Self {
        match error {
            object_store::Error::NotFound { path, .. } => Self::Missing(path),
            error => {
                Self::Failed(error.to_string().replace(char::is_control, " ").chars().take(ERROR_LEN_MAX).collect())
            }
        }
    }
}

impl From<io::Error> for ArchiveError {
    fn from(error: io::Error) -> Self {
        Self::Failed(error.to_string())
    }
}

impl From<ArchiveError> for Problem {
    fn from(error: ArchiveError) -> Self {
        let code = if matches!(error, ArchiveError::Missing(_)) { Code::NotFound } else { Code::ArchiveUnavailable };
        Self::new(code, error.to_string())
    }
}

/// The configured archives, by name.
pub(crate) struct Archives {
    locations: BTreeMap<String, ArchiveLocation>,
    /// S3 clients with their secret keys, kept for their connections.
    clients: Mutex<BTreeMap<String, (String, Archive)>>,
}

/// An opened archive.
#[derive(Clone)]
pub(crate) struct Archive {
    pub(super) objects: Arc<dyn ObjectStore>,
    folder: Option<PathBuf>,
}

impl Archives {
    pub(crate) fn new(locations: BTreeMap<String, ArchiveLocation>) -> Arc<Self> {
        Arc::new(Self { locations, clients: Mutex::default() })
    }

    pub(crate) async fn open(self: &Arc<Self>, name: &str) -> Result<Archive, ArchiveError> {
        let (archives, name) = (Arc::clone(self), name.to_owned());
        blocking(move || {
            Ok(match archives.locations.get(&name) {
                Some(ArchiveLocation::Folder(folder)) => open_folder(folder.clone()),
                Some(ArchiveLocation::S3(bucket)) => archives.open_bucket(name, bucket),
                None => Err(ArchiveError::Failed(format!("this node's configuration has no [archives.{name}]"))),
            })
        })
        .await?
    }

    fn open_bucket(&self, name: String, bucket: &S3Bucket) -> Result<Archive, ArchiveError> {
        let unreadable = |error: String| ArchiveError::Failed(format!("{}: {error}", bucket.secret_key_file.display()));
        let secret = fs::read(&bucket.secret_key_file).map_err(|error| unreadable(error.to_string()))?;
        let secret = text::decode(secret).map_err(|error| unreadable(error.to_string()))?.trim().to_owned();
        let mut clients = self.clients.lock();
        if let Some((_, archive)) = clients.get(&name).filter(|(used, _)| *used == secret) {
            return Ok(archive.clone());
        }
        // Explicit keys keep the library from asking a cloud's metadata service for credentials.
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(&bucket.bucket)
            .with_region(&bucket.region)
            .with_access_key_id(&bucket.access_key_id)
            .with_secret_access_key(&secret)
            .with_client_options(ClientOptions::new().with_allow_http(true).with_timeout(REQUEST_TIMEOUT))
            .with_retry(RetryConfig { max_retries: RETRIES_MAX, ..RetryConfig::default() });
        if let Some(endpoint) = &bucket.endpoint {
            builder = builder.with_endpoint(endpoint);
        }
        let objects = Arc::new(PrefixStore::new(builder.build()?, bucket.prefix.as_str()));
        let archive = Archive { objects, folder: None };
        clients.insert(name, (secret, archive.clone()));
        Ok(archive)
    }
}

/// The folder is never created: without its mount, the only copies would go to this node's system disk.
fn open_folder(folder: PathBuf) -> Result<Archive, ArchiveError> {
    if let Some(missing) = missing_mount(&folder) {
        return Err(ArchiveError::Failed(missing.to_string()));
    }
    if !folder.is_dir() {
        return Err(ArchiveError::Failed(format!("the folder {} does not exist", folder.display())));
    }
    Ok(Archive { objects: Arc::new(LocalFileSystem::new_with_prefix(&folder)?.with_fsync(true)), folder: Some(folder) })
}

fn list_folder(folder: &std::path::Path, after: Option<&MaterialId>) -> io::Result<Vec<MaterialId>> {
    let mut ids = Vec::<MaterialId>::new();
    for entry in fs::read_dir(folder)? {
        let id = entry?.file_name().to_str().and_then(|name| name.parse().ok());
        ids.extend(id.filter(|id| Some(id) > after));
    }
    ids.sort_unstable();
    Ok(ids.into_iter().filter(|id| folder.join(id.as_str()).join(MANIFEST).exists()).take(LISTED_MAX).collect())
}

pub(super) fn object(id: &MaterialId, name: &str) -> Path {
    Path::from_iter([id.as_str(), name])
}

fn preview_object(id: &MaterialId, preview: Preview) -> Path {
    object(id, &format!("{}.jpg", preview.as_str()))
}

impl Archive {
    /// Lists a page of the materials that have a manifest.
    pub(crate) async fn materials(&self, after: Option<MaterialId>) -> Result<ArchiveListing, ArchiveError> {
        let materials: Vec<_> = match self.folder.clone() {
            // The library would walk the whole tree for each page, and not sort it.
            Some(folder) => blocking(move || list_folder(&folder, after.as_ref())).await?,
            None => {
                let objects = match &after {
                    Some(after) => self.objects.list_with_offset(None, &object(after, MANIFEST)),
                    None => self.objects.list(None),
                };
                let material = |path: &Path| path.as_ref().strip_suffix(MANIFEST)?.strip_suffix('/')?.parse().ok();
                let materials = objects.try_filter_map(|found| ready(Ok(material(&found.location))));
                materials.take(LISTED_MAX).try_collect().await?
            }
        };
        Ok(ArchiveListing { next: materials.get(LISTED_MAX - 1).cloned(), materials })
    }

    pub(crate) async fn manifest(&self, id: &MaterialId) -> Result<ArchiveManifest, ArchiveError> {
        let json = self.read_small(&object(id, MANIFEST)).await?;
        let manifest = serde_json::from_slice(&json).ok().filter(|found: &ArchiveManifest| found.material == *id);
        manifest.ok_or_else(|| ArchiveError::Failed(format!("{id}/{MANIFEST} in the archive is damaged")))
    }

    pub(super) async fn put_manifest(&self, manifest: &ArchiveManifest) -> Result<(), ArchiveError> {
        let json = serde_json::to_vec_pretty(manifest).map_err(io::Error::other)?;
        self.objects.put(&object(&manifest.material, MANIFEST), json.into()).await?;
        Ok(())
    }

    pub(crate) async fn preview(&self, id: &MaterialId, preview: Preview) -> Result<Bytes, ArchiveError> {
        self.read_small(&preview_object(id, preview)).await
    }

    pub(super) async fn put_preview(
        &self,
        id: &MaterialId,
        preview: Preview,
        jpeg: Vec<u8>,
    ) -> Result<(), ArchiveError> {
        self.objects.put(&preview_object(id, preview), jpeg.into()).await?;
        Ok(())
    }

    async fn read_small(&self, path: &Path) -> Result<Bytes, ArchiveError> {
        let found = self.objects.get(path).await?;
        if found.meta.size > SMALL_OBJECT_LEN_MAX {
            return Err(ArchiveError::Failed(format!(
                "{path} in the archive is larger than {SMALL_OBJECT_LEN_MAX} bytes"
            )));
        }
        Ok(found.bytes().await?)
    }

    /// Reads a range of a material's file, without verifying it.
    pub(crate) async fn data(&self, id: &MaterialId, range: Range<u64>) -> Result<Bytes, ArchiveError> {
        Ok(self.objects.get_range(&object(id, FILE), range).await?)
    }

    /// Streams a material's leaves, without verifying them.
    pub(crate) async fn leaves(
        &self,
        id: &MaterialId,
    ) -> Result<BoxStream<'static, Result<Bytes, ArchiveError>>, ArchiveError> {
        Ok(self.objects.get(&object(id, LEAVES)).await?.into_stream().map_err(ArchiveError::from).boxed())
    }

    /// Returns an object's size. For a folder, also evicts it from the page cache, so that reads reach the storage.
    pub(super) async fn prepare_verification(&self, path: &Path) -> Result<u64, ArchiveError> {
        if self.folder.is_some()
            && let GetResult { payload: GetResultPayload::File(file, _), .. } = self.objects.get(path).await?
        {
            blocking(move || Ok(fadvise(&file, 0, None, Advice::DontNeed)?)).await?;
        }
        Ok(self.objects.head(path).await?.size)
    }

    /// Deletes the temporary files, such as `file#1`, that a killed node has left in a folder.
    pub(super) async fn delete_temporary_files(&self, id: &MaterialId) -> Result<(), ArchiveError> {
        let Some(folder) = self.folder.as_ref().map(|folder| folder.join(id.as_str())) else { return Ok(()) };
        let delete = move || {
            let entries = fs::read_dir(folder).into_iter().flatten().flatten();
            let mut temporary = entries.filter(|entry| entry.file_name().to_string_lossy().contains('#'));
            temporary.try_for_each(|entry| fs::remove_file(entry.path()))
        };
        Ok(blocking(delete).await?)
    }

    /// Deletes all objects of a material. The manifest goes first, so that a partly deleted copy is never recovered.
    pub(crate) async fn delete(&self, id: &MaterialId) -> Result<(), ArchiveError> {
        let previews = Preview::ALL.map(|preview| preview_object(id, preview));
        for path in [MANIFEST, FILE, LEAVES].map(|name| object(id, name)).iter().chain(&previews) {
            match self.objects.delete(path).await {
                Ok(()) | Err(object_store::Error::NotFound { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        self.delete_temporary_files(id).await?;
        if let Some(folder) = &self.folder {
            // It may not exist, or may contain somebody else's files.
            let _ = tokio::fs::remove_dir(folder.join(id.as_str())).await;
        }
        Ok(())
    }
}

//! Opens the configured archives, and reads from whichever location has what is needed.

use super::{
    age::SecretKeys,
    config::ArchiveConfig,
    error::ArchiveError,
    location::{FILE, LEAVES, LISTED_MAX, Location, Storage, object, preview_object},
    upload::parts,
};
use crate::old_data::archive_folders::folder_in;
use crate::{
    replicas::{scrub::ScrubSettings, store::ReplicaStore},
    spawn_helpers::blocking,
    storage::outside::{OutsideLocation, S3Bucket},
};
use bytes::Bytes;
use futures_util::{
    StreamExt as _,
    future::join_all,
    stream::{self, BoxStream},
};
use microtome_client::transfer::import::s3::S3Credentials;
use microtome_data_folders::mount_check::missing_mount;
use microtome_proto::{
    MaterialId,
    archive::{ArchiveListing, Preview},
    internal::{ARCHIVE_SOURCE_PREFIX, ArchiveDeletion, ExpectedArchive, VersionedManifest},
};
use object_store::{local::LocalFileSystem, prefix::PrefixStore};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    path::PathBuf,
    sync::Arc,
};

/// Follows an archive's name in a clone's source.
const SECOND_COPY: &str = " (second copy)";

/// The configured archives, by name.
pub(crate) struct Archives {
    pub(super) store: Arc<ReplicaStore>,
    configs: BTreeMap<String, ArchiveConfig>,
    /// S3 clients with their secret keys, kept for their connections.
    clients: Mutex<BTreeMap<(String, usize), (S3Credentials, Location)>>,
    /// Held during a probe, so that a mount that hangs takes only one thread.
    pub(super) probing: BTreeMap<String, Arc<tokio::sync::Mutex<()>>>,
    pub(super) scrub: ScrubSettings,
}

pub(crate) fn is_second_copy(source: &str) -> bool {
    source.ends_with(SECOND_COPY)
}

impl Archives {
    pub(crate) fn new(
        store: &Arc<ReplicaStore>,
        configs: BTreeMap<String, ArchiveConfig>,
        scrub: ScrubSettings,
    ) -> Arc<Self> {
        let probing = configs.keys().map(|name| (name.clone(), Arc::default())).collect();
        Arc::new(Self { store: Arc::clone(store), configs, clients: Mutex::default(), probing, scrub })
    }

    pub(super) fn config(&self, name: &str) -> Result<&ArchiveConfig, ArchiveError> {
        self.configs
            .get(name)
            .ok_or_else(|| ArchiveError::Failed(format!("this node's configuration has no [archives.{name}]")))
    }

    pub(super) async fn open(self: &Arc<Self>, name: &str, index: usize) -> Result<Location, ArchiveError> {
        let (archives, name) = (Arc::clone(self), name.to_owned());
        let open = move || {
            let config = archives.config(&name)?;
            let keys = config.encryption_key_file.as_deref().map(SecretKeys::read).transpose()?.map(Arc::new);
            let location = match config.locations.get(index) {
                Some(OutsideLocation::Folder(folder)) => open_folder(folder.clone()),
                Some(OutsideLocation::S3(bucket)) => archives.open_bucket((name, index), bucket),
                None => {
                    Err(ArchiveError::Failed(format!("this node's configuration has no [archives.{name}.second_copy]")))
                }
            };
            Ok(Location { keys, ..location? })
        };
        blocking(move || Ok(open())).await?
    }

    fn open_bucket(&self, key: (String, usize), bucket: &S3Bucket) -> Result<Location, ArchiveError> {
        let credentials = bucket.credentials()?.ok_or_else(|| ArchiveError::Failed("it has no key".to_owned()))?;
        if let Some((_, location)) = self.clients.lock().get(&key).filter(|(used, _)| *used == credentials) {
            return Ok(location.clone());
        }
        let client = bucket.client(&credentials)?;
        let folder = folder_in(&client, &bucket.prefix)?;
        let objects = Arc::new(PrefixStore::new(client, folder));
        let address = format!("s3://{}/{}", bucket.bucket, bucket.prefix).trim_end_matches('/').to_owned();
        let location = Location { address, storage: Storage::Bucket(objects.clone()), objects, keys: None };
        self.clients.lock().insert(key, (credentials, location.clone()));
        Ok(location)
    }

    /// Reads from every form of every location. Fails only if none succeeds, and then with damage only if all have it.
    async fn read_all<T, F: Future<Output = Result<T, ArchiveError>>>(
        self: &Arc<Self>,
        name: &str,
        read: impl Fn(Location) -> F,
    ) -> Result<Vec<T>, ArchiveError> {
        let (mut reads, mut found, mut errors) = (Vec::new(), Vec::new(), Vec::new());
        for index in 0..self.config(name)?.locations.len() {
            match self.open(name, index).await {
                Ok(location) => reads.extend(location.forms().into_iter().map(&read)),
                Err(error) => errors.push(error),
            }
        }
        for result in join_all(reads).await {
            match result {
                Ok(value) => found.push(value),
                Err(error) => errors.push(error),
            }
        }
        errors.into_iter().min_by_key(ArchiveError::is_damage).filter(|_| found.is_empty()).map_or(Ok(found), Err)
    }

    /// Lists a page of the materials that have a manifest.
    pub(crate) async fn materials(
        self: &Arc<Self>,
        name: &str,
        after: Option<&MaterialId>,
    ) -> Result<ArchiveListing, ArchiveError> {
        let pages = self.read_all(name, |location| async move { location.materials(after.cloned()).await }).await?;
        let materials: BTreeSet<_> = pages.into_iter().flatten().collect();
        let materials: Vec<_> = materials.into_iter().take(LISTED_MAX).collect();
        Ok(ArchiveListing { next: materials.get(LISTED_MAX - 1).cloned(), materials })
    }

    /// Returns a material's newest manifest.
    pub(crate) async fn manifest(
        self: &Arc<Self>,
        name: &str,
        id: &MaterialId,
    ) -> Result<VersionedManifest, ArchiveError> {
        let found = self.read_all(name, |location| async move { location.manifest(id).await }).await?;
        let merge = |mut first: VersionedManifest, other: VersionedManifest| {
            if first.blake3 == other.blake3 {
                first.description.merge(&other.description);
            }
            first
        };
        found.into_iter().reduce(merge).ok_or_else(|| ArchiveError::Missing(id.to_string()))
    }

    /// Checks that this node sees a material in every location.
    pub(crate) async fn require_copies(self: &Arc<Self>, name: &str, id: &MaterialId) -> Result<(), ArchiveError> {
        for index in 0..self.config(name)?.locations.len() {
            self.open(name, index).await?.open_any_form(&object(id, FILE)).await?;
        }
        Ok(())
    }

    pub(crate) async fn preview(
        self: &Arc<Self>,
        name: &str,
        id: &MaterialId,
        preview: Preview,
    ) -> Result<Bytes, ArchiveError> {
        let path = &preview_object(id, preview);
        let mut found = self.read_all(name, |location| async move { location.read_small(path).await }).await?;
        found.pop().ok_or_else(|| ArchiveError::Missing(path.clone()))
    }

    /// Adds the second copies of the archives among a clone's sources.
    pub(crate) fn with_second_copies(&self, sources: &[String]) -> Vec<String> {
        let second = |source: &String| {
            self.configs
                .get(source.strip_prefix(ARCHIVE_SOURCE_PREFIX)?)?
                .locations
                .get(1)
                .map(|_| format!("{source}{SECOND_COPY}"))
        };
        sources.iter().cloned().chain(sources.iter().filter_map(second)).collect()
    }

    async fn open_source(self: &Arc<Self>, source: &str) -> Result<Location, ArchiveError> {
        self.open(source.trim_end_matches(SECOND_COPY), usize::from(is_second_copy(source))).await
    }

    /// Reads a range of a material's file, without verifying it.
    pub(crate) async fn data(
        self: &Arc<Self>,
        source: &str,
        id: &MaterialId,
        range: Range<u64>,
    ) -> Result<Bytes, ArchiveError> {
        self.open_source(source).await?.open_any_form(&object(id, FILE)).await?.read(range).await
    }

    /// Streams a material's leaves, without verifying them.
    pub(crate) async fn leaves(
        self: &Arc<Self>,
        source: &str,
        id: &MaterialId,
    ) -> Result<BoxStream<'static, Result<Bytes, ArchiveError>>, ArchiveError> {
        let stored = self.open_source(source).await?.open_any_form(&object(id, LEAVES)).await?;
        let ranges = stream::iter(parts(stored.len)).zip(stream::repeat(stored));
        Ok(ranges.then(|(range, stored)| async move { stored.read(range).await }).boxed())
    }

    /// Deletes all that an archive has of a material.
    pub(crate) async fn delete(
        self: &Arc<Self>,
        name: &str,
        id: &MaterialId,
        deletion: ArchiveDeletion,
    ) -> Result<(), ArchiveError> {
        let expected = ExpectedArchive { used_locations: deletion.used_locations, ..ExpectedArchive::default() };
        let locations: Vec<_> =
            self.identified_locations(name, expected).await?.into_iter().collect::<Result<_, _>>()?;
        for location in locations {
            for form in location.forms() {
                form.delete_copy(id).await?;
            }
            for name in [FILE, LEAVES] {
                location.abort_upload(&object(id, name)).await?;
            }
            location.delete_temporary_files(id).await?;
            if let Storage::Folder(folder) = &location.storage {
                // It may not exist, or may contain somebody else's files.
                let _ = tokio::fs::remove_dir(folder.join(id.as_str())).await;
            }
        }
        Ok(())
    }
}

/// The folder is never created: without its mount, the only copies would go to this node's system disk.
fn open_folder(folder: PathBuf) -> Result<Location, ArchiveError> {
    if let Some(missing) = missing_mount(&folder) {
        return Err(ArchiveError::Failed(missing.to_string()));
    }
    if !folder.is_dir() {
        return Err(ArchiveError::Failed(format!("the folder {} does not exist", folder.display())));
    }
    let objects = Arc::new(LocalFileSystem::new_with_prefix(&folder)?.with_fsync(true));
    Ok(Location { address: folder.display().to_string(), objects, storage: Storage::Folder(folder), keys: None })
}

//! Brings a material's copies in an archive up to date: verifies what is there, and writes what is missing or damaged.
//!
//! The same steps archive a material, scrub it, update its description, add a second copy and encrypt a plain one.

use super::{
    error::{ArchiveError, if_intact},
    location::{Location, StoredObject, object, preview_object},
    object_source::{ObjectKind, ObjectSource},
    store::Archives,
    upload::{CONCURRENT_PARTS, ObjectUpload, parts},
};
use crate::{
    pixels::PixelEngine,
    spawn_helpers::blocking,
    storage::blobs::{Blob, hash_tree, parse_hash},
};
use futures_util::{StreamExt as _, stream};
use microtome_client::BandwidthLimit;
use microtome_proto::{
    archive::Preview,
    internal::{ArchiveJob, ArchiveJobKind, ArchiveJobState, ExpectedArchive, VersionedManifest},
};
use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use tokio_util::sync::CancellationToken;

/// How long a job outlasts throttling before it reports a failure.
const THROTTLING_MAX: Duration = Duration::from_secs(300);
const THROTTLING_PAUSE: Duration = Duration::from_secs(2);

pub(super) struct JobProgress {
    /// Bytes written plus bytes verified.
    pub(super) bytes: AtomicU64,
    pub(super) cancel: CancellationToken,
    pub(super) limit: Arc<BandwidthLimit>,
}

impl JobProgress {
    /// Like [`Self::advance`], once the bandwidth limit allows it.
    pub(super) async fn transfer(&self, bytes: u64) -> Result<(), ArchiveError> {
        self.cancel.run_until_cancelled(self.limit.pass(bytes)).await;
        self.advance(bytes)
    }

    pub(super) fn advance(&self, bytes: u64) -> Result<(), ArchiveError> {
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
        if self.cancel.is_cancelled() {
            Err(ArchiveError::Failed("the transfer was cancelled".to_owned()))
        } else {
            Ok(())
        }
    }
}

pub(super) struct JobRun<'a> {
    pub(super) pixels: &'a PixelEngine,
    pub(super) archives: &'a Arc<Archives>,
    pub(super) archive: &'a str,
    pub(super) job: &'a ArchiveJob,
    pub(super) progress: &'a JobProgress,
}

impl JobRun<'_> {
    pub(super) async fn run(&self) -> ArchiveJobState {
        let (is_write, mut throttled_since) = (self.job.kind == ArchiveJobKind::Write, None);
        loop {
            self.progress.bytes.store(0, Ordering::Relaxed);
            return match Box::pin(self.update_all()).await {
                Ok(newest) if is_write || newest == self.job.manifest => ArchiveJobState::Verified,
                Ok(newest) => ArchiveJobState::Newer(Box::new(newest.description)),
                Err(error)
                    if error.is_throttling()
                        && throttled_since.get_or_insert_with(Instant::now).elapsed() < THROTTLING_MAX =>
                {
                    self.progress.cancel.run_until_cancelled(tokio::time::sleep(THROTTLING_PAUSE)).await;
                    continue;
                }
                Err(error) if error.is_damage() && !is_write => ArchiveJobState::Damaged(error.to_string()),
                Err(error) => ArchiveJobState::Failed(error.to_string()),
            };
        }
    }

    /// Returns the newest manifest. A location that fails does not keep the other from being updated.
    async fn update_all(&self) -> Result<VersionedManifest, ArchiveError> {
        self.progress.advance(0)?;
        let (mut locations, mut errors, mut newest) = (Vec::new(), Vec::new(), self.job.manifest.clone());
        for location in self.archives.identified_locations(self.archive, self.job.expected).await? {
            match location {
                Ok(location) => locations.push(location),
                Err(error) => errors.push(error),
            }
        }
        let forms: Vec<_> = locations.iter().flat_map(Location::forms).collect();
        for form in &forms {
            self.compare_manifest(form, &mut newest).await?;
        }
        for location in &locations {
            errors.extend(self.update(location, &forms, &mut newest).await.err());
        }
        // A folder that lost its mount meanwhile was written on another disk, and success would free the replicas.
        if errors.is_empty() && self.job.kind == ArchiveJobKind::Write {
            let expected = ExpectedArchive { used_locations: locations.len(), ..self.job.expected };
            errors.extend(
                self.archives.identified_locations(self.archive, expected).await?.into_iter().filter_map(Result::err),
            );
        }
        errors.into_iter().min_by_key(ArchiveError::is_damage).map_or(Ok(newest), Err)
    }

    /// Returns a location's manifest, and takes what is newer in it into `newest`.
    async fn compare_manifest(
        &self,
        location: &Location,
        newest: &mut VersionedManifest,
    ) -> Result<Option<VersionedManifest>, ArchiveError> {
        let id = &self.job.manifest.material;
        let Some(found) = if_intact(location.manifest(id).await)? else { return Ok(None) };
        if found.blake3 != newest.blake3 {
            // If the file is the right one, the manifest is damaged.
            let other = || {
                ArchiveError::Damaged(format!(
                    "the archive has another file as {id}: each cluster needs its own archive"
                ))
            };
            return if_intact(self.verify(location, ObjectKind::File).await)?.map(|_| None).ok_or_else(other);
        }
        newest.description.merge(&found.description);
        Ok(Some(found))
    }

    async fn update(
        &self,
        location: &Location,
        forms: &[Location],
        newest: &mut VersionedManifest,
    ) -> Result<(), ArchiveError> {
        let id = &self.job.manifest.material;
        // Without a manifest, the objects may never have been verified.
        let is_complete = self.compare_manifest(location, newest).await?.is_some();
        let reads_all = !is_complete || self.job.kind != ArchiveJobKind::Describe;
        let objects = self.update_objects(location, forms, reads_all).await;
        if objects.is_ok() && (!is_complete || self.job.kind == ArchiveJobKind::Write) {
            self.write_previews(location).await?;
        }
        // A damaged file may still be put right, and must then have its present protection.
        let is_outdated =
            (objects.is_ok() || is_complete) && self.compare_manifest(location, newest).await?.as_ref() != Some(newest);
        location.check_mounted(self.archive).await?;
        if is_outdated {
            self.progress.advance(0)?;
            location.put_manifest(newest).await?;
        }
        objects?;
        if reads_all && location.keys.is_some() {
            location.plain().delete_copy(id).await?;
        }
        Ok(())
    }

    async fn update_objects(
        &self,
        location: &Location,
        forms: &[Location],
        reads_all: bool,
    ) -> Result<(), ArchiveError> {
        let (manifest, mut source) = (&self.job.manifest, None);
        for kind in [ObjectKind::File, ObjectKind::Leaves] {
            let found = if reads_all { self.verify(location, kind).await } else { self.open(location, kind).await };
            let damage = match found {
                Ok(_) => continue,
                Err(error) if error.is_damage() => error,
                Err(error) => return Err(error),
            };
            if source.is_none() {
                source = self.find_source(forms).await?;
            }
            let Some(source) = &source else { return Err(damage) };
            location.check_mounted(self.archive).await?;
            location.delete_temporary_files(&manifest.material).await?;
            let name = object(&manifest.material, kind.name());
            let upload = ObjectUpload { to: location, name, kind, source, manifest, progress: self.progress };
            Box::pin(upload.run()).await?;
            if if_intact(self.verify(location, kind).await)?.is_none() {
                return Err(ArchiveError::Failed(format!(
                    "the archive returns other bytes for {} than were written",
                    upload.name
                )));
            }
            if self.job.kind != ArchiveJobKind::Write {
                tracing::warn!(archive = self.archive, cause = %damage, "wrote an archived object again");
            }
        }
        Ok(())
    }

    fn replica(&self) -> Option<Arc<Blob>> {
        let VersionedManifest { material, blake3, .. } = &self.job.manifest;
        self.archives.store.blobs.get(material).filter(|blob| blob.manifest().blake3 == *blake3)
    }

    async fn find_source(&self, forms: &[Location]) -> Result<Option<ObjectSource>, ArchiveError> {
        if let Some(blob) = self.replica() {
            return Ok(Some(ObjectSource::Replica(blob)));
        }
        for form in forms {
            if let Some(file) = if_intact(self.verify(form, ObjectKind::File).await)? {
                return Ok(Some(ObjectSource::Archived(file)));
            }
        }
        Ok(None)
    }

    async fn write_previews(&self, location: &Location) -> Result<(), ArchiveError> {
        let (id, mut previews) = (&self.job.manifest.material, Vec::new());
        if let Some(blob) = self.replica() {
            previews = self.pixels.previews(blob).await.map_err(|problem| io::Error::other(problem.detail))?;
        } else {
            for preview in Preview::ALL {
                let jpeg = if_intact(self.archives.preview(self.archive, id, preview).await)?;
                previews.extend(jpeg.map(|jpeg| (preview, jpeg.to_vec())));
            }
        }
        for (preview, jpeg) in previews {
            location.put_small(&preview_object(id, preview), &jpeg).await?;
        }
        Ok(())
    }

    /// Opens an object if it has the right size.
    async fn open(&self, location: &Location, kind: ObjectKind) -> Result<StoredObject, ArchiveError> {
        let (stored, len) =
            (location.open(&object(&self.job.manifest.material, kind.name())).await?, kind.len(self.job.manifest.size));
        if stored.len == len {
            Ok(stored)
        } else {
            Err(stored.damaged(format!("it has {} bytes instead of {len}", stored.len)))
        }
    }

    /// Opens an object if it has the right hash.
    async fn verify(&self, location: &Location, kind: ObjectKind) -> Result<StoredObject, ArchiveError> {
        let (stored, manifest) = (self.open(location, kind).await?, &self.job.manifest);
        location.evict(&object(&manifest.material, kind.name())).await?;
        let (progress, source) = (self.progress, &stored);
        let read = |range: std::ops::Range<u64>| async move {
            progress.transfer(range.end - range.start).await?;
            source.read(range).await
        };
        let mut reads = stream::iter(parts(stored.len)).map(read).buffered(CONCURRENT_PARTS);
        let (mut file, mut spine) = (Box::new(blake3::Hasher::new()), hash_tree::SpineBuilder::new(manifest.size));
        while let Some(bytes) = reads.next().await.transpose()? {
            (file, spine) = blocking(move || {
                match kind {
                    ObjectKind::File => _ = file.update(&bytes),
                    ObjectKind::Leaves => hash_tree::from_bytes(&bytes).into_iter().for_each(|leaf| spine.push(leaf)),
                }
                Ok((file, spine))
            })
            .await?;
        }
        drop(reads);
        let hash = match kind {
            ObjectKind::File => Some(*file.finalize().as_bytes()),
            ObjectKind::Leaves => spine.finish().map(|spine| hash_tree::root(&spine)),
        };
        if hash.is_some() && hash == parse_hash(&manifest.blake3) {
            Ok(stored)
        } else {
            Err(stored.damaged("it has wrong bytes"))
        }
    }
}

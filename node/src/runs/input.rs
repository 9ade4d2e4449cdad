//! Inputs of a run. A local replica is read in place, and any other material is downloaded first.

use super::{
    RunJob,
    attempt_state::AttemptHandle,
    error::{AttemptError, is_transient},
    linked_file::{LinkOrigin, LinkedFile},
    unpacked_slide::UnpackedSlide,
};
use crate::{
    pixels,
    pixels::calibration::{memo_of, open_corrected},
    replicas::store::ReplicaStore,
    spawn_helpers::blocking,
    storage::{
        blobs::{Blob, Urgency},
        disk::SpaceReservation,
    },
};
use microtome_analysis::CalibrationMemo;
use microtome_client::ClientError;
use microtome_proto::{Code, MaterialId, Problem, material::StorageOptions, token::Transfer};
use microtome_slide::{FileSource, ReadAt, Selection, Slide, SlideError};
use std::{
    io::Write as _,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

/// Buffer size for verification.
const BUFFER_LEN: usize = 1 << 20;
const HASH_POLL_INTERVAL: std::time::Duration = std::time::Duration::from_secs(1);
const NAME_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(2);

/// A material that stays available locally until this is dropped.
pub(super) struct LocalInput {
    pub(super) id: MaterialId,
    pub(super) name: String,
    pub(super) size: u64,
    pub(super) blake3: String,
    pub(super) media_type: String,
    pub(super) storage_options: StorageOptions,
    /// The size that a person has given, as of the submission of the run.
    pub(super) pixel_size: Option<f64>,
    /// Set for programs, if it is a slide of several files.
    pub(super) unpacked: Option<UnpackedSlide>,
    location: InputLocation,
}

enum InputLocation {
    /// A local replica. Reads are verified. A program that opens the file needs a [check](LocalInput::linked_at).
    Replica { blob: Arc<Blob>, path: PathBuf },
    /// A temporary file that was verified during the download.
    Fetched { path: PathBuf, _reservation: SpaceReservation },
}

impl LocalInput {
    /// Uses the local replica, or downloads the material into `folder`.
    pub(super) async fn get(
        store: &ReplicaStore,
        id: &MaterialId,
        folder: &Path,
        handle: &AttemptHandle,
    ) -> Result<Self, AttemptError> {
        if let Some(blob) = store.blobs.get(id) {
            let path = link_input(blob.folder().join(crate::storage::blobs::FILE), folder, id).await;
            let path = path.map_err(|error| AttemptError::Rejected(format!("cannot link the input {id}: {error}")))?;
            return Ok(Self::of_blob(blob, path));
        }
        handle.set_label("copying inputs");
        if let Some(input) = Self::in_source(store, id, folder, handle).await? {
            return input.copied(store, handle).await;
        }
        let fetching = Box::pin(Self::fetch(store, id, folder, handle));
        handle.unless_stopped(fetching).await.ok_or(AttemptError::Stopped)?
    }

    fn of_blob(blob: Arc<Blob>, path: PathBuf) -> Self {
        let manifest = blob.manifest();
        Self {
            id: manifest.replica.material.clone(),
            name: blob.name(),
            size: manifest.size,
            blake3: manifest.blake3.clone(),
            media_type: manifest.replica.media_type.clone(),
            storage_options: blob.storage_options(),
            pixel_size: None,
            unpacked: None,
            location: InputLocation::Replica { path, blob },
        }
    }

    /// Nothing lies at its path before it is [copied](Self::copied).
    async fn in_source(
        store: &ReplicaStore,
        id: &MaterialId,
        folder: &Path,
        handle: &AttemptHandle,
    ) -> Result<Option<Self>, AttemptError> {
        store.sources.expect_changes();
        while store.blobs.get(id).is_none() {
            match handle.unless_stopped(store.open(id)).await.ok_or(AttemptError::Stopped)? {
                Ok(Some(blob)) if blob.is_unhashed() => tokio::time::sleep(HASH_POLL_INTERVAL).await,
                Ok(blob) => return Ok(blob.map(|blob| Self::of_blob(blob, folder.join(format!("source-{id}"))))),
                Err(problem) if problem.code == Code::NotReady => {}
                Err(problem) => return Err(AttemptError::Rejected(problem.detail)),
            }
            handle.set_label("verifying inputs");
        }
        Ok(None)
    }

    /// A program that opened the file in its source would not notice a change.
    async fn copied(self, store: &ReplicaStore, handle: &AttemptHandle) -> Result<Self, AttemptError> {
        let reserved = store.space.with_room(|| store.space.try_reserve(self.size)).await;
        let reservation = reserved.map_err(|error| AttemptError::Rejected(error.to_string()))?;
        let progress = handle.clone();
        let copy = blocking(move || {
            let path = self.path().to_owned();
            std::fs::create_dir_all(path.with_file_name(""))?;
            let mut file = std::fs::File::create(&path)?;
            self.read_all(|piece, left| {
                if progress.step(0.0).is_break() {
                    return Err(std::io::ErrorKind::Interrupted.into());
                }
                reservation.set_left(left);
                progress.add_bytes_moved(piece.len() as u64);
                file.write_all(piece)
            })?;
            Ok(Self { location: InputLocation::Fetched { path, _reservation: reservation }, ..self })
        });
        let copied = handle.unless_stopped(copy).await.ok_or(AttemptError::Stopped)?;
        copied.map_err(|error| AttemptError::Rejected(format!("cannot copy an input from its source: {error}")))
    }

    async fn fetch(
        store: &ReplicaStore,
        id: &MaterialId,
        folder: &Path,
        handle: &AttemptHandle,
    ) -> Result<Self, AttemptError> {
        let fetch_error = |error: ClientError| match error.code() {
            Some(Code::NotFound | Code::Gone) => AttemptError::failed(format!("{id} was deleted")),
            _ if is_transient(&error) => {
                AttemptError::Rejected(format!("{id} is not on this node, and cannot be fetched: {error}"))
            }
            _ => AttemptError::Rejected(format!("{id}: {error}")),
        };
        let material = store.client.material(id).await.map_err(fetch_error)?.without_attached();
        let reserved = store.space.with_room(|| store.space.try_reserve(material.size)).await;
        let reservation = reserved.map_err(|error| AttemptError::Rejected(error.to_string()))?;
        let folder = folder.join("fetched");
        let target = folder.clone();
        blocking(move || std::fs::create_dir_all(target))
            .await
            .map_err(|error| AttemptError::Rejected(error.to_string()))?;
        let path = folder.join(id.as_str());
        let reported = AtomicU64::new(0);
        let progress = |downloaded: u64| {
            reservation.set_left(material.size.saturating_sub(downloaded));
            handle.add_bytes_moved(downloaded.saturating_sub(reported.swap(downloaded, Ordering::Relaxed)));
        };
        let client = store.client_for(Transfer::Fetch, &material.id).await.map_err(fetch_error)?;
        client.download(&material, &path, &progress).await.map_err(fetch_error)?;
        progress(material.size);
        tracing::info!(material = %id, size = material.size, "downloaded an input for a run");
        Ok(Self {
            id: id.clone(),
            name: material.name,
            size: material.size,
            blake3: material.blake3.unwrap_or_default(),
            media_type: material.media_type,
            storage_options: material.terms,
            pixel_size: None,
            unpacked: None,
            location: InputLocation::Fetched { path, _reservation: reservation },
        })
    }

    /// All inputs of a job.
    pub(super) async fn all(
        store: &ReplicaStore,
        job: &RunJob,
        needs_paths: bool,
        folder: &Path,
        handle: &AttemptHandle,
    ) -> Result<Vec<Self>, AttemptError> {
        let mut inputs = Vec::new();
        for id in &job.inputs {
            let in_place = if needs_paths { None } else { Self::in_source(store, id, folder, handle).await? };
            let input = match in_place {
                Some(input) => input,
                None => Self::get(store, id, folder, handle).await?,
            };
            inputs.push(Self { pixel_size: job.pixel_sizes.get(id).copied(), ..input });
        }
        // Outputs are named after the first input, whose replica hears of a rename only later.
        if let Some(first) = inputs.first_mut() {
            let current = tokio::time::timeout(NAME_TIMEOUT, Box::pin(store.client.material(&first.id))).await;
            if let Ok(Ok(material)) = current {
                first.name = material.name;
            }
        }
        Ok(inputs)
    }

    pub(super) fn path(&self) -> &Path {
        match &self.location {
            InputLocation::Replica { path, .. } | InputLocation::Fetched { path, .. } => path,
        }
    }

    /// Returns what has to be verified if a program gets the file by `path`. One that was downloaded for this run has been.
    pub(super) fn linked_at(&self, path: &Path) -> Option<LinkedFile> {
        let InputLocation::Replica { blob, .. } = &self.location else { return None };
        let origin = LinkOrigin::Replica(Arc::clone(blob));
        Some(LinkedFile { material: self.id.clone(), path: path.to_owned(), blake3: self.blake3.clone(), origin })
    }

    /// Reads the whole replica to detect damage and repair it if possible. Blocks.
    pub(super) fn verify(&self) -> std::io::Result<()> {
        self.read_all(|_, _| Ok(()))
    }

    /// `take` gets each piece, and the number of bytes after it.
    fn read_all(&self, mut take: impl FnMut(&[u8], u64) -> std::io::Result<()>) -> std::io::Result<()> {
        let InputLocation::Replica { blob, .. } = &self.location else { return Ok(()) };
        let mut buffer = vec![0; BUFFER_LEN];
        for offset in (0..blob.len()).step_by(BUFFER_LEN) {
            let len = usize::try_from(blob.len() - offset).map_or(BUFFER_LEN, |left| left.min(BUFFER_LEN));
            blob.give_way();
            blob.read_exact_at(&mut buffer[..len], offset)?;
            take(&buffer[..len], blob.len() - offset - len as u64)?;
        }
        Ok(())
    }

    /// Opens the input as a slide. Blocks.
    pub(super) fn slide(&self, selection: &Selection) -> Result<Slide, SlideError> {
        open_corrected(self.source()?, selection, self.pixel_size)
    }

    /// What is known of the slide's calibration. Nothing is kept of a file that was fetched for one run.
    pub(super) fn memo(&self, selection: &Selection, slide: &Slide) -> Arc<CalibrationMemo> {
        match &self.location {
            InputLocation::Replica { blob, .. } => memo_of(blob, selection, slide),
            InputLocation::Fetched { .. } => Arc::default(),
        }
    }

    pub(super) fn source(&self) -> std::io::Result<Arc<dyn ReadAt>> {
        Ok(match &self.location {
            InputLocation::Replica { blob, .. } => Arc::new(pixels::TileReader(Arc::clone(blob), Urgency::Background)),
            InputLocation::Fetched { path, .. } => Arc::new(FileSource::open(path)?),
        })
    }

    /// Classifies a slide error. A defect of the file fails the run. After a fault of this node or replica, another
    /// node can retry.
    pub(super) fn attempt_error(&self, error: &SlideError) -> AttemptError {
        let problem = self.problem(error);
        let file_errors =
            [Code::NotASlide, Code::UnsupportedSlide, Code::DamagedSlide, Code::OutsideSlide, Code::TooLarge];
        let reason = format!("{}: {}", problem.title, problem.detail);
        if file_errors.contains(&problem.code) { AttemptError::failed(reason) } else { AttemptError::Rejected(reason) }
    }

    pub(super) fn problem(&self, error: &SlideError) -> Problem {
        pixels::problem(&self.id, error)
    }
}

/// Hard-links the replica's file into the working folder, so that it stays available if the replica moves to another
/// node.
async fn link_input(file: PathBuf, folder: &Path, id: &MaterialId) -> std::io::Result<PathBuf> {
    let folder = folder.join("held");
    let link = folder.join(id.as_str());
    blocking(move || {
        std::fs::create_dir_all(&folder)?;
        match std::fs::hard_link(&file, &link) {
            Ok(()) => Ok(link),
            Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => Ok(link),
            // It is on another disk, or the file system has no hard links. Use the original path then.
            Err(_) if file.exists() => Ok(file),
            Err(error) => Err(error),
        }
    })
    .await
}

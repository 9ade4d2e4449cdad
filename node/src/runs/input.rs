//! Inputs of a run. A local replica is read in place, and any other material is downloaded first.

use super::{
    Job,
    attempt::{Broken, is_transient},
    progress::Handle,
};
use crate::{Node, blobs::Blob, disk::Promise, pixels, tasks::blocking};
use microtome_client::ClientError;
use microtome_proto::{Code, MaterialId, Problem, material::Terms};
use microtome_slide::{FileSource, ReadAt, Slide, SlideError};
use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

/// Buffer size for verification.
const PIECE_LEN: usize = 1 << 20;

/// A material that stays available locally until this is dropped.
pub(super) struct Input {
    pub(super) id: MaterialId,
    pub(super) name: String,
    pub(super) size: u64,
    pub(super) media_type: String,
    pub(super) terms: Terms,
    place: Place,
}

enum Place {
    /// A local replica. Reads are verified, except by programs that open the file directly.
    Held { blob: Arc<Blob>, path: PathBuf },
    /// A temporary file that was verified during the download.
    Fetched { path: PathBuf, _room: Promise },
}

impl Input {
    /// Uses the local replica, or downloads the material into `folder`.
    pub(super) async fn get(node: &Node, id: &MaterialId, folder: &Path, handle: &Handle) -> Result<Self, Broken> {
        if let Some(blob) = node.blobs.get(id) {
            let path = hold(node.layout.material(id).join(crate::blobs::FILE), folder, id).await;
            let path = path.map_err(|error| Broken::Refused(format!("cannot link the input {id}: {error}")))?;
            let manifest = blob.manifest();
            return Ok(Self {
                id: id.clone(),
                name: blob.name(),
                size: manifest.size,
                media_type: manifest.media_type.clone(),
                terms: blob.terms(),
                place: Place::Held { path, blob },
            });
        }
        handle.begin("copying inputs");
        let fetching = Box::pin(Self::fetch(node, id, folder, handle));
        handle.unless_stopped(fetching).await.ok_or(Broken::Stopped)?
    }

    async fn fetch(node: &Node, id: &MaterialId, folder: &Path, handle: &Handle) -> Result<Self, Broken> {
        let lacks = |error: ClientError| match error.code() {
            Some(Code::NotFound | Code::Gone) => Broken::failed(format!("{id} was deleted")),
            _ if is_transient(&error) => {
                Broken::Refused(format!("{id} is not on this node, and cannot be fetched: {error}"))
            }
            _ => Broken::Refused(format!("{id}: {error}")),
        };
        let material = node.cluster.material(id).await.map_err(lacks)?;
        let room = node.space.promise(material.size).map_err(|error| Broken::Refused(error.to_string()))?;
        let folder = folder.join("fetched");
        let made = folder.clone();
        blocking(move || std::fs::create_dir_all(made)).await.map_err(|error| Broken::Refused(error.to_string()))?;
        let path = folder.join(id.as_str());
        let told = AtomicU64::new(0);
        let progress = |there: u64| {
            room.set_left(material.size.saturating_sub(there));
            handle.moved(there.saturating_sub(told.swap(there, Ordering::Relaxed)));
        };
        node.cluster.download(&material, &path, &progress).await.map_err(lacks)?;
        progress(material.size);
        tracing::info!(material = %id, size = material.size, "downloaded an input for a run");
        Ok(Self {
            id: id.clone(),
            name: material.name,
            size: material.size,
            media_type: material.media_type,
            terms: material.terms,
            place: Place::Fetched { path, _room: room },
        })
    }

    /// All inputs of a job.
    pub(super) async fn all(node: &Node, job: &Job, folder: &Path, handle: &Handle) -> Result<Vec<Self>, Broken> {
        let mut inputs = Vec::new();
        for id in &job.inputs {
            inputs.push(Self::get(node, id, folder, handle).await?);
        }
        Ok(inputs)
    }

    pub(super) fn path(&self) -> &Path {
        match &self.place {
            Place::Held { path, .. } | Place::Fetched { path, .. } => path,
        }
    }

    /// Reads the whole file. Blocks.
    pub(super) fn read(&self) -> std::io::Result<Vec<u8>> {
        match &self.place {
            Place::Held { blob, .. } => {
                let mut bytes = vec![0; usize::try_from(blob.len()).unwrap_or(usize::MAX)];
                blob.read_exact_at(&mut bytes, 0)?;
                Ok(bytes)
            }
            Place::Fetched { path, .. } => std::fs::read(path),
        }
    }

    /// Reads the whole replica to detect damage and repair it if possible. Blocks.
    pub(super) fn prove(&self) -> std::io::Result<()> {
        let Place::Held { blob, .. } = &self.place else { return Ok(()) };
        let mut piece = vec![0; PIECE_LEN];
        for offset in (0..blob.len()).step_by(PIECE_LEN) {
            let len = usize::try_from(blob.len() - offset).map_or(PIECE_LEN, |left| left.min(PIECE_LEN));
            blob.read_exact_at(&mut piece[..len], offset)?;
        }
        Ok(())
    }

    /// Opens the input as a slide. Blocks.
    pub(super) fn slide(&self) -> Result<Slide, SlideError> {
        let source: Arc<dyn ReadAt> = match &self.place {
            Place::Held { blob, .. } => Arc::new(pixels::Waiting(Arc::clone(blob))),
            Place::Fetched { path, .. } => Arc::new(FileSource::open(path)?),
        };
        Slide::open(source)
    }

    /// Classifies a slide error. A defect of the file fails the run. After a fault of this node or replica, another
    /// node can retry.
    pub(super) fn broken(&self, error: &SlideError) -> Broken {
        let problem = self.problem(error);
        let of_the_file =
            [Code::NotASlide, Code::UnsupportedSlide, Code::DamagedSlide, Code::OutsideSlide, Code::TooLarge];
        let reason = format!("{}: {}", problem.title, problem.detail);
        if of_the_file.contains(&problem.code) { Broken::failed(reason) } else { Broken::Refused(reason) }
    }

    pub(super) fn problem(&self, error: &SlideError) -> Problem {
        pixels::problem(&self.id, error)
    }
}

/// Hard-links the replica's file into the working folder, so that it stays available if the replica moves to another
/// node.
async fn hold(file: PathBuf, folder: &Path, id: &MaterialId) -> std::io::Result<PathBuf> {
    let folder = folder.join("held");
    let held = folder.join(id.as_str());
    blocking(move || {
        std::fs::create_dir_all(&folder)?;
        match std::fs::hard_link(&file, &held) {
            Ok(()) => Ok(held),
            Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => Ok(held),
            // Some file systems have no hard links. Use the original path then.
            Err(_) if file.exists() => Ok(file),
            Err(error) => Err(error),
        }
    })
    .await
}

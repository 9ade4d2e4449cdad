//! Cache of unpacked packages, so that runs start immediately.
//!
//! Packages are materials and are unpacked on first use. An entry can therefore be deleted whenever no run is using it.

use super::{
    RunExecutor, attempt_state::AttemptHandle, cache_folder::UNUSED_TTL, error::AttemptError, input::LocalInput,
    outputs::AttemptOutputs,
};
use crate::{replicas::store::ReplicaStore, spawn_helpers::blocking};
use microtome_client::Client;
use microtome_pipeline::{PackageError, UnpackLimits, remove_tree, unpack};
use microtome_proto::{Code, PipelineId, internal, pipeline::Installed, run::Tails};
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Weak},
    time::SystemTime,
};

/// The cache folder, and the packages in use.
pub(super) struct PackageCache {
    folder: PathBuf,
    open: Mutex<HashMap<PipelineId, PackageSlot>>,
}

/// A lock per package, so that each is unpacked once and different packages do not block each other.
type PackageSlot = Arc<tokio::sync::Mutex<Weak<microtome_pipeline::Package>>>;

impl PackageCache {
    pub(super) fn new(folder: PathBuf) -> io::Result<Self> {
        fs::create_dir_all(&folder)?;
        for entry in fs::read_dir(&folder)? {
            let entry = entry?.path();
            // A folder with any other name is left over from an interrupted unpacking.
            if id_of(&entry).is_none() {
                remove_tree(&entry)?;
            }
        }
        Ok(Self { folder, open: Mutex::default() })
    }

    /// Returns the unpacked package. It is not removed while the `Arc` exists.
    pub(super) async fn get(
        &self,
        store: &ReplicaStore,
        package: &internal::Package,
        work: &Path,
        handle: &AttemptHandle,
    ) -> Result<Arc<microtome_pipeline::Package>, AttemptError> {
        let slot = Arc::clone(self.open.lock().entry(package.pipeline.clone()).or_default());
        let mut open = slot.lock().await;
        if let Some(cached) = open.upgrade() {
            return Ok(cached);
        }
        let folder = self.folder.join(package.pipeline.as_str());
        let path = folder.clone();
        let cached = blocking(move || {
            if !path.is_dir() {
                return Ok(None);
            }
            // The modification time records the last use.
            fs::File::open(&path)?.set_modified(SystemTime::now())?;
            Ok(microtome_pipeline::Package::open(&path).ok())
        });
        let found = match cached.await.map_err(|error| io_error(&error))? {
            Some(cached) => cached,
            None => {
                let source = LocalInput::get(store, &package.material, work, handle).await?;
                let unpacked = blocking(move || {
                    source.verify()?;
                    remove_tree(&folder)?;
                    Ok(unpack(source.path(), &folder, &UnpackLimits::default()))
                });
                unpacked.await.map_err(|error| io_error(&error))?.map_err(package_error)?
            }
        };
        let found = Arc::new(found);
        *open = Arc::downgrade(&found);
        Ok(found)
    }

    /// Removes packages that have been unused for too long or whose pipeline was deleted.
    pub(super) async fn clean_up(&self, client: &Client, runs: &RunExecutor) {
        let folder = self.folder.clone();
        let all = blocking(move || {
            let all = fs::read_dir(folder)?.collect::<io::Result<Vec<_>>>()?;
            Ok(all.iter().map(|entry| (entry.path(), is_old(entry))).collect::<Vec<_>>())
        });
        for (folder, is_old) in all.await.unwrap_or_default() {
            let Some(id) = id_of(&folder) else { continue };
            let is_gone = || async {
                let response = client.pipeline(id.as_str()).await;
                response.is_err_and(|error| error.code() == Some(Code::NotFound))
            };
            if !is_old && !is_gone().await {
                continue;
            }
            let slot = Arc::clone(self.open.lock().entry(id).or_default());
            let Some(_open) = slot.try_lock().ok().filter(|open| open.strong_count() == 0) else { continue };
            if let Ok(package) = microtome_pipeline::Package::open(&folder)
                && let Some(image) = &package.manifest.image
                && let Err(error) = runs.sandbox(package.manifest.kind).await.remove_image(&folder.join(image)).await
            {
                // Only the package refers to the image, so keep both until the image can be removed.
                tracing::warn!(%error, folder = %folder.display(), "cannot remove an unused container image");
                continue;
            }
            let removed = folder.clone();
            if let Err(error) = blocking(move || remove_tree(&removed)).await {
                tracing::warn!(%error, folder = %folder.display(), "cannot remove an unused package");
            }
        }
    }
}

fn id_of(folder: &Path) -> Option<PipelineId> {
    folder.file_name()?.to_str()?.parse().ok()
}

fn is_old(entry: &fs::DirEntry) -> bool {
    let used_at = entry.metadata().and_then(|metadata| metadata.modified()).ok();
    used_at.and_then(|at| at.elapsed().ok()).is_some_and(|unused| unused >= UNUSED_TTL)
}

/// Executes an `install` run: unpacks the package temporarily and returns its manifest and parameter schema.
pub(super) async fn inspect(inputs: Vec<LocalInput>, folder: &Path) -> Result<AttemptOutputs, AttemptError> {
    let package = inputs.into_iter().next().ok_or_else(|| AttemptError::failed("the run has no input"))?;
    let folder = folder.join("package");
    let unpacked = blocking(move || {
        if let Some(parent) = folder.parent() {
            fs::create_dir_all(parent)?;
        }
        package.verify()?;
        Ok(unpack(package.path(), &folder, &UnpackLimits::default()))
    });
    let package = unpacked.await.map_err(|error| io_error(&error))?.map_err(package_error)?;
    let found = Installed { manifest: package.manifest, form: package.form };
    let result = serde_json::to_value(found).map_err(|error| AttemptError::failed(error.to_string()))?;
    Ok(AttemptOutputs { result, files: Vec::new(), logs: Tails::default() })
}

fn io_error(error: &io::Error) -> AttemptError {
    AttemptError::Rejected(format!("cannot unpack the package on this node: {error}"))
}

fn package_error(error: PackageError) -> AttemptError {
    match error {
        PackageError::Invalid(reason) => AttemptError::failed(reason),
        error @ PackageError::Io { .. } => {
            AttemptError::Rejected(format!("cannot unpack the package on this node: {error}"))
        }
    }
}

//! Cache of unpacked packages, so that runs start immediately.
//!
//! Packages are materials and are unpacked on first use. An entry can therefore be deleted whenever no run is using it.

use super::{Runs, attempt::Broken, input::Input, made::Made, progress::Handle};
use crate::{Node, tasks::blocking};
use microtome_client::Cluster;
use microtome_pipeline::{PackageError, UnpackLimits, clear, unpack};
use microtome_proto::{Code, PipelineId, internal, pipeline::Installed, run::Tails};
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Weak},
    time::{Duration, SystemTime},
};

/// A package that has not been used for this long is removed from the cache.
const UNUSED_FOR: Duration = Duration::from_secs(7 * 86_400);

/// The cache folder, and the packages in use.
pub(super) struct Packages {
    folder: PathBuf,
    open: Mutex<HashMap<PipelineId, Slot>>,
}

/// A lock per package, so that each is unpacked once and different packages do not block each other.
type Slot = Arc<tokio::sync::Mutex<Weak<microtome_pipeline::Package>>>;

impl Packages {
    pub(super) fn new(folder: PathBuf) -> io::Result<Self> {
        fs::create_dir_all(&folder)?;
        for entry in fs::read_dir(&folder)? {
            let entry = entry?.path();
            // A folder with any other name is left over from an interrupted unpacking.
            if id_of(&entry).is_none() {
                clear(&entry)?;
            }
        }
        Ok(Self { folder, open: Mutex::default() })
    }

    /// Returns the unpacked package. It is not removed while the `Arc` exists.
    pub(super) async fn get(
        &self,
        node: &Node,
        package: &internal::Package,
        work: &Path,
        handle: &Handle,
    ) -> Result<Arc<microtome_pipeline::Package>, Broken> {
        let slot = Arc::clone(self.open.lock().entry(package.pipeline.clone()).or_default());
        let mut open = slot.lock().await;
        if let Some(known) = open.upgrade() {
            return Ok(known);
        }
        let folder = self.folder.join(package.pipeline.as_str());
        let there = folder.clone();
        let known = blocking(move || {
            if !there.is_dir() {
                return Ok(None);
            }
            // The modification time records the last use.
            fs::File::open(&there)?.set_modified(SystemTime::now())?;
            Ok(microtome_pipeline::Package::open(&there).ok())
        });
        let found = match known.await.map_err(|error| refused(&error))? {
            Some(known) => known,
            None => {
                let source = Input::get(node, &package.material, work, handle).await?;
                let unpacked = blocking(move || {
                    source.prove()?;
                    clear(&folder)?;
                    Ok(unpack(source.path(), &folder, &UnpackLimits::default()))
                });
                unpacked.await.map_err(|error| refused(&error))?.map_err(broken)?
            }
        };
        let found = Arc::new(found);
        *open = Arc::downgrade(&found);
        Ok(found)
    }

    /// Removes packages that have been unused for too long or whose pipeline was deleted.
    pub(super) async fn tidy(&self, cluster: &Cluster, runs: &Runs) {
        let folder = self.folder.clone();
        let all = blocking(move || {
            let all = fs::read_dir(folder)?.collect::<io::Result<Vec<_>>>()?;
            Ok(all.iter().map(|entry| (entry.path(), is_old(entry))).collect::<Vec<_>>())
        });
        for (folder, is_old) in all.await.unwrap_or_default() {
            let Some(id) = id_of(&folder) else { continue };
            let is_gone = || async {
                let asked = cluster.pipeline(id.as_str()).await;
                asked.is_err_and(|error| error.code() == Some(Code::NotFound))
            };
            if !is_old && !is_gone().await {
                continue;
            }
            let slot = Arc::clone(self.open.lock().entry(id).or_default());
            let Some(_open) = slot.try_lock().ok().filter(|open| open.strong_count() == 0) else { continue };
            if let Ok(package) = microtome_pipeline::Package::open(&folder)
                && package.manifest.image.is_some()
                && let Err(error) = runs.sandbox(package.manifest.kind).await.forget(&package).await
            {
                // Only the package refers to the image, so keep both until the image can be removed.
                tracing::warn!(%error, folder = %folder.display(), "cannot remove an unused container image");
                continue;
            }
            let removed = folder.clone();
            if let Err(error) = blocking(move || clear(&removed)).await {
                tracing::warn!(%error, folder = %folder.display(), "cannot remove an unused package");
            }
        }
    }
}

fn id_of(folder: &Path) -> Option<PipelineId> {
    folder.file_name()?.to_str()?.parse().ok()
}

fn is_old(entry: &fs::DirEntry) -> bool {
    let used_at = entry.metadata().and_then(|about| about.modified()).ok();
    used_at.and_then(|at| at.elapsed().ok()).is_some_and(|unused| unused >= UNUSED_FOR)
}

/// Executes an `install` run: unpacks the package temporarily and returns its manifest and parameter schema.
pub(super) async fn examine(inputs: Vec<Input>, folder: &Path) -> Result<Made, Broken> {
    let package = inputs.into_iter().next().ok_or_else(|| Broken::failed("the run has no input"))?;
    let folder = folder.join("package");
    let unpacked = blocking(move || {
        if let Some(parent) = folder.parent() {
            fs::create_dir_all(parent)?;
        }
        package.prove()?;
        Ok(unpack(package.path(), &folder, &UnpackLimits::default()))
    });
    let package = unpacked.await.map_err(|error| refused(&error))?.map_err(broken)?;
    let found = Installed { manifest: package.manifest, form: package.form };
    let result = serde_json::to_value(found).map_err(|error| Broken::failed(error.to_string()))?;
    Ok(Made { result, files: Vec::new(), logs: Tails::default() })
}

fn refused(error: &io::Error) -> Broken {
    Broken::Refused(format!("cannot unpack the package on this node: {error}"))
}

fn broken(error: PackageError) -> Broken {
    match error {
        PackageError::Refused(reason) => Broken::failed(reason),
        error @ PackageError::Machine { .. } => Broken::Refused(format!("cannot unpack the package on this node: {error}")),
    }
}

//! Keeps the layers of pipelines unpacked, so that each is sent to a node only once.

use super::{
    RunExecutor,
    attempt_state::AttemptHandle,
    cache_folder::{self, UNUSED_TTL, mark_used},
    error::AttemptError,
    input::LocalInput,
    input_folder::link,
};
use crate::spawn_helpers::blocking;
use microtome_pipeline::{PackageError, UnpackLimits, remove_tree, unpack_layer};
use microtome_proto::{Code, MaterialId, pipeline::Kind};
use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::Arc,
};
use tokio::sync::OwnedRwLockReadGuard;

/// Names in a layer's folder. Each appears only when it is complete and durable.
const ENVIRONMENT: &str = "environment";
const IMAGE: &str = "image.tar";

/// An unpacked environment or an OCI archive. It stays until this is dropped.
pub(super) struct CachedLayer {
    pub(super) path: PathBuf,
    _in_use: OwnedRwLockReadGuard<()>,
}

pub(super) async fn get(
    runs: &RunExecutor,
    id: &MaterialId,
    kind: Kind,
    work: &Path,
    handle: &AttemptHandle,
) -> Result<CachedLayer, AttemptError> {
    let io_error =
        |error: io::Error| AttemptError::Rejected(format!("cannot unpack the environment on this node: {error}"));
    let (folder, lock) = runs.layers.entry(id.as_str());
    let path = folder.join(if kind == Kind::Container { IMAGE } else { ENVIRONMENT });
    let is_cached = async || {
        let (folder, path) = (folder.clone(), path.clone());
        blocking(move || mark_used(&folder).map(|()| path.exists())).await.map_err(io_error)
    };
    let in_use = Arc::clone(&lock).read_owned().await;
    if is_cached().await? {
        return Ok(CachedLayer { path, _in_use: in_use });
    }
    drop(in_use);
    // A run that fills the folder keeps the lock until it ends, so a second one must not queue up as a writer.
    let _one_at_a_time = runs.layer_fetch.lock().await;
    let in_use = Arc::clone(&lock).read_owned().await;
    if is_cached().await? {
        return Ok(CachedLayer { path, _in_use: in_use });
    }
    drop(in_use);
    let filling = lock.write_owned().await;
    let source = LocalInput::get(&runs.store, id, work, handle).await?;
    handle.set_label("unpacking the environment");
    let target = path.clone();
    // The thread keeps the lock even if the attempt is stopped.
    let unpacking = blocking(move || {
        source.verify()?;
        remove_tree(&folder)?;
        fs::create_dir(&folder)?;
        let unpacked = match kind {
            Kind::Container => store_image(source.path(), &target).map(Ok)?,
            _ => unpack_layer(source.path(), &target, &UnpackLimits::default()),
        };
        Ok(unpacked.map(|()| filling))
    });
    match unpacking.await.map_err(io_error)? {
        Ok(filled) => Ok(CachedLayer { path, _in_use: filled.downgrade() }),
        Err(PackageError::Invalid(reason)) => {
            Err(AttemptError::failed(format!("its environment is invalid: {reason}")))
        }
        Err(PackageError::Io { source, .. }) => Err(io_error(source)),
    }
}

fn store_image(source: &Path, target: &Path) -> io::Result<()> {
    let new = target.with_extension("new");
    link(source, &new)?;
    File::open(&new)?.sync_all()?;
    fs::rename(new, target)
}

/// Removes layers that were deleted or are unused. If the disk is full, removes all that no run is using.
pub(super) async fn clean_up(runs: &Arc<RunExecutor>) {
    let owner = Arc::clone(runs);
    for (name, unused) in blocking(move || Ok(owner.layers.entries())).await.unwrap_or_default() {
        let Ok(id) = name.parse::<MaterialId>() else { continue };
        let is_gone = async || {
            runs.store
                .client
                .material(&id)
                .await
                .is_err_and(|error| matches!(error.code(), Some(Code::NotFound | Code::Gone)))
        };
        if unused < UNUSED_TTL && !runs.store.space.is_full() && !is_gone().await {
            continue;
        }
        let (folder, lock) = runs.layers.entry(&name);
        let Ok(_removing) = lock.try_write() else { continue };
        let image = folder.join(IMAGE);
        if image.exists()
            && let Err(error) = runs.sandbox(Kind::Container).await.remove_image(&image).await
        {
            tracing::warn!(%error, folder = %folder.display(), "cannot remove an unused container image");
            continue;
        }
        cache_folder::remove(folder).await;
    }
}

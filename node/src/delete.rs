//! Deletes the local data of a material.
//!
//! A node never decides this alone: the cluster state must say that the material is deleted or that the replica is
//! surplus. Replicas that the state does not know are kept, because the state may have been restored from an older
//! backup.

use crate::{ReplicaStore, blobs::RemoveOutcome, clone::Clones, spawn_helpers::blocking, upload::Uploads};
use microtome_proto::{Generation, MaterialId};
use std::{
    io,
    sync::{Arc, atomic::Ordering},
};

/// Deletes an incomplete clone or upload if its generation is at most `generation`. A transfer that completes first is
/// kept. With `keeps_upload`, only clones are deleted.
pub(crate) async fn delete_incomplete(
    store: &Arc<ReplicaStore>,
    material: &MaterialId,
    generation: Generation,
    keeps_upload: bool,
) -> io::Result<()> {
    if keeps_upload {
        Clones::abort(store, material, generation).await?;
    } else {
        abort_transfers(store, material, generation).await?;
    }
    store.empty_trash();
    Ok(())
}

/// Deletes a complete or incomplete replica if its generation is at most `generation`. A complete replica whose hash
/// differs from `blake3` belongs to another material and is kept.
pub(crate) async fn delete_replica(
    store: &Arc<ReplicaStore>,
    material: &MaterialId,
    generation: Generation,
    blake3: Option<&str>,
) -> io::Result<()> {
    abort_transfers(store, material, generation).await?;
    let (owner, id, blake3) = (Arc::clone(store), material.clone(), blake3.map(str::to_owned));
    let removed = blocking(move || owner.blobs.remove(&id, generation, blake3.as_deref()));
    match removed.await? {
        RemoveOutcome::Deleted => tracing::info!(%material, "deleted replica"),
        // The next inventory reports the replica under its new id.
        RemoveOutcome::HashMismatch => store.inventory_outdated.store(true, Ordering::Relaxed),
        RemoveOutcome::Absent | RemoveOutcome::Newer => {}
    }
    store.empty_trash();
    Ok(())
}

async fn abort_transfers(store: &Arc<ReplicaStore>, material: &MaterialId, generation: Generation) -> io::Result<()> {
    Uploads::abort(store, material, generation).await?;
    Clones::abort(store, material, generation).await
}

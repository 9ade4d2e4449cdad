//! Deletes the local data of a material.
//!
//! A node never decides this alone: the cluster state must say that the material is deleted or that the replica is
//! surplus. Replicas that the state does not know are kept, because the state may have been restored from an older
//! backup.

use super::{Transfers, clone::Clones, upload::Uploads};
use crate::{spawn_helpers::blocking, storage::blobs::RemoveOutcome};
use microtome_proto::{Generation, MaterialId};
use std::{
    io,
    sync::{Arc, atomic::Ordering},
};

/// Deletes an incomplete clone or upload if its generation is at most `generation`. A transfer that completes first is
/// kept. With `keeps_upload`, only clones are deleted.
pub(crate) async fn delete_incomplete(
    transfers: &Arc<Transfers>,
    material: &MaterialId,
    generation: Generation,
    keeps_upload: bool,
) -> io::Result<()> {
    if keeps_upload {
        Clones::abort(transfers, material, generation).await?;
    } else {
        abort_transfers(transfers, material, generation).await?;
    }
    transfers.store.empty_trash();
    Ok(())
}

/// Deletes a complete or incomplete replica if its generation is at most `generation`. A complete replica whose hash
/// differs from `blake3` belongs to another material and is kept.
pub(crate) async fn delete_replica(
    transfers: &Arc<Transfers>,
    material: &MaterialId,
    generation: Generation,
    blake3: Option<&str>,
) -> io::Result<()> {
    abort_transfers(transfers, material, generation).await?;
    let (owner, id, blake3) = (Arc::clone(transfers), material.clone(), blake3.map(str::to_owned));
    let removed = blocking(move || owner.store.blobs.remove(&id, generation, blake3.as_deref()));
    match removed.await? {
        RemoveOutcome::Deleted => tracing::info!(%material, "deleted replica"),
        // The next inventory reports the replica under its new id.
        RemoveOutcome::HashMismatch => transfers.store.inventory_outdated.store(true, Ordering::Relaxed),
        RemoveOutcome::Absent | RemoveOutcome::Newer => {}
    }
    transfers.store.empty_trash();
    Ok(())
}

async fn abort_transfers(transfers: &Arc<Transfers>, material: &MaterialId, generation: Generation) -> io::Result<()> {
    Uploads::abort(transfers, material, generation).await?;
    Clones::abort(transfers, material, generation).await
}

/// Ends the transfers to failed disks. The coordinators learn of it from the inventory, and assign them again.
pub(crate) async fn abort_on_detached_disks(transfers: Arc<Transfers>) {
    for lost in transfers.uploads.on_detached_disks().into_iter().chain(transfers.clones.on_detached_disks()) {
        // It does not touch the disk.
        let _ = abort_transfers(&transfers, &lost.material, lost.generation).await;
    }
    transfers.store.inventory_outdated.store(true, Ordering::Relaxed);
}

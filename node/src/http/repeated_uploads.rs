//! Internal routes with which the leader settles an upload that continues an earlier one.

use super::reservations_and_replicas::require_replica;
use crate::{
    node::Node,
    pixels::{BlockingReader, hash_range},
    spawn_helpers::{blocking, in_task},
    storage::{blobs::Blob, disk},
    transfers::delete::delete_incomplete,
};
use axum::extract::State;
use microtome_incoming_http::extract::{Json, Path};
use microtome_proto::{
    Code, Generation, MaterialId, Problem,
    internal::{InventoryEntry, LostMaterial, ReplicaContents},
    media_type::is_slide_archive,
};
use microtome_slide::{ReadAt, Slide, SlideArchive, SlideError};
use std::{io, sync::Arc};

/// Gives a replica's bytes to a material that has lost them.
pub(super) async fn add_twin(
    State(node): State<Arc<Node>>,
    Path(id): Path<MaterialId>,
    Json(lost): Json<LostMaterial>,
) -> Result<axum::Json<InventoryEntry>, Problem> {
    let is_fit = |blob: &Blob| blob.manifest().blake3 == lost.blake3 && !blob.is_damaged();
    let Some((disk, blob)) = node.store.blobs.copies(&id).into_iter().find(|(_, blob)| is_fit(blob)) else {
        return Err(Problem::new(Code::Conflict, format!("this node has no intact replica of {id} with that hash")));
    };
    let tasks = node.store.tasks.clone();
    let publish = async move {
        let material = lost.material.clone();
        delete_incomplete(&node.transfers, &material, Generation(u64::MAX), false).await?;
        let _no_transfer = node.transfers.clones.lock_changes(&material).await;
        if node.transfers.clones.is_in_progress(&material) {
            return Err(io::Error::other("a clone of it has just begun"));
        }
        let twin = blocking(move || disk.blobs.publish_twin(&blob, lost)).await?;
        if node.store.blobs.copies(&material).len() > 1 {
            node.store.blobs.may_have_duplicates.notify_one();
        }
        node.store.empty_trash();
        Ok(axum::Json(twin.inventory_entry()))
    };
    in_task(&tasks, async move { publish.await.map_err(|error| disk::problem(&error)) }).await
}

pub(super) async fn contents(
    State(node): State<Arc<Node>>,
    Path((id, len)): Path<(MaterialId, u64)>,
) -> Result<axum::Json<ReplicaContents>, Problem> {
    let blob = require_replica(&node, &id)?;
    blocking(move || read_contents(blob, len)).await.map(axum::Json).map_err(|error| disk::problem(&error))
}

fn read_contents(blob: Arc<Blob>, len: u64) -> io::Result<ReplicaContents> {
    let is_archive = is_slide_archive(&blob.manifest().replica.media_type);
    let source = Arc::new(BlockingReader(blob));
    let mut contents = ReplicaContents::default();
    if is_archive && let Some(archive) = if_valid(SlideArchive::open(&*source))? {
        for bytes in archive.files().values() {
            contents.hashes.insert(hash_range(&*source, bytes.clone())?);
        }
    } else {
        contents.hashes.insert(hash_range(&*source, 0..len.min(source.len()))?);
    }
    if let Some(slide) = if_valid(Slide::open(source))? {
        contents.levels = slide.levels().iter().map(|level| [level.width, level.height]).collect();
    }
    Ok(contents)
}

/// An error of the disk says nothing about the file.
fn if_valid<T>(opened: Result<T, SlideError>) -> io::Result<Option<T>> {
    match opened {
        Err(SlideError::Io(error)) if error.kind() != io::ErrorKind::UnexpectedEof => Err(error),
        opened => Ok(opened.ok()),
    }
}

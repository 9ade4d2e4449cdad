//! Internal routes through which the leader uses the archives.

use crate::{archive::ArchiveWrites, pixel_route_state::PixelService};
use axum::{
    Router,
    extract::State,
    http::StatusCode,
    routing::{get, put},
};
use bytes::Bytes;
use microtome_proto::{
    MaterialId, Problem,
    archive::{ArchiveListing, Preview},
    internal::{ArchiveManifest, ArchiveProgress},
    recovery::PageAfter,
};
use microtome_server::extract::{Json, Path, Query};
use std::sync::Arc;

type ArchiveState = (Arc<PixelService>, Arc<ArchiveWrites>);

pub(super) fn routes<S>(pixels: &Arc<PixelService>) -> Router<S> {
    Router::new()
        .route("/internal/v1/archives/{name}", get(list))
        .route("/internal/v1/archives/{name}/{id}", put(write).get(manifest).delete(delete))
        .route("/internal/v1/archives/{name}/{id}/{preview}", get(preview))
        .with_state((Arc::clone(pixels), Arc::default()))
}

async fn list(
    State((pixels, _)): State<ArchiveState>,
    Path(name): Path<String>,
    Query(PageAfter { after }): Query<PageAfter>,
) -> Result<axum::Json<ArchiveListing>, Problem> {
    Ok(axum::Json(pixels.store.archives.open(&name).await?.materials(after).await?))
}

async fn write(
    State((pixels, writes)): State<ArchiveState>,
    Path((name, _)): Path<(String, MaterialId)>,
    Json(manifest): Json<ArchiveManifest>,
) -> axum::Json<ArchiveProgress> {
    axum::Json(writes.request(&pixels, name, manifest).await)
}

async fn manifest(
    State((pixels, _)): State<ArchiveState>,
    Path((name, id)): Path<(String, MaterialId)>,
) -> Result<axum::Json<ArchiveManifest>, Problem> {
    Ok(axum::Json(pixels.store.archives.open(&name).await?.manifest(&id).await?))
}

async fn delete(
    State((pixels, _)): State<ArchiveState>,
    Path((name, id)): Path<(String, MaterialId)>,
) -> Result<StatusCode, Problem> {
    pixels.store.archives.open(&name).await?.delete(&id).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn preview(
    State((pixels, _)): State<ArchiveState>,
    Path((name, id, preview)): Path<(String, MaterialId, Preview)>,
) -> Result<Bytes, Problem> {
    Ok(pixels.store.archives.open(&name).await?.preview(&id, preview).await?)
}

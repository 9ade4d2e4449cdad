//! Internal routes through which the leader uses the archives.

use crate::{archive::ArchiveJobs, pixel_route_state::PixelService};
use axum::{
    Router,
    extract::State,
    http::StatusCode,
    routing::{get, put},
};
use bytes::Bytes;
use microtome_proto::{
    Code, MaterialId, Problem,
    archive::{ArchiveListing, Preview},
    internal::{ArchiveDeletion, ArchiveJob, ArchiveJobState, ArchiveProbe, ExpectedArchive, VersionedManifest},
    recovery::PageAfter,
};
use microtome_server::extract::{Json, Path, Query};
use std::sync::Arc;

type ArchiveState = (Arc<PixelService>, Arc<ArchiveJobs>);

pub(super) fn routes<S>(pixels: &Arc<PixelService>) -> Router<S> {
    Router::new()
        .route("/internal/v1/archives/{name}", get(list).post(probe))
        // Older nodes have only PUT, and take every job for a plain write.
        .route(
            "/internal/v1/archives/{name}/{id}",
            put(run_job).post(run_job).head(require_copies).get(manifest).delete(delete),
        )
        .route("/internal/v1/archives/{name}/{id}/{preview}", get(preview))
        .with_state((Arc::clone(pixels), Arc::default()))
}

async fn list(
    State((pixels, _)): State<ArchiveState>,
    Path(name): Path<String>,
    Query(PageAfter { after }): Query<PageAfter>,
) -> Result<axum::Json<ArchiveListing>, Problem> {
    Ok(axum::Json(pixels.store.archives.materials(&name, after.as_ref()).await?))
}

async fn probe(
    State((pixels, _)): State<ArchiveState>,
    Path(name): Path<String>,
    Json(expected): Json<ExpectedArchive>,
) -> Result<axum::Json<ArchiveProbe>, Problem> {
    let probe = Arc::clone(&pixels.store).probe_archive(name, expected).await;
    probe.map(axum::Json).map_err(|error| Problem::new(Code::ArchiveUnavailable, error.to_string()))
}

async fn run_job(
    State((pixels, jobs)): State<ArchiveState>,
    Path((name, _)): Path<(String, MaterialId)>,
    Json(job): Json<ArchiveJob>,
) -> axum::Json<ArchiveJobState> {
    axum::Json(jobs.request(&pixels, name, job).await)
}

async fn require_copies(
    State((pixels, _)): State<ArchiveState>,
    Path((name, id)): Path<(String, MaterialId)>,
) -> Result<(), Problem> {
    Ok(pixels.store.archives.require_copies(&name, &id).await?)
}

async fn manifest(
    State((pixels, _)): State<ArchiveState>,
    Path((name, id)): Path<(String, MaterialId)>,
) -> Result<axum::Json<VersionedManifest>, Problem> {
    Ok(axum::Json(pixels.store.archives.manifest(&name, &id).await?))
}

async fn delete(
    State((pixels, _)): State<ArchiveState>,
    Path((name, id)): Path<(String, MaterialId)>,
    Query(deletion): Query<ArchiveDeletion>,
) -> Result<StatusCode, Problem> {
    pixels.store.delete_from_archive(&name, &id, deletion).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn preview(
    State((pixels, _)): State<ArchiveState>,
    Path((name, id, preview)): Path<(String, MaterialId, Preview)>,
) -> Result<Bytes, Problem> {
    Ok(pixels.store.archives.preview(&name, &id, preview).await?)
}

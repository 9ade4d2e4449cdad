//! Internal routes through which the leader uses the archives.

use crate::{
    archive::{ArchiveJobs, Archives},
    node::Node,
};
use axum::{
    Router,
    extract::State,
    http::StatusCode,
    routing::{get, put},
};
use bytes::Bytes;
use microtome_incoming_http::extract::{Json, Path, Query};
use microtome_proto::{
    Code, MaterialId, Problem,
    archive::{ArchiveListing, Preview},
    internal::{ArchiveDeletion, ArchiveJob, ArchiveJobState, ArchiveProbe, ExpectedArchive, VersionedManifest},
    recovery::PageAfter,
};
use std::sync::Arc;

type ArchiveState = (Arc<Archives>, Arc<ArchiveJobs>);

pub(super) fn routes<S>(node: &Node) -> Router<S> {
    Router::new()
        .route("/internal/v1/archives/{name}", get(list).post(probe))
        // Coordinators of version 0.9.0 send some jobs with PUT.
        .route(
            "/internal/v1/archives/{name}/{id}",
            put(run_job).post(run_job).head(require_copies).get(manifest).delete(delete),
        )
        .route("/internal/v1/archives/{name}/{id}/{preview}", get(preview))
        .with_state((Arc::clone(&node.archives), ArchiveJobs::new(&node.archives, &node.pixels)))
}

async fn list(
    State((archives, _)): State<ArchiveState>,
    Path(name): Path<String>,
    Query(PageAfter { after }): Query<PageAfter>,
) -> Result<axum::Json<ArchiveListing>, Problem> {
    Ok(axum::Json(archives.materials(&name, after.as_ref()).await?))
}

async fn probe(
    State((archives, _)): State<ArchiveState>,
    Path(name): Path<String>,
    Json(expected): Json<ExpectedArchive>,
) -> Result<axum::Json<ArchiveProbe>, Problem> {
    let probe = archives.probe(name, expected).await;
    probe.map(axum::Json).map_err(|error| Problem::new(Code::ArchiveUnavailable, error.to_string()))
}

async fn run_job(
    State((_, jobs)): State<ArchiveState>,
    Path((name, _)): Path<(String, MaterialId)>,
    Json(job): Json<ArchiveJob>,
) -> axum::Json<ArchiveJobState> {
    axum::Json(jobs.request(name, job).await)
}

async fn require_copies(
    State((archives, _)): State<ArchiveState>,
    Path((name, id)): Path<(String, MaterialId)>,
) -> Result<(), Problem> {
    Ok(archives.require_copies(&name, &id).await?)
}

async fn manifest(
    State((archives, _)): State<ArchiveState>,
    Path((name, id)): Path<(String, MaterialId)>,
) -> Result<axum::Json<VersionedManifest>, Problem> {
    Ok(axum::Json(archives.manifest(&name, &id).await?))
}

async fn delete(
    State((archives, _)): State<ArchiveState>,
    Path((name, id)): Path<(String, MaterialId)>,
    Query(deletion): Query<ArchiveDeletion>,
) -> Result<StatusCode, Problem> {
    archives.delete(&name, &id, deletion).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn preview(
    State((archives, _)): State<ArchiveState>,
    Path((name, id, preview)): Path<(String, MaterialId, Preview)>,
) -> Result<Bytes, Problem> {
    Ok(archives.preview(&name, &id, preview).await?)
}

//! Internal routes for reserving uploads and reading replicas.

use super::{file, replica_body::ReaderKind, uploads::set_expires};
use crate::{
    node::Node,
    replicas::surplus,
    sources::hashes::Hashes,
    spawn_helpers::{blocking, in_task},
    storage::{
        blobs::{Blob, hash_tree},
        disk,
    },
    transfers::{clone::Clones, upload::Uploads},
};
use axum::{
    body::Body,
    extract::State,
    http::{HeaderMap, HeaderValue, Method, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use futures_util::{StreamExt as _, future::join_all, stream};
use microtome_incoming_http::extract::{Json, Path, Query};
use microtome_proto::{
    Code, MaterialId, Problem, Timestamp,
    intake::ScanReport,
    internal::{CombinedCalls, Inspection, Reserve},
};
use std::sync::Arc;

/// Leaves per body chunk (1 MiB).
const LEAVES_PER_CHUNK: u64 = (1 << 20) / hash_tree::LEAF_LEN;

/// Reserves disk space for an upload.
pub(super) async fn reserve(State(node): State<Arc<Node>>, Json(reserve): Json<Reserve>) -> Result<Response, Problem> {
    let owner = Arc::clone(&node);
    let expires_at = in_task(&node.store.tasks, async move { reserve_one(&owner, reserve).await }).await?;
    let mut response = StatusCode::NO_CONTENT.into_response();
    set_expires(&mut response, expires_at);
    Ok(response)
}

/// Like [`reserve`], for several uploads.
pub(super) async fn reserve_combined(
    State(node): State<Arc<Node>>,
    Json(CombinedCalls { calls }): Json<CombinedCalls<Reserve>>,
) -> Result<axum::Json<Vec<Result<Option<String>, Problem>>>, Problem> {
    let owner = Arc::clone(&node);
    let reserving = async move { Ok(join_all(calls.into_iter().map(|reserve| reserve_one(&owner, reserve))).await) };
    let results = in_task(&node.store.tasks, reserving).await?.into_iter();
    Ok(axum::Json(results.map(|result| Ok(result?.map(Timestamp::to_http_date))).collect()))
}

/// Returns when the upload expires.
async fn reserve_one(node: &Arc<Node>, reserve: Reserve) -> Result<Option<Timestamp>, Problem> {
    if node.store.stop.is_cancelled() {
        return Err(Problem::new(Code::NotReady, "the node is stopping"));
    }
    let is_hash = |hash: &String| crate::storage::blobs::parse_hash(hash).is_some();
    if !reserve.blake3.as_ref().is_none_or(is_hash) {
        return Err(Problem::new(Code::BadRequest, "'blake3' is not 64 hexadecimal digits"));
    }
    if reserve.follows.is_some() {
        return Clones::reserve_second_copy(&node.transfers, reserve).await.map(|()| None);
    }
    let id = reserve.material.clone();
    Uploads::reserve(&node.transfers, reserve).await?;
    Ok(node.transfers.uploads.get(&id).and_then(|upload| upload.expires_at(&node.transfers)))
}

/// All leaves of the hash tree.
pub(super) async fn leaves(State(node): State<Arc<Node>>, Path(id): Path<MaterialId>) -> Result<Response, Problem> {
    // A file in a source may have got its hash just now.
    node.store.sources.expect_changes();
    let blob = require_whole(&node, &id).await?;
    let count = hash_tree::group_count(blob.len());
    let starts = (0..count).step_by(LEAVES_PER_CHUNK as usize);
    let parts = stream::iter(starts).then(move |start| {
        let blob = Arc::clone(&blob);
        blocking(move || blob.leaves(start..(start + LEAVES_PER_CHUNK).min(count)))
    });
    let mut response = Response::new(Body::from_stream(parts));
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_LENGTH, HeaderValue::from(count * hash_tree::LEAF_LEN));
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
    Ok(response)
}

/// Serves a range of the file. Never redirects, because the caller wants this node's replica.
pub(super) async fn data(
    State(node): State<Arc<Node>>,
    Path(id): Path<MaterialId>,
    method: Method,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let blob = require_whole(&node, &id).await?;
    file::range_response(&blob, &method, &headers, ReaderKind::Node).await.map_err(|error| disk::problem(&error))
}

/// Reports whether a replica is a slide that can be shown.
pub(super) async fn content(
    State(node): State<Arc<Node>>,
    Path(id): Path<MaterialId>,
) -> Result<axum::Json<Inspection>, Problem> {
    node.pixels.inspect(require_whole(&node, &id).await?).await.map(axum::Json)
}

pub(super) async fn scan(
    State(node): State<Arc<Node>>,
    Path(id): Path<MaterialId>,
) -> Result<axum::Json<ScanReport>, Problem> {
    node.pixels.scan_report(require_whole(&node, &id).await?).await.map(axum::Json)
}

/// Responds once the whole replica is read. A missing one is not `not_found`, which nodes of 0.9.0 take for success.
pub(super) async fn verify(State(node): State<Arc<Node>>, Path(id): Path<MaterialId>) -> Result<StatusCode, Problem> {
    let verified = async { surplus::verify(&node.store, require_replica(&node, &id)?).await };
    verified.await.map_err(|problem| Problem::new(Code::Conflict, problem.detail))?;
    Ok(StatusCode::NO_CONTENT)
}

pub(super) fn require_replica(node: &Node, id: &MaterialId) -> Result<Arc<Blob>, Problem> {
    node.store.blobs.get(id).ok_or_else(|| Problem::new(Code::NotFound, format!("this node has no replica of {id}")))
}

/// A file in a source will do too.
async fn require_whole(node: &Node, id: &MaterialId) -> Result<Arc<Blob>, Problem> {
    node.store.open(id).await?.map_or_else(|| require_replica(node, id), Ok)
}

#[derive(serde::Deserialize)]
pub(super) struct HashesQuery {
    blake3: String,
}

/// The hashes of a file in a source, if the node has them.
pub(super) async fn hashes(
    State(node): State<Arc<Node>>,
    Query(query): Query<HashesQuery>,
) -> Result<Vec<u8>, Problem> {
    let stored = blocking(move || Hashes::stored_bytes(&node.store.sources.hashes_of(&query.blake3)?)).await;
    stored.map_err(|_| Problem::new(Code::NotFound, "this node lacks these hashes"))
}

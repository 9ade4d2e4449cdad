//! `/v1/materials/{id}/shapes`: the shapes of a GeoJSON file, by place.

use super::{ImageRequestError, check_read, reply, require_replica};
use crate::{node::Node, pixels::Indexing};
use axum::{
    Json,
    extract::{OriginalUri, State},
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use microtome_annotation::ShapeIndex;
use microtome_incoming_http::extract::{Path, Query};
use microtome_proto::shapes::{ShapeAtPlace, ShapePlace, ShapeProgress, ShapeWindow, WINDOW_TYPE};
use std::sync::Arc;

pub(super) async fn counts(
    State(node): State<Arc<Node>>,
    Path(id): Path<String>,
    OriginalUri(uri): OriginalUri,
) -> Response {
    reply(&node, &uri, answer(&node, &id, |index| Json(index.counts().clone())).await).await
}

pub(super) async fn window(
    State(node): State<Arc<Node>>,
    Path(id): Path<String>,
    Query(window): Query<ShapeWindow>,
    OriginalUri(uri): OriginalUri,
) -> Response {
    let encode = move |index: &ShapeIndex| ([(header::CONTENT_TYPE, WINDOW_TYPE)], index.window(window));
    reply(&node, &uri, answer(&node, &id, encode).await).await
}

pub(super) async fn at(
    State(node): State<Arc<Node>>,
    Path(id): Path<String>,
    Query(place): Query<ShapePlace>,
    OriginalUri(uri): OriginalUri,
) -> Response {
    let find = move |index: &ShapeIndex| {
        let mut found = ShapeAtPlace::default();
        found.shape = index.shape_at(place);
        Json(found)
    };
    reply(&node, &uri, answer(&node, &id, find).await).await
}

async fn answer<T: IntoResponse + Send + 'static>(
    node: &Arc<Node>,
    id: &str,
    ask: impl FnOnce(&ShapeIndex) -> T + Send + 'static,
) -> Result<Response, ImageRequestError> {
    let blob = require_replica(node, id)?;
    let material = blob.manifest().replica.material.clone();
    let owner = Arc::downgrade(node);
    let is_stored = move || {
        let Some(node) = owner.upgrade() else { return false };
        node.store.blobs.get(&material).is_some() || node.store.sources.get(&material).is_some()
    };
    let mut response = match check_read(&blob, node.pixels.shapes.get(&blob, &node.store.stop, is_stored).await)? {
        Indexing::Done(index) => node.pixels.compute(&blob, move || ask(&index)).await?.into_response(),
        Indexing::Reading { percent } => {
            let mut progress = ShapeProgress::default();
            progress.percent = percent;
            (StatusCode::ACCEPTED, Json(progress)).into_response()
        }
    };
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    Ok(response)
}

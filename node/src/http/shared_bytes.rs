//! A file's bytes for the user of a share. Links and S3 both read through here, so both obey the share's policy.

use super::{file::respond_with_range, replica_body};
use crate::{
    node::Node,
    storage::{blobs::Blob, disk},
};
use axum::{
    body::Body,
    extract::State,
    http::{Extensions, HeaderMap, Method, request::Parts},
    response::Response,
};
use futures_util::{StreamExt as _, stream};
use microtome_incoming_http::{ClientIp, extract::Path};
use microtome_proto::{
    Code, MaterialId, Problem, Timestamp,
    internal::{AccessKind, DetailedAccess, MaterialAccess, SharedMaterial, SharedPath, SlidePart, timer::Timer},
    redaction::Redaction,
};
use std::{ops::Range, sync::Arc};

/// How often a running download checks that its share still works.
const RECHECK_INTERVAL: Timer = Timer::from_secs(10).in_tests_of("links", 1);

/// Responds to a request's preconditions and range.
pub(super) async fn respond(
    node: &Node,
    blob: Arc<Blob>,
    hide: Redaction,
    etag: &str,
    method: &Method,
    headers: &HeaderMap,
) -> Result<Response, Problem> {
    let overlay = node.pixels.overlay(&blob, hide).await?;
    let has = |range: &Range<u64>| blob.has(range);
    let body = |range| replica_body::shared_body(Arc::clone(&blob), overlay, range);
    respond_with_range(blob.len(), format!("\"{etag}\""), method, headers, has, body).await.map_err(|error| {
        match error.kind() {
            // Incomplete, damaged or just deleted. Another replica may do.
            std::io::ErrorKind::NotFound | std::io::ErrorKind::InvalidData => {
                Problem::new(Code::Unavailable, disk::problem(&error).detail)
            }
            _ => disk::problem(&error),
        }
    })
}

/// `GET /internal/v1/blobs/{id}/shared/{hide}`, for a node that serves an S3 request and has no replica.
pub(super) async fn for_node(
    State(node): State<Arc<Node>>,
    Path((id, hide)): Path<(MaterialId, Redaction)>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    node.store.open(&id).await?;
    let missing = || Problem::new(Code::NotFound, format!("this node has no replica of {id}"));
    respond(&node, node.transfers.readable(&id).ok_or_else(missing)?, hide, "", &Method::GET, &headers).await
}

/// Writes a read down for the audit log. After an error it must not be served.
pub(super) async fn record_access(
    node: &Node,
    shared: &SharedMaterial,
    kind: AccessKind,
    part: Option<SlidePart>,
    request: &Extensions,
) -> Result<(), Problem> {
    let address = request.get().map(|ClientIp(ip)| ip.to_string()).unwrap_or_default();
    let by = shared.share.to_string();
    let access =
        MaterialAccess { material: shared.material.clone(), kind, by, user: None, address, at: Timestamp::now() };
    Box::pin(node.accesses.record(DetailedAccess { access, part })).await
}

/// Records a download, and ends it if its link ends.
pub(super) async fn download_by_link(
    node: &Node,
    link: &SharedPath,
    shared: &SharedMaterial,
    request: &Parts,
    response: Response,
) -> Result<Response, Problem> {
    if request.method == Method::HEAD {
        return Ok(response);
    }
    record_access(node, shared, AccessKind::Download, None, &request.extensions).await?;
    let checked = Arc::new((node.store.client.clone(), link.clone(), shared.etag.clone()));
    let is_revoked = move || {
        let checked = Arc::clone(&checked);
        async move {
            let (client, link, etag) = &*checked;
            // The ETag changes with the file and with the policy.
            let found = client.resolve_share(link).await;
            found.map_or_else(
                |error| error.code() == Some(Code::TokenRevoked),
                |found| found.is_none_or(|found| found.etag != *etag),
            )
        }
    };
    Ok(response.map(|body| until_revoked(body, is_revoked)))
}

/// Ends a download when `is_revoked` says so. That must be false while no coordinator is reachable, so that an election
/// does not end downloads.
pub(super) fn until_revoked<F: Future<Output = bool> + Send>(
    body: Body,
    is_revoked: impl Fn() -> F + Send + 'static,
) -> Body {
    let revoked = async move {
        loop {
            tokio::time::sleep(RECHECK_INTERVAL.get()).await;
            let check = is_revoked();
            if check.await {
                break;
            }
        }
    };
    let mut chunks = body.into_data_stream().take_until(Box::pin(revoked));
    // Without an error, a body of unknown length would pass for complete.
    Body::from_stream(stream::poll_fn(move |context| {
        chunks
            .poll_next_unpin(context)
            .map(|chunk| chunk.or_else(|| chunks.take_result().map(|()| Err(axum::Error::new("the share has ended")))))
    }))
}

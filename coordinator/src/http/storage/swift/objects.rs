//! Reading, writing and deleting Swift objects.

use super::{SwiftRequest, SwiftState, checksum::Md5Check, select_headers, space_path};
use crate::http::{
    storage::relay::OriginalClient,
    validate::{bad_request, digits},
};
use axum::{
    body::Body,
    extract::State,
    http::{HeaderName, Method, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::extract::Path;
use microtome_proto::{Code, Problem, text::percent_encoded};
use std::time::Duration;

const NODE_TIMEOUT: Duration = Duration::from_secs(20);
/// Headers of a download that are passed from the node to the client.
const DOWNLOAD_HEADERS: [HeaderName; 8] = [
    header::ACCEPT_RANGES,
    header::CONTENT_DISPOSITION,
    header::CONTENT_LENGTH,
    header::CONTENT_RANGE,
    header::CONTENT_SECURITY_POLICY,
    header::CONTENT_TYPE,
    header::LAST_MODIFIED,
    header::X_CONTENT_TYPE_OPTIONS,
];

/// Proxies the file. After a redirect, the client would take the node's ETag (BLAKE3) for a wrong MD5.
pub(super) async fn get(
    State(state): State<SwiftState>,
    request: SwiftRequest,
    Path((container, object)): Path<(String, String)>,
) -> Result<Response, Problem> {
    let unavailable = || Problem::new(Code::Unavailable, format!("the node that stores '{object}' does not respond"));
    let redirect = request.get(&file_path(&container, &object)).await?;
    let url = redirect.headers().get(header::LOCATION).and_then(|url| url.to_str().ok()).ok_or_else(unavailable)?;
    // With `If-Match`, a client that resumes a download fails instead of joining two versions of a file.
    let conditions = [header::RANGE, header::IF_RANGE, header::IF_MATCH, header::IF_MODIFIED_SINCE];
    let download = state.group.peers().proxy_request(request.parts.method.clone(), url);
    let headers = select_headers(&request.parts.headers, &conditions);
    let download =
        download.headers(OriginalClient::of(&request.parts).introduce(state.group.peers(), url, headers)).send();
    let response = tokio::time::timeout(NODE_TIMEOUT, download).await.ok().and_then(Result::ok);
    let response = response.filter(|response| response.status() != StatusCode::TEMPORARY_REDIRECT);
    let response = response.ok_or_else(unavailable)?;
    let headers = select_headers(response.headers(), &DOWNLOAD_HEADERS);
    // No MD5 is stored. Swift's client requires an ETag, and skips its check if that is empty.
    Ok((response.status(), headers, [(header::ETAG, "\"\"")], Body::from_stream(response.bytes_stream()))
        .into_response())
}

pub(super) async fn put(
    request: SwiftRequest,
    Path((container, object)): Path<(String, String)>,
    body: Body,
) -> Result<Response, Problem> {
    if request
        .parts
        .uri
        .query()
        .is_some_and(|query| query.contains("multipart-manifest") || query.contains("extract-archive"))
    {
        return Err(bad_request(
            "segmented objects and archives to extract are not supported: upload each file in one request",
        ));
    }
    let mut path = file_path(&container, &object);
    if let Some(seconds) = request.header("x-delete-after") {
        path = format!("{path}?expires_in_s={}", percent_encoded(seconds));
    }
    let check = Md5Check::new(request.header("etag"), request.header("content-length").and_then(digits));
    check.verify()?;
    let mut headers = vec![header::CONTENT_LENGTH, header::CONTENT_RANGE, header::IF_NONE_MATCH];
    // Clients send an empty type to have it derived from the name.
    headers.extend(request.header("content-type").filter(|sent| !sent.is_empty()).map(|_| header::CONTENT_TYPE));
    let stored = request.send(request.native(Method::PUT, &path, &headers), check.wrap(body)).await;
    check.verify()?;
    stored.map(|_| (StatusCode::CREATED, [(header::ETAG, check.md5())]).into_response())
}

pub(super) async fn delete(
    request: SwiftRequest,
    Path((container, object)): Path<(String, String)>,
) -> Result<Response, Problem> {
    request.send(request.native(Method::DELETE, &file_path(&container, &object), &[]), Body::empty()).await
}

fn file_path(container: &str, object: &str) -> String {
    format!("{}/files/{}", space_path(container), percent_encoded(object))
}

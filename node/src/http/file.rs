//! `/v1/materials/{id}/file`: downloads the original file or a range of it.

use super::{
    preconditions::{self, PreconditionOutcome},
    range::{self, RangeRequest},
    redirect_to_replica,
    replica_body::{self, ReaderKind},
};
use crate::{
    node::Node,
    storage::{
        blobs::{Blob, not_arrived},
        disk,
    },
};
use axum::{
    body::Body,
    extract::State,
    http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri, header},
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::extract::Path;
use microtome_proto::{Code, MaterialId, Problem};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::{io, ops::Range, sync::Arc};
use tokio::io::AsyncReadExt as _;
use tokio_util::io::ReaderStream;

/// Chunk size of downloads by a check service.
const CHECK_PIECE_LEN: usize = 256 << 10;

pub(super) const NOSNIFF: (HeaderName, HeaderValue) =
    (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));

pub(super) async fn download(
    State(node): State<Arc<Node>>,
    Path(id): Path<MaterialId>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
) -> Response {
    let Some(blob) = node.transfers.readable(&id) else { return redirect_to_replica(&node, &id, &uri).await };
    serve(&node, &id, &blob, &method, &uri, &headers).await
}

/// Serves an upload that has not been accepted yet to its check service.
/// The secret in its URL stands in for a token.
pub(super) async fn serve_to_check(State(node): State<Arc<Node>>, Path(id): Path<MaterialId>, uri: Uri) -> Response {
    let secret = uri.query().unwrap_or_default().split('&').find_map(|pair| pair.strip_prefix("check="));
    let gone = || Problem::new(Code::NotFound, format!("{id} is not being checked")).into_response();
    let Some(upload) =
        node.transfers.uploads.get(&id).filter(|upload| secret.is_some_and(|secret| upload.is_checked_by(secret)))
    else {
        return gone();
    };
    let file = match tokio::fs::File::open(upload.path()).await {
        Ok(file) => file.take(upload.size()),
        Err(error) => return disk::problem(&error).into_response(),
    };
    let body = Body::from_stream(ReaderStream::with_capacity(file, CHECK_PIECE_LEN));
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static("application/octet-stream")),
        (header::CONTENT_LENGTH, HeaderValue::from(upload.size())),
        NOSNIFF,
        (header::CACHE_CONTROL, HeaderValue::from_static("no-store")),
    ];
    (headers, body).into_response()
}

/// Serves the local replica to a user.
pub(super) async fn serve(
    node: &Node,
    id: &MaterialId,
    blob: &Arc<Blob>,
    method: &Method,
    uri: &Uri,
    headers: &HeaderMap,
) -> Response {
    match range_response(blob, method, headers, ReaderKind::User).await {
        Ok(mut response) => {
            if response.status().is_success() {
                add_file_headers(&mut response, blob, uri.query().unwrap_or_default());
            }
            response
        }
        // The local data is incomplete, damaged or was just deleted. Try another node.
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidData) => {
            super::redirect::redirect_after_failure(node, id, uri, disk::problem(&error)).await
        }
        Err(error) => disk::problem(&error).into_response(),
    }
}

/// Builds the response for the request's preconditions and range.
pub(super) async fn range_response(
    blob: &Arc<Blob>,
    method: &Method,
    headers: &HeaderMap,
    reader: ReaderKind,
) -> io::Result<Response> {
    let etag = format!("\"{}\"", blob.manifest().blake3);
    let has = |range: &Range<u64>| blob.has(range);
    respond_with_range(blob.len(), etag, method, headers, has, |range| {
        replica_body::body(Arc::clone(blob), range, reader)
    })
    .await
}

/// Like [`range_response`], for any content with this length and ETag. `has` tells whether a range has arrived.
pub(super) async fn respond_with_range<F: Future<Output = io::Result<Body>>>(
    len: u64,
    etag: String,
    method: &Method,
    headers: &HeaderMap,
    has: impl FnOnce(&Range<u64>) -> bool,
    body: impl FnOnce(Range<u64>) -> F,
) -> io::Result<Response> {
    match preconditions::evaluate(headers, etag.as_bytes()) {
        PreconditionOutcome::Proceed => {}
        PreconditionOutcome::NotModified => {
            return Ok((StatusCode::NOT_MODIFIED, [(header::ETAG, etag)]).into_response());
        }
        PreconditionOutcome::Failed => {
            return Ok(preconditions::failed(&HeaderValue::try_from(etag).map_err(io::Error::other)?));
        }
    }
    // A range is defined for GET only.
    let requested = if method == Method::GET { range::from_headers(headers, len, &etag) } else { RangeRequest::Whole };
    let (status, range) = match requested {
        RangeRequest::Whole => (StatusCode::OK, 0..len),
        RangeRequest::Part(range) => (StatusCode::PARTIAL_CONTENT, range),
        RangeRequest::Unsatisfiable => {
            let problem = Problem::new(Code::RangeNotSatisfiable, format!("the file has {len} bytes"));
            return Ok(([(header::CONTENT_RANGE, format!("bytes */{len}"))], problem).into_response());
        }
    };
    if !has(&range) {
        return Err(not_arrived(&range));
    }
    let mut response = Response::new(Body::empty());
    *response.status_mut() = status;
    let response_headers = response.headers_mut();
    response_headers.insert(header::CONTENT_LENGTH, HeaderValue::from(range.end - range.start));
    response_headers.insert(header::ACCEPT_RANGES, HeaderValue::from_static("bytes"));
    response_headers.insert(header::ETAG, HeaderValue::try_from(etag).map_err(io::Error::other)?);
    if status == StatusCode::PARTIAL_CONTENT {
        let text = format!("bytes {}-{}/{len}", range.start, range.end - 1);
        response_headers.insert(header::CONTENT_RANGE, HeaderValue::try_from(text).map_err(io::Error::other)?);
    }
    if method == Method::GET {
        *response.body_mut() = body(range).await?;
    }
    Ok(response)
}

/// Returns the Content-Security-Policy for media types that browsers may show inline. Files are untrusted and must not
/// run with the privileges of this origin. Safari's PDF viewer needs `allow-scripts`.
fn inline_policy(media_type: &str) -> Option<&'static str> {
    // Browsers take the last one of several types.
    if media_type.contains(',') {
        return None;
    }
    match media_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase().as_str() {
        "application/pdf" => Some("sandbox allow-scripts"),
        "image/png" | "image/jpeg" | "image/gif" | "image/webp" | "image/avif" | "image/bmp" | "image/svg+xml"
        | "text/plain" | "text/csv" | "text/markdown" | "application/json" => {
            Some("sandbox; default-src 'none'; style-src 'unsafe-inline'")
        }
        _ => None,
    }
}

/// Adds the headers that a browser needs to save or display the file.
fn add_file_headers(response: &mut Response, blob: &Blob, query: &str) {
    let manifest = blob.manifest();
    let headers = response.headers_mut();
    let is_download = query.split('&').any(|pair| matches!(pair, "download" | "download=true" | "download=1"));
    let policy = inline_policy(&manifest.replica.media_type).filter(|_| !is_download);
    if let Some(policy) = policy {
        headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(policy));
    }
    if let Ok(date) = HeaderValue::try_from(blob.material_created_at().to_http_date()) {
        headers.insert(header::LAST_MODIFIED, date);
    }
    let media_type = HeaderValue::try_from(&manifest.replica.media_type);
    let media_type = media_type.unwrap_or(HeaderValue::from_static("application/octet-stream"));
    headers.insert(header::CONTENT_TYPE, media_type);
    headers.insert(NOSNIFF.0, NOSNIFF.1);
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
    if let Ok(disposition) =
        HeaderValue::try_from(disposition(if policy.is_some() { "inline" } else { "attachment" }, &blob.name()))
    {
        headers.insert(header::CONTENT_DISPOSITION, disposition);
    }
}

/// Formats the header per RFC 6266, with an ASCII fallback name and the RFC 5987 form.
pub(super) fn disposition(kind: &str, name: &str) -> String {
    let plain: String = name
        .chars()
        .map(|c| if c.is_ascii_graphic() && !matches!(c, '"' | '\\' | '/' | '%') || c == ' ' { c } else { '_' })
        .collect();
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    let encoded = utf8_percent_encode(name, RESERVED);
    format!("{kind}; filename=\"{plain}\"; filename*=UTF-8''{encoded}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_safe_media_types_are_shown_inline() {
        for media_type in ["application/pdf", "Image/PNG", "text/plain; charset=utf-8"] {
            assert!(inline_policy(media_type).unwrap().starts_with("sandbox"), "{media_type}");
        }
        for media_type in ["text/html", "application/pdf;,text/html", "image/tiff", "application/xhtml+xml", ""] {
            assert_eq!(inline_policy(media_type), None, "{media_type}");
        }
    }

    #[test]
    fn a_name_cannot_break_out_of_its_header() {
        let text = disposition("attachment", "Prä\"parat\r\nX: y/..\\7 %.svs");
        assert_eq!(
            text,
            "attachment; filename=\"Pr__parat__X: y_.._7 _.svs\"; \
             filename*=UTF-8''Pr%C3%A4%22parat%0D%0AX%3A%20y%2F..%5C7%20%25.svs"
        );
        assert!(HeaderValue::try_from(text).is_ok());
    }
}

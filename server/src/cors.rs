//! CORS. Allows any origin and exposes the headers that viewers and tus clients need. Access control is left to
//! [`crate::auth`], or without logins to [`crate::OwnerOnly`], whose refusals come before this.
//!
//! Only preflight requests are handled here. A plain OPTIONS request reaches its route, because tus uses it.

use axum::{
    extract::Request,
    http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header},
    middleware::Next,
    response::{IntoResponse as _, Response},
};

const EXPOSED: HeaderValue = HeaderValue::from_static(
    "content-digest, content-range, accept-ranges, etag, link, location, microtome-tile, microtome-width, \
     microtome-height, microtome-samples, retry-after, tus-resumable, tus-version, tus-extension, tus-max-size, \
     tus-checksum-algorithm, upload-offset, upload-length, upload-defer-length, upload-metadata, upload-expires, \
     upload-concat, microtome-deletion, microtome-copies",
);
/// Present only in tile responses.
const TILE: HeaderName = HeaderName::from_static("microtome-tile");
/// A shorter list for tile responses, which are by far the most frequent.
const EXPOSED_FOR_TILES: HeaderValue = HeaderValue::from_static("etag, microtome-tile");
const METHODS: HeaderValue = HeaderValue::from_static("GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS");
const MAX_AGE_S: HeaderValue = HeaderValue::from_static("86400");
const ANY: HeaderValue = HeaderValue::from_static("*");

/// Middleware that handles preflight requests and adds the CORS headers.
pub(crate) async fn allow_any_origin(request: Request, next: Next) -> Response {
    let preflight =
        request.method() == Method::OPTIONS && request.headers().contains_key(header::ACCESS_CONTROL_REQUEST_METHOD);
    if preflight {
        let requested = request.headers().get(header::ACCESS_CONTROL_REQUEST_HEADERS).cloned();
        let mut response = StatusCode::NO_CONTENT.into_response();
        let headers = response.headers_mut();
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, ANY);
        headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, METHODS);
        headers.insert(header::ACCESS_CONTROL_MAX_AGE, MAX_AGE_S);
        headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, requested.unwrap_or(ANY));
        return response;
    }
    let mut response = next.run(request).await;
    allow(response.headers_mut());
    response
}

/// Adds the CORS headers to a response.
pub fn allow(headers: &mut HeaderMap) {
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, ANY);
    let exposed = if headers.contains_key(TILE) { EXPOSED_FOR_TILES } else { EXPOSED };
    headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, exposed);
}

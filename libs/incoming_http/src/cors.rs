//! CORS. Allows any origin and exposes the headers that viewers and tus clients need. Access control is left to
//! [`crate::auth`], or without logins to [`crate::OwnerOnly`], whose refusals come before this.
//!
//! Pages of [named origins](AllowedOrigins) may also send credentials. Browsers refuse that with the answer `*`, so no other
//! page can read with the token in a cookie.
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

/// The origins whose pages may send credentials, as browsers write them.
#[derive(Debug, Default)]
pub struct AllowedOrigins(Vec<HeaderValue>);

/// What [`AllowedOrigins`] says about the page that a request comes from.
#[derive(Debug, Clone, Copy)]
pub struct PageOrigin<'a> {
    named: Option<&'a HeaderValue>,
    /// Whether another origin would get another answer.
    matters: bool,
}

impl AllowedOrigins {
    /// From the setting `allowed_origins`.
    pub fn new(origins: &[String]) -> Self {
        Self(origins.iter().filter_map(|origin| origin.parse().ok()).collect())
    }

    /// Looks up the origin of a request.
    pub fn of(&self, request: &HeaderMap) -> PageOrigin<'_> {
        let named = self.0.iter().find(|named| request.get(header::ORIGIN) == Some(*named));
        PageOrigin { named, matters: !self.0.is_empty() }
    }
}

impl PageOrigin<'_> {
    /// Whether the settings name it.
    pub const fn is_named(self) -> bool {
        self.named.is_some()
    }

    /// Completes the CORS headers of a response, which another server may have made.
    pub fn answer(self, response: &mut HeaderMap) {
        if let Some(origin) = self.named {
            response.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
            response.insert(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
        }
        // A cache must not give one page's answer to another.
        if self.matters && !response.get_all(header::VARY).iter().any(|name| name == "origin") {
            response.append(header::VARY, HeaderValue::from_static("origin"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer_to(origin: &'static str) -> HeaderMap {
        let origins = AllowedOrigins::new(&["https://app.example".to_owned()]);
        let request = HeaderMap::from_iter([(header::ORIGIN, HeaderValue::from_static(origin))]);
        let mut response = HeaderMap::new();
        allow(&mut response);
        origins.of(&request).answer(&mut response);
        response
    }

    #[test]
    fn only_a_named_origin_may_send_credentials() {
        let named = answer_to("https://app.example");
        assert_eq!(named[header::ACCESS_CONTROL_ALLOW_ORIGIN], "https://app.example");
        assert_eq!(named[header::ACCESS_CONTROL_ALLOW_CREDENTIALS], "true");
        for origin in ["null", "http://app.example", "https://app.example:8443", "https://app.example.net", ""] {
            let other = answer_to(origin);
            assert_eq!(other[header::ACCESS_CONTROL_ALLOW_ORIGIN], "*", "{origin}");
            assert!(!other.contains_key(header::ACCESS_CONTROL_ALLOW_CREDENTIALS), "{origin}");
            assert_eq!(other[header::VARY], "origin");
        }
    }
}

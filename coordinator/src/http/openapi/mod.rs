//! The API description: `/openapi.json`, `/docs` and `/docs/problems`.
//!
//! It is built from the same declarations as the router: each subject lists its operations in its `routes` module.
//!
//! No library does this: `utoipa-axum` needs a second schema derive on every type, and `aide` 0.15 an older `schemars` than
//! that of `proto`. Neither declares a route's permission and its forwarding to the leader.

pub(super) mod common;
pub(super) mod document;
mod erased_handler;
pub(super) mod handler_types;
pub(super) mod html_pages;
mod plain_schemas;
pub(super) mod route_declaration;
pub(super) mod schema_html;
pub(super) mod server_routes;
pub(super) mod tags;

#[cfg(test)]
mod client_generation_tests;
#[cfg(test)]
mod tests;

use axum::{
    Router,
    body::Bytes,
    http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header},
    response::{IntoResponse as _, Response},
    routing::get,
};
use headers::{HeaderMapExt as _, IfNoneMatch};
use std::sync::{Arc, OnceLock};

/// The pages only need inline styles.
const CONTENT_SECURITY: HeaderValue =
    HeaderValue::from_static("default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'");

/// Renders a document. The arguments are whether authentication is on, and the server's base path.
type Render = fn(bool, &str) -> String;

/// A document that is rendered on first request.
struct LazyDocument {
    media_type: &'static str,
    render: Render,
    checks_tokens: bool,
    base_path: String,
    rendered: OnceLock<(Bytes, HeaderValue)>,
}

/// These routes require no token.
pub(crate) fn routes(checks_tokens: bool, base_path: &str) -> Router {
    let all: [(&str, &str, Render); 3] = [
        ("/openapi.json", "application/json", json_below),
        ("/docs", "text/html; charset=utf-8", |_, _| html_pages::operations(&tags::all())),
        ("/docs/problems", "text/html; charset=utf-8", |_, _| html_pages::problems()),
    ];
    all.into_iter().fold(Router::new(), |router, (path, media_type, render)| {
        let base_path = base_path.to_owned();
        let lazy = Arc::new(LazyDocument { media_type, render, checks_tokens, base_path, rendered: OnceLock::new() });
        let handler = move |headers: HeaderMap| async move { lazy.respond(&headers) };
        router.route(path, get(handler))
    })
}

fn json_below(checks_tokens: bool, base_path: &str) -> String {
    let mut document = document::document(&tags::all(), checks_tokens);
    if !base_path.is_empty() {
        document["servers"][0]["url"] = base_path.into();
    }
    document.to_string()
}

impl LazyDocument {
    fn respond(&self, request_headers: &HeaderMap) -> Response {
        let (bytes, tag) = self.rendered.get_or_init(|| {
            let text = (self.render)(self.checks_tokens, &self.base_path);
            let tag = format!("\"{}\"", &blake3::hash(text.as_bytes()).to_hex()[..16]);
            (Bytes::from(text), HeaderValue::try_from(tag).unwrap_or(HeaderValue::from_static("\"none\"")))
        });
        let etag = tag.to_str().ok().and_then(|tag| tag.parse().ok());
        let cached = request_headers
            .typed_get::<IfNoneMatch>()
            .zip(etag)
            .is_some_and(|(cached, etag)| !cached.precondition_passes(&etag));
        let headers: [(HeaderName, HeaderValue); 5] = [
            (header::CONTENT_TYPE, HeaderValue::from_static(self.media_type)),
            (header::ETAG, tag.clone()),
            (header::CACHE_CONTROL, HeaderValue::from_static("no-cache")),
            (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
            (header::CONTENT_SECURITY_POLICY, CONTENT_SECURITY),
        ];
        if cached {
            (StatusCode::NOT_MODIFIED, headers).into_response()
        } else {
            (headers, bytes.clone()).into_response()
        }
    }
}

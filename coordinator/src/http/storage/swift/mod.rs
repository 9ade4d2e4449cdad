//! The part of OpenStack Swift's API that scripts use to list, read, write and delete objects; see
//! `docs/reference/swift.md`.
//!
//! A container is a space, and an object is a file under a key. Every request is translated into requests to the native
//! API with the caller's token, so rights, quotas and forwarding to the leader are implemented only there.

mod checksum;
mod listing;
mod objects;

use crate::{http::validate::bad_request, raft::RaftGroup};
use axum::{
    Router,
    body::Body,
    extract::{FromRequestParts, Request},
    http::{
        HeaderMap, HeaderName, Method, header,
        request::{Builder, Parts},
    },
    response::Response,
    routing::get,
};
use microtome_incoming_http::{ClientIp, Scheme};
use microtome_proto::{Code, Problem, proxy, text::percent_encoded};
use serde::de::DeserializeOwned;
use std::sync::Arc;
use tower::ServiceExt as _;

const AUTH_TOKEN: &str = "x-auth-token";
/// Prefixes of headers that request a feature which is missing here. Ignoring them would lose data without an error.
const UNSUPPORTED_HEADERS: [&str; 8] = [
    "content-encoding",
    "x-container-",
    "x-copy-from",
    "x-delete-at",
    "x-history-location",
    "x-object-",
    "x-symlink-",
    "x-versions-",
];
/// Sent with every upload by Swift's client, which works without getting it back.
const MODIFICATION_TIME: &str = "x-object-meta-mtime";

#[derive(Clone)]
struct SwiftState {
    native_api: Router,
    group: Arc<RaftGroup>,
}

pub(crate) fn routes(native_api: Router, group: Arc<RaftGroup>) -> Router {
    Router::new()
        .route("/swift/v1", get(listing::containers))
        .route("/swift/v1/{container}", get(listing::objects).put(listing::ensure_container))
        .route("/swift/v1/{container}/{*object}", get(objects::get).put(objects::put).delete(objects::delete))
        .with_state(SwiftState { native_api, group })
}

/// A Swift request, on whose behalf the native API is called.
struct SwiftRequest {
    native_api: Router,
    parts: Parts,
}

impl FromRequestParts<SwiftState> for SwiftRequest {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &SwiftState) -> Result<Self, Problem> {
        let is_unsupported =
            |name: &&str| *name != MODIFICATION_TIME && UNSUPPORTED_HEADERS.iter().any(|start| name.starts_with(start));
        match parts.headers.keys().map(HeaderName::as_str).find(is_unsupported) {
            Some(name) => {
                Err(bad_request(format!("the Swift header '{name}' is not supported: send the request without it")))
            }
            None => Ok(Self { native_api: state.native_api.clone(), parts: parts.clone() }),
        }
    }
}

impl SwiftRequest {
    fn header(&self, name: &str) -> Option<&str> {
        self.parts.headers.get(name)?.to_str().ok()
    }

    /// Starts a native request with the caller's token and address, and with the caller's headers of these names.
    fn native(&self, method: Method, path: &str, headers: &[HeaderName]) -> Builder {
        let mut request = Request::builder().method(method).uri(path).header(proxy::ADDRESSES, proxy::INTERNAL);
        if let Some(token) = self.header(AUTH_TOKEN) {
            request = request.header(header::AUTHORIZATION, format!("Bearer {token}"));
        }
        if let Some(peer) = self.parts.extensions.get::<ClientIp>() {
            request = request.extension(*peer);
        }
        for (name, value) in &select_headers(&self.parts.headers, headers) {
            request = request.header(name, value);
        }
        request.extension(Scheme::of(&self.parts.extensions))
    }

    /// Sends a native request. An error response becomes its problem.
    async fn send(&self, request: Builder, body: Body) -> Result<Response, Problem> {
        let request = request.body(body).map_err(|error| bad_request(format!("invalid Swift request: {error}")))?;
        let Ok(response) = self.native_api.clone().oneshot(request).await;
        if response.status().as_u16() < 400 { Ok(response) } else { Err(read_json(response).await?) }
    }

    async fn get(&self, path: &str) -> Result<Response, Problem> {
        self.send(self.native(Method::GET, path, &[]), Body::empty()).await
    }

    async fn get_json<T: DeserializeOwned>(&self, path: &str) -> Result<T, Problem> {
        read_json(self.get(path).await?).await
    }
}

async fn read_json<T: DeserializeOwned>(response: Response) -> Result<T, Problem> {
    let status = response.status();
    let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap_or_default();
    serde_json::from_slice(&body)
        .map_err(|error| Problem::new(Code::Internal, format!("cannot read a response with status {status}: {error}")))
}

fn select_headers(headers: &HeaderMap, names: &[HeaderName]) -> HeaderMap {
    names.iter().filter_map(|name| Some((name.clone(), headers.get(name)?.clone()))).collect()
}

fn space_path(container: &str) -> String {
    format!("/v1/spaces/{}", percent_encoded(container))
}

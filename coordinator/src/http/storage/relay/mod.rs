//! Passes requests on to the nodes, for clients that reach only a coordinator.
//!
//! The relay does what a client would do: it asks the router, and follows the redirect with the client's own credentials.
//! It serves the paths below `/relay`, all paths if `relay` is set, and S3, whose signed host forbids a redirect. It also
//! serves IIIF's `info.json`, which would otherwise tie a viewer to one node, and the clients that
//! [cannot be redirected](cannot_be_redirected).

pub(crate) mod client;
mod connections;
mod delivery;
pub(crate) mod entry;
pub(crate) mod locations;
pub(crate) mod members;
mod receivers;
mod resumption;

pub(in crate::http) use client::OriginalClient;
pub(in crate::http) use entry::middleware;
pub(in crate::http) use locations::HOLDERS;
pub(in crate::http) use members::check_mark;

use crate::http::App;
use axum::{
    extract::{OriginalUri, Request},
    http::{HeaderValue, Method, Uri},
    middleware::Next,
    response::Response,
};
use microtome_incoming_http::{
    Tls,
    cors::AllowedOrigins,
    iiif_address,
    original_client::RELAY,
    passing::{Connections, cannot_be_redirected},
    s3_detection::is_s3,
    tls::{Peer, TlsError},
};
use microtome_proto::{
    internal::relay::{DIRECT, PREFIX, is_node_route},
    proxy,
};
use std::sync::Arc;

/// What the relay keeps between requests.
pub(crate) struct Relay {
    connections: Connections,
    origins: AllowedOrigins,
    locations: locations::Locations,
    members: members::Members,
    s3_node: receivers::S3Node,
}

impl Relay {
    pub(in crate::http) fn new(tls: &Tls, settings: &proxy::Settings) -> Result<Self, TlsError> {
        Ok(Self {
            connections: Connections::new(tls, Peer::Server)?,
            origins: AllowedOrigins::new(&settings.allowed_origins),
            locations: locations::Locations::default(),
            members: members::Members::default(),
            s3_node: receivers::S3Node::default(),
        })
    }
}

/// The relay's futures are boxed, because they would otherwise be copied for every request of any kind.
async fn relay_or_route(app: Arc<App>, mut request: Request, next: Next) -> Response {
    request.headers_mut().remove(RELAY);
    if is_s3(&request) {
        return Box::pin(receivers::s3(&app, request)).await;
    }
    if let Some(uri) = below_prefix(request.uri()) {
        request.extensions_mut().insert(OriginalUri(uri.clone()));
        *request.uri_mut() = uri;
        return Box::pin(relay(app, request, next, PREFIX)).await;
    }
    if is_dicom_store(&request) || iiif_address::names_service(request.uri().path()) {
        return Box::pin(relay(app, request, next, "")).await;
    }
    if cannot_be_redirected(&request, &app.relay.origins) && may_lead_to_node(&request) {
        return Box::pin(relay(app, request, next, "")).await;
    }
    match request.headers().get(proxy::ADDRESSES) {
        Some(value) if value == DIRECT => {
            let mut response = next.run(request).await;
            response.headers_mut().insert(RELAY, HeaderValue::from_static(PREFIX));
            response
        }
        None if app.config.relay && !request.uri().path().starts_with("/internal/") => {
            Box::pin(relay(app, request, next, "")).await
        }
        _ => next.run(request).await,
    }
}

fn below_prefix(uri: &Uri) -> Option<Uri> {
    let path = uri.path().strip_prefix(PREFIX)?;
    if !path.starts_with('/') || !is_node_route(path) {
        return None;
    }
    uri.path_and_query()?.as_str().strip_prefix(PREFIX)?.parse().ok()
}

/// Other answers keep the nodes' own addresses, so that a page can upload straight to a node.
fn may_lead_to_node(request: &Request) -> bool {
    let path = request.uri().path();
    is_node_route(path) || (request.method().is_safe() && path.starts_with("/v1/spaces/"))
}

fn is_dicom_store(request: &Request) -> bool {
    request.method() == Method::POST && request.uri().path().starts_with("/dicomweb/")
}

async fn relay(app: Arc<App>, mut request: Request, next: Next, prefix: &str) -> Response {
    if let Ok(base) = HeaderValue::try_from(client::used_address(&app, &request) + prefix) {
        request.headers_mut().insert(RELAY, base);
    }
    if iiif_address::names_service(request.uri().path()) {
        iiif_address::pass_on(&request.uri().clone(), request.headers_mut());
    }
    if is_dicom_store(&request) {
        receivers::dicom(&app, request).await
    } else if request.method().is_safe() || is_node_route(request.uri().path()) {
        delivery::deliver(app, request, next).await
    } else {
        next.run(request).await
    }
}

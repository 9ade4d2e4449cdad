//! S3, on the same port as everything else; see `docs/reference/s3.md`.
//!
//! The crate `s3s` parses requests and checks signatures. The leader decides on rights and keeps the metadata. The node
//! that was asked moves the bytes, also those of other nodes, because S3 clients do not follow redirects.

mod checksums;
mod listing;
mod multipart;
mod operations;
mod read;
mod session;
mod write;
mod xml;

use super::{active_requests::ActiveRequest, file::NOSNIFF};
use crate::node::Node;
use axum::{
    body::Body,
    extract::Request,
    http::{HeaderValue, Method, StatusCode, header},
    middleware::Next,
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{cors, s3_detection::is_s3};
use s3s::{
    config::{S3Config, StaticConfigProvider},
    service::{S3Service, S3ServiceBuilder},
    validation::NameValidation,
};
use std::sync::{Arc, atomic::AtomicU32};

#[derive(Clone)]
pub(super) struct Frontend {
    service: S3Service,
    requests_active: Arc<AtomicU32>,
}

impl Frontend {
    pub(super) fn new(node: &Arc<Node>) -> Self {
        let mut config = S3Config::default();
        // Uploads by HTML forms are not supported, and would be buffered.
        (config.post_object_max_file_size, config.form_max_fields_size) = (0, 0);
        config.xml_max_body_size = xml::REQUEST_LEN_MAX;
        let mut builder = S3ServiceBuilder::new(operations::Operations(Arc::clone(node)));
        builder.set_config(Arc::new(StaticConfigProvider::new(Arc::new(config))));
        builder.set_auth(session::SecretKeys::new(Arc::clone(node)));
        builder.set_validation(AnyName);
        Self { service: builder.build(), requests_active: Arc::clone(&node.requests_active) }
    }
}

/// Spaces have more names than Amazon's buckets.
struct AnyName;

impl NameValidation for AnyName {
    fn validate_bucket_name(&self, name: &str) -> bool {
        !name.is_empty()
    }
}

/// Middleware that serves the requests that are signed for S3.
pub(super) async fn serve(frontend: Frontend, request: Request, next: Next) -> Response {
    if !is_s3(&request) {
        return next.run(request).await;
    }
    let Frontend { service, requests_active } = frontend;
    let active = ActiveRequest::new(requests_active);
    let request_body = xml::RequestBody::of(request.method(), request.headers());
    let request = if request.method() == Method::POST { checksums::SharedVerifier::attach(request) } else { request };
    // Hashing must not run on a connection thread, and an upload is cleaned up even if its client disconnects.
    let (head, body) = request.into_parts();
    let request = Request::from_parts(head.clone(), s3s::Body::http_body_unsync(body));
    let served = tokio::spawn(session::REQUEST.scope(head, async move { Box::pin(service.call(request)).await }));
    let Ok(Ok(response)) = served.await else { return StatusCode::INTERNAL_SERVER_ERROR.into_response() };
    let mut response = xml::correct(response, request_body).map(Body::new);
    let headers = response.headers_mut();
    // A presigned URL may be opened in a browser, where a file must not run with the privileges of this origin.
    headers.extend([NOSNIFF, (header::CONTENT_SECURITY_POLICY, HeaderValue::from_static("sandbox"))]);
    cors::allow(headers);
    active.until_sent(response)
}

//! Tells S3 requests from all others by their signature, because their paths are those of buckets.

use axum::http::{Method, Request, header};

/// Whether a request is signed for S3, in its header or as a presigned URL.
pub fn is_s3<B>(request: &Request<B>) -> bool {
    let has_header =
        request.headers().get(header::AUTHORIZATION).is_some_and(|value| value.as_bytes().starts_with(b"AWS"));
    let is_signature = |pair: &str| pair.starts_with("X-Amz-Signature=") || pair.starts_with("AWSAccessKeyId=");
    let is_presigned = || request.uri().query().is_some_and(|query| query.split('&').any(is_signature));
    request.method() != Method::OPTIONS && (has_header || is_presigned())
}

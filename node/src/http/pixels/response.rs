//! Builds image responses with ETag, cache and `microtome-tile` headers.

use crate::http::preconditions::{self, PreconditionOutcome};
use axum::{
    http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header},
    response::Response,
};
use bytes::Bytes;
use microtome_proto::{Code, Problem};
use std::fmt::{self, Write as _};

/// The image at a URL never changes, because material ids are not reused.
const CACHE: HeaderValue = HeaderValue::from_static("private, max-age=3600");
/// Digits of the file's hash in an ETag.
const TAG_DIGITS: usize = 16;
/// Initial capacity of an ETag string.
const TAG_LEN: usize = 64;

/// Says whether a tile is native or rendered.
const TILE: HeaderName = HeaderName::from_static("microtome-tile");
pub(super) const NATIVE: HeaderValue = HeaderValue::from_static("native");
pub(super) const RENDERED: HeaderValue = HeaderValue::from_static("rendered");

/// An image's ETag together with the request's preconditions.
pub(super) struct ImageResponder<'a> {
    tag: HeaderValue,
    request_headers: &'a HeaderMap,
    can_change: bool,
}

impl<'a> ImageResponder<'a> {
    /// `key` identifies the image within the file with this hash.
    pub(super) fn new(blake3: &str, key: impl fmt::Display, request_headers: &'a HeaderMap) -> Result<Self, Problem> {
        Ok(Self { tag: tag(blake3, key)?, request_headers, can_change: false })
    }

    /// Has caches ask each time, if the image at this URL can change.
    pub(super) fn revalidated(self, can_change: bool) -> Self {
        Self { can_change, ..self }
    }

    fn limit_caching<B>(&self, mut response: Response<B>) -> Response<B> {
        if self.can_change {
            response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
        }
        response
    }

    /// Returns 304 if the client has the image cached. Call it before doing any work.
    pub(super) fn unchanged(&self) -> Option<Response> {
        preconditions::is_cached(self.request_headers, self.tag.as_bytes()).then(|| self.not_modified())
    }

    /// Builds the response for an image.
    pub(super) fn image<B: From<Bytes> + Default>(&self, media_type: &'static str, bytes: Bytes) -> Response<B> {
        // Preconditions apply only to an existing resource, so they are evaluated now.
        match preconditions::evaluate(self.request_headers, self.tag.as_bytes()) {
            PreconditionOutcome::Proceed => {}
            PreconditionOutcome::NotModified => return self.not_modified(),
            PreconditionOutcome::Failed => return preconditions::failed(&self.tag),
        }
        let mut response = Response::new(B::from(bytes));
        set_image_headers(response.headers_mut(), media_type, self.tag.clone());
        self.limit_caching(response)
    }

    /// Builds the response for a tile.
    pub(super) fn tile<B: From<Bytes> + Default>(
        &self,
        media_type: &'static str,
        bytes: Bytes,
        kind: HeaderValue,
    ) -> Response<B> {
        let mut response = self.image(media_type, bytes);
        response.headers_mut().insert(TILE, kind);
        response
    }

    fn not_modified<B: Default>(&self) -> Response<B> {
        let mut response = Response::new(B::default());
        *response.status_mut() = StatusCode::NOT_MODIFIED;
        set_cache_headers(response.headers_mut(), self.tag.clone());
        self.limit_caching(response)
    }
}

/// Builds an ETag from the file's hash and a `key` that identifies the image within the file.
pub(super) fn tag(blake3: &str, key: impl fmt::Display) -> Result<HeaderValue, Problem> {
    let hash = blake3.get(..TAG_DIGITS).unwrap_or(blake3);
    let mut tag = String::with_capacity(TAG_LEN);
    let written = write!(tag, "\"{hash}-{key}\"");
    written
        .ok()
        .and_then(|()| HeaderValue::try_from(tag).ok())
        .ok_or_else(|| Problem::new(Code::BadRequest, "the URL contains a character that is not valid in a header"))
}

pub(super) fn is_native(headers: &HeaderMap) -> bool {
    headers.get(TILE) == Some(&NATIVE)
}

/// Replaces `headers` with those of a native tile response.
pub(super) fn set_native_headers(headers: &mut HeaderMap, media_type: &'static str, tag: HeaderValue) {
    headers.clear();
    set_image_headers(headers, media_type, tag);
    headers.insert(TILE, NATIVE);
}

fn set_image_headers(headers: &mut HeaderMap, media_type: &'static str, tag: HeaderValue) {
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type));
    set_cache_headers(headers, tag);
}

fn set_cache_headers(headers: &mut HeaderMap, tag: HeaderValue) {
    headers.insert(header::ETAG, tag);
    headers.insert(header::CACHE_CONTROL, CACHE);
}

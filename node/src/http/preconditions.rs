//! Preconditions of GET and HEAD, in the order of RFC 9110, section 13.2.2: `If-Match`, then `If-None-Match`. The
//! `range` module handles `If-Range`.
//!
//! The content at a URL never changes. Date conditions are ignored, as sections 13.1.3 and 13.1.4 allow: a file's date
//! is its creation time, but it may have been assigned to a key much later.

use axum::{
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::Response,
};
use bytes::Bytes;
use headers::{ETag, HeaderMapExt as _, IfMatch, IfNoneMatch};
use microtome_proto::{Code, Problem};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PreconditionOutcome {
    /// Respond normally.
    Proceed,
    /// Respond with 304.
    NotModified,
    /// Respond with 412.
    Failed,
}

/// Evaluates the preconditions for an existing resource with this entity tag.
pub(super) fn evaluate(headers: &HeaderMap, etag: &[u8]) -> PreconditionOutcome {
    // Parsed only for conditional requests.
    let etag = || str::from_utf8(etag).ok()?.parse::<ETag>().ok();
    if headers
        .typed_get::<IfMatch>()
        .is_some_and(|required| etag().is_none_or(|etag| !required.precondition_passes(&etag)))
    {
        return PreconditionOutcome::Failed;
    }
    match headers.typed_get::<IfNoneMatch>() {
        Some(cached) if etag().is_some_and(|etag| !cached.precondition_passes(&etag)) => {
            PreconditionOutcome::NotModified
        }
        _ => PreconditionOutcome::Proceed,
    }
}

/// Whether the response is 304 because the caller sent this exact tag. Can be used before checking that the resource
/// exists.
pub(super) fn is_cached(headers: &HeaderMap, etag: &[u8]) -> bool {
    evaluate(headers, etag) == PreconditionOutcome::NotModified && headers.typed_get() != Some(IfNoneMatch::any())
}

/// Builds the 412 response.
pub(super) fn failed<B: From<Bytes>>(etag: &HeaderValue) -> Response<B> {
    let detail = format!("'If-Match' does not match the ETag {}", etag.to_str().unwrap_or_default());
    let problem = Problem::new(Code::PreconditionFailed, detail);
    let mut response = Response::new(B::from(serde_json::to_vec(&problem).unwrap_or_default().into()));
    *response.status_mut() = StatusCode::PRECONDITION_FAILED;
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/problem+json"));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(header::ETAG, etag.clone());
    response
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::HeaderName;

    fn outcome(pairs: &[(HeaderName, &str)]) -> PreconditionOutcome {
        let mut headers = HeaderMap::new();
        for (name, text) in pairs {
            headers.append(name.clone(), text.parse().unwrap());
        }
        evaluate(&headers, b"\"a\"")
    }

    #[test]
    fn if_none_match_compares_weakly_and_accepts_a_list() {
        for (text, is_cached) in [
            ("\"a\"", true),
            ("W/\"a\"", true),
            ("\"b\" ,W/\"a\"", true),
            ("*", true),
            ("\"b\"", false),
            ("a", false),
            ("\"A\"", false),
            ("", false),
        ] {
            let expected = if is_cached { PreconditionOutcome::NotModified } else { PreconditionOutcome::Proceed };
            assert_eq!(outcome(&[(header::IF_NONE_MATCH, text)]), expected, "{text}");
        }
        let twice = [(header::IF_NONE_MATCH, "\"b\""), (header::IF_NONE_MATCH, "\"a\"")];
        assert_eq!(outcome(&twice), PreconditionOutcome::NotModified, "the header may come more than once");
        assert_eq!(outcome(&[]), PreconditionOutcome::Proceed);
        let any = HeaderMap::from_iter([(header::IF_NONE_MATCH, HeaderValue::from_static("*"))]);
        assert!(!is_cached(&any, b"\"a\""), "'*' only matches a resource that is known to exist");
    }

    #[test]
    fn if_match_compares_strongly_and_takes_precedence() {
        for (text, expected) in [
            ("\"a\"", PreconditionOutcome::Proceed),
            ("\"b\", \"a\"", PreconditionOutcome::Proceed),
            ("*", PreconditionOutcome::Proceed),
            ("W/\"a\"", PreconditionOutcome::Failed),
            ("\"b\"", PreconditionOutcome::Failed),
            ("", PreconditionOutcome::Failed),
        ] {
            assert_eq!(outcome(&[(header::IF_MATCH, text)]), expected, "{text}");
        }
        let both = |expects| outcome(&[(header::IF_MATCH, expects), (header::IF_NONE_MATCH, "\"a\"")]);
        assert_eq!((both("\"b\""), both("\"a\"")), (PreconditionOutcome::Failed, PreconditionOutcome::NotModified));
        let dates = [header::IF_UNMODIFIED_SINCE, header::IF_MODIFIED_SINCE];
        assert_eq!(outcome(&dates.map(|name| (name, "Thu, 01 Jan 1970 00:00:00 GMT"))), PreconditionOutcome::Proceed);
    }
}

//! The path of a server's `public_url`, such as `/slides`.
//!
//! A server answers with and without it, so it does not matter whether a proxy removes it. Addresses that are handed out
//! always have it, and so work on both ways. Handlers see neither: the path is taken off a request as it comes in, and
//! put before a `Location` that names no host.

use crate::{original_client::PEER, s3_detection::is_s3};
use axum::response::{IntoResponse as _, Response};
use http::{HeaderMap, HeaderValue, Request, StatusCode, Uri, header};
use microtome_proto::{proxy, token::origin};

/// Where a server lies below the host of its `public_url`.
#[derive(Debug, Clone)]
pub(crate) struct BasePath {
    /// With the port, if the URL has one.
    host: String,
    /// Begins with a slash, and does not end with one.
    path: String,
}

impl BasePath {
    /// Returns `None` unless the server's `public_url` has a path.
    pub(crate) fn of(settings: &proxy::Settings) -> Option<Self> {
        let host = origin(settings.public_url.as_deref()?).to_owned();
        let path = settings.base_path().to_owned();
        if path.is_empty() { None } else { Some(Self { host, path }) }
    }

    /// Takes the path off a request that has it. In S3, the same word would be a bucket's name.
    pub(crate) fn remove_from<B>(&self, request: &mut Request<B>) {
        if let Some(uri) = self.below(request.uri())
            && !is_s3(request)
        {
            *request.uri_mut() = uri;
        }
    }

    fn below(&self, uri: &Uri) -> Option<Uri> {
        let rest = uri.path_and_query()?.as_str().strip_prefix(&self.path)?;
        match rest.chars().next() {
            // Servers do not call each other there. A proxy's rule against such calls would miss the doubled path.
            Some('/') if rest.starts_with("/internal/") => None,
            Some('/') => rest.parse().ok(),
            None | Some('?') => format!("/{rest}").parse().ok(),
            Some(_) => None,
        }
    }

    /// Whether the answer to a request gets the path. If another server has passed it on, that one adds its own.
    pub(crate) fn applies_to(request: &HeaderMap) -> bool {
        !request.contains_key(PEER)
    }

    pub(crate) fn add_to_location(&self, response: &mut HeaderMap) {
        if let Some(location) = response.get_mut(header::LOCATION)
            && location.as_bytes().starts_with(b"/")
            && let Ok(below) = HeaderValue::from_bytes(&[self.path.as_bytes(), location.as_bytes()].concat())
        {
            *location = below;
        }
    }

    /// Refuses S3 at the public host. Its signature covers the whole path, whose first part is taken for the bucket.
    pub(crate) fn s3_refusal<B>(&self, request: &Request<B>) -> Option<Response> {
        let host = request.headers().get(header::HOST)?;
        if !host.as_bytes().eq_ignore_ascii_case(self.host.as_bytes()) || !is_s3(request) {
            return None;
        }
        let error = format!(
            "<Error><Code>InvalidRequest</Code><Message>S3 does not work below the path {}: use a server's own \
             address as the endpoint, or a host name that leads to it without a path</Message></Error>",
            self.path
        );
        Some((StatusCode::BAD_REQUEST, [(header::CONTENT_TYPE, "application/xml")], error).into_response())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn base_of(public_url: &str) -> Option<BasePath> {
        BasePath::of(&proxy::Settings { public_url: Some(public_url.to_owned()), ..proxy::Settings::default() })
    }

    fn slides() -> BasePath {
        base_of("https://app.example/slides").unwrap()
    }

    #[test]
    fn only_the_whole_path_is_removed_and_only_once() {
        assert!(base_of("https://app.example/").is_none());
        for (asked, routed) in [
            ("/slides/v1/me?a=b", "/v1/me?a=b"),
            ("/v1/me", "/v1/me"),
            ("/slides", "/"),
            ("/slides?q=x", "/?q=x"),
            ("/slides/slides", "/slides"),
            ("/slides/internal/v1/health", "/slides/internal/v1/health"),
            ("/slideshow/v1/me", "/slideshow/v1/me"),
            ("/slides/key?X-Amz-Signature=0", "/slides/key?X-Amz-Signature=0"),
        ] {
            let mut request = Request::get(asked).body(()).unwrap();
            slides().remove_from(&mut request);
            assert_eq!(request.uri(), routed);
        }
    }

    #[test]
    fn a_location_gets_the_path_unless_it_names_a_host_or_is_relative() {
        for (given, sent) in
            [("/v1/runs/r-1", "/slides/v1/runs/r-1"), ("https://node/t", "https://node/t"), ("a/", "a/")]
        {
            let mut headers = HeaderMap::from_iter([(header::LOCATION, HeaderValue::from_static(given))]);
            slides().add_to_location(&mut headers);
            assert_eq!(headers[header::LOCATION], sent);
        }
        assert!(!BasePath::applies_to(&HeaderMap::from_iter([(PEER, HeaderValue::from_static("192.0.2.7"))])));
    }

    #[test]
    fn s3_is_refused_only_at_the_public_host() {
        let is_refused = |host: &str, uri: &str| {
            slides().s3_refusal(&Request::get(uri).header(header::HOST, host).body(()).unwrap()).is_some()
        };
        assert!(is_refused("App.example", "/lab/key?X-Amz-Signature=0"));
        assert!(!is_refused("10.0.0.11:7400", "/lab/key?X-Amz-Signature=0"));
        assert!(!is_refused("app.example", "/v1/me"));
    }
}

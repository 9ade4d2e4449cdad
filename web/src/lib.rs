//! The viewer and console, embedded in the binary.
//!
//! This crate serves the page's files and sets their caching headers. It does not access the cluster: the page calls
//! the API with the user's token.

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod manual;

use axum::{
    Router,
    body::Bytes,
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
    routing::get,
};
use headers::{ContentType, HeaderMapExt as _, IfNoneMatch};
use mime_guess::mime;

/// A file of the page.
struct Asset {
    /// Path without a leading slash.
    path: &'static str,
    /// Content hash, used as the ETag.
    tag: &'static str,
    bytes: &'static [u8],
    /// Compressed content, for text files.
    gzip: Option<&'static [u8]>,
}

static ASSETS: &[Asset] = include!(concat!(env!("OUT_DIR"), "/assets.rs"));

/// If the build could not make the page: a message that says so, with the reason and the remedy.
pub const MISSING_PAGE: Option<&str> = option_env!("MISSING_PAGE");

/// The file served for every console route.
const INDEX: &str = "index.html";

/// Scripts load only from this server. Inline styles are allowed for OpenSeadragon. Images and API responses can come
/// from any host, because node and coordinator URLs are discovered at run time. No referrer is sent, because the page's
/// URL may contain a token.
const PAGE_HEADERS: [(header::HeaderName, HeaderValue); 2] = [
    (
        header::CONTENT_SECURITY_POLICY,
        HeaderValue::from_static(
            "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; \
             img-src 'self' blob: data: http: https:; connect-src 'self' http: https:; base-uri 'none'; \
             form-action 'none'",
        ),
    ),
    (header::REFERRER_POLICY, HeaderValue::from_static("no-referrer")),
];

/// The console's client-side routes.
const PAGES: &[&str] = &[
    "/",
    "/view/{id}",
    "/cases/{id}",
    "/open",
    "/login",
    "/consult",
    "/shared",
    "/slides",
    "/files",
    "/trash",
    "/spaces",
    "/spaces/{*folder}",
    "/runs",
    "/runs/{id}",
    "/pipelines",
    "/pipelines/{id}",
    "/batches",
    "/batches/{id}",
    "/schedules",
    "/schedules/{id}",
    "/manage",
    "/manage/{*part}",
];

/// Returns the router for the console and the manual. A build without npm serves a fallback page.
///
/// `base_path` is the path of the server's `public_url`, or empty. The routes lack it, and the pages' links have it.
pub fn console(base_path: &str) -> Router {
    ASSETS.iter().fold(manual::routes(base_path), |router, asset| {
        if asset.path == INDEX {
            let index = index_below(base_path, asset);
            let serve = move |headers: HeaderMap| async move { asset_response(index, &headers) };
            return PAGES.iter().fold(router, |router, page| router.route(page, get(serve)));
        }
        let serve = move |headers: HeaderMap| async move { asset_response(asset, &headers) };
        router.route(&format!("/{}", asset.path), get(serve))
    })
}

/// The build writes addresses that begin with `./`, but the page is served at paths of any depth. The result lasts as
/// long as the server.
fn index_below(base_path: &str, built: &Asset) -> &'static Asset {
    let html = String::from_utf8_lossy(built.bytes).replace("=\"./", &format!("=\"{base_path}/"));
    let tag = format!("{}{base_path}", built.tag);
    Box::leak(Box::new(Asset { path: INDEX, tag: tag.leak(), bytes: html.leak().as_bytes(), gzip: None }))
}

fn asset_response(asset: &Asset, request: &HeaderMap) -> Response {
    let gzip = asset.gzip.filter(|_| accepts_gzip(request));
    // A strong ETag identifies exact bytes, so each encoding needs a different one.
    let tag = if gzip.is_some() { format!("\"{}-gz\"", asset.tag) } else { format!("\"{}\"", asset.tag) };
    let mut response = if etag_matches(request, &tag) {
        StatusCode::NOT_MODIFIED.into_response()
    } else {
        Bytes::from_static(gzip.unwrap_or(asset.bytes)).into_response()
    };
    let headers = response.headers_mut();
    headers.typed_insert(content_type(asset.path));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static(cache_control(asset.path)));
    headers.insert(header::VARY, HeaderValue::from_static("accept-encoding"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    if gzip.is_some() {
        headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    }
    if let Ok(tag) = HeaderValue::from_str(&tag) {
        headers.insert(header::ETAG, tag);
    }
    if asset.path == INDEX {
        headers.extend(PAGE_HEADERS);
    }
    response
}

/// Whether `Accept-Encoding` allows gzip with a non-zero weight.
fn accepts_gzip(request: &HeaderMap) -> bool {
    list_items(request, header::ACCEPT_ENCODING).any(|item| {
        let mut parts = item.split(';').map(str::trim);
        let named = matches!(parts.next(), Some("gzip" | "*"));
        let weight = parts.find_map(|part| part.strip_prefix("q=")).and_then(|q| q.parse::<f32>().ok());
        named && weight.is_none_or(|weight| weight > 0.0)
    })
}

/// Whether `If-None-Match` matches the ETag.
fn etag_matches(request: &HeaderMap, tag: &str) -> bool {
    request
        .typed_get::<IfNoneMatch>()
        .zip(tag.parse().ok())
        .is_some_and(|(cached, tag)| !cached.precondition_passes(&tag))
}

fn list_items(request: &HeaderMap, name: header::HeaderName) -> impl Iterator<Item = &str> {
    let values = request.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',').map(str::trim))
}

/// Files under `assets/` carry a hash of their content in their names; all others may change under the same name.
fn cache_control(path: &str) -> &'static str {
    if path.starts_with("assets/") { "public, max-age=31536000, immutable" } else { "no-cache" }
}

fn content_type(path: &str) -> ContentType {
    let media_type = mime_guess::from_path(path).first_or_octet_stream();
    // The build writes all text in UTF-8.
    if media_type.type_() == mime::TEXT {
        return format!("{media_type}; charset=utf-8").parse().unwrap_or_else(|_| media_type.into());
    }
    media_type.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    static SCRIPT: Asset =
        Asset { path: "assets/index-1a2b.js", tag: "77", bytes: b"let plain", gzip: Some(b"compressed") };

    fn request(pairs: &[(header::HeaderName, &'static str)]) -> HeaderMap {
        pairs.iter().map(|(name, value)| (name.clone(), HeaderValue::from_static(value))).collect()
    }

    #[test]
    fn assets_have_the_media_types_that_browsers_require() {
        for (path, media_type) in [
            ("index.html", "text/html; charset=utf-8"),
            ("assets/index-1a2b.js", "text/javascript; charset=utf-8"),
            ("assets/index-1a2b.css", "text/css; charset=utf-8"),
            ("icon.svg", "image/svg+xml"),
            ("icon.png", "image/png"),
            ("LICENSE", "application/octet-stream"),
        ] {
            assert_eq!(content_type(path).to_string(), media_type);
        }
    }

    #[test]
    fn the_page_was_built() {
        assert_eq!(MISSING_PAGE, None);
        assert!(ASSETS.iter().any(|asset| asset.path.ends_with(".js")));
    }

    #[test]
    fn the_index_page_is_always_revalidated() {
        let response = asset_response(index_below("", built_index()), &HeaderMap::new());
        assert_eq!(response.status(), StatusCode::OK);
        assert_eq!(response.headers()[header::CONTENT_TYPE], "text/html; charset=utf-8");
        assert_eq!(response.headers()[header::CACHE_CONTROL], "no-cache");
        assert!(response.headers().contains_key(header::CONTENT_SECURITY_POLICY));
        let _ = console("");
    }

    fn built_index() -> &'static Asset {
        ASSETS.iter().find(|asset| asset.path == INDEX).unwrap()
    }

    #[test]
    fn the_index_page_names_its_files_below_the_base_path() {
        let index = index_below("/slides", built_index());
        let html = String::from_utf8_lossy(index.bytes);
        assert!(html.contains("data-base=\"/slides/\"") && html.contains("src=\"/slides/assets/"), "{html}");
        assert_eq!(html.matches("=\"/").count(), html.matches("=\"/slides/").count(), "{html}");
        assert_ne!(index.tag, index_below("", built_index()).tag);
    }

    #[test]
    fn hashed_files_are_cached_as_immutable() {
        let response = asset_response(&SCRIPT, &HeaderMap::new());
        assert_eq!(response.headers()[header::CONTENT_TYPE], "text/javascript; charset=utf-8");
        assert_eq!(response.headers()[header::CACHE_CONTROL], "public, max-age=31536000, immutable");
        assert!(!response.headers().contains_key(header::CONTENT_SECURITY_POLICY));
    }

    #[test]
    fn each_encoding_has_a_different_etag() {
        let plain = asset_response(&SCRIPT, &request(&[(header::ACCEPT_ENCODING, "br, gzip;q=0")]));
        assert!(!plain.headers().contains_key(header::CONTENT_ENCODING));
        assert_eq!(plain.headers()[header::ETAG], "\"77\"");
        let small = asset_response(&SCRIPT, &request(&[(header::ACCEPT_ENCODING, "br, gzip")]));
        assert_eq!(small.headers()[header::CONTENT_ENCODING], "gzip");
        assert_eq!(small.headers()[header::ETAG], "\"77-gz\"");
    }

    #[test]
    fn a_matching_etag_returns_not_modified() {
        for known in ["\"77\"", "W/\"77\"", "\"1\", \"77\"", "*"] {
            let response = asset_response(&SCRIPT, &request(&[(header::IF_NONE_MATCH, known)]));
            assert_eq!(response.status(), StatusCode::NOT_MODIFIED, "{known}");
            assert_eq!(response.headers()[header::ETAG], "\"77\"");
        }
        let response = asset_response(&SCRIPT, &request(&[(header::IF_NONE_MATCH, "\"78\"")]));
        assert_eq!(response.status(), StatusCode::OK);
    }
}

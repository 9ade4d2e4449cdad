//! Fast path for native tiles and DICOM frames whose slide is open and whose data is in memory.
//!
//! These are served on the connection thread before the router runs, because its middleware would cost more than the
//! tile itself. The fast path never blocks, and its responses equal those of the regular handlers. All other requests
//! fall through to the router.

use super::{
    deep_zoom::{self, DeepZoomParams},
    links, response, tiles, without_label,
};
use crate::{
    node::Node,
    pixels::{ImageEncoding, OpenedSlide},
};
use axum::http::{HeaderValue, Method, Request, Response, header};
use bytes::Bytes;
use microtome_incoming_http::{FastPath, Metrics, cors};
use microtome_proto::internal::SHARE_ROUTE;
use std::{
    fmt, mem,
    sync::{Arc, atomic::Ordering},
    time::Instant,
};

/// Creates the fast path handler.
pub(crate) fn fast_path(node: &Arc<Node>, metrics: &Metrics) -> FastPath {
    let (tiles, zoom) = (metrics.route(tiles::ROUTE), metrics.route(deep_zoom::ROUTE));
    let (frames, node) = (metrics.route(SHARE_ROUTE), Arc::clone(node));
    Arc::new(move |request| {
        let start = Instant::now();
        if !is_plain(request) {
            return None;
        }
        let origin = node.origins.of(request.headers());
        let path = request.uri().path();
        if path.starts_with("/t/") {
            let (mut headers, frame) = links::try_native_frame(&node, request)?;
            cors::allow(&mut headers);
            origin.answer(&mut headers);
            node.tiles_served.fetch_add(1, Ordering::Relaxed);
            frames.count(start);
            let mut response = Response::new(frame);
            *response.headers_mut() = headers;
            return Some(response);
        }
        let (tile, tag, route_metrics) = if let Some(address) = tiles::NativeTileAddress::parse(path) {
            let position = |_: &OpenedSlide| Some((address.level, address.column, address.row));
            let (tile, tag) = read(&node, request, address.id, position, address.name(None))?;
            (tile, tag, &tiles)
        } else {
            let address =
                deep_zoom::DeepZoomAddress::parse(path).filter(|address| address.format == ImageEncoding::Jpeg)?;
            let position = |opened: &OpenedSlide| opened.zoom.native(address.level, address.column, address.row);
            let (tile, tag) = read(&node, request, address.id, position, address.name(DeepZoomParams::default()))?;
            (tile, tag, &zoom)
        };
        let mut headers = mem::take(request.headers_mut());
        response::set_native_headers(&mut headers, ImageEncoding::Jpeg.media_type(), tag);
        cors::allow(&mut headers);
        origin.answer(&mut headers);
        node.tiles_served.fetch_add(1, Ordering::Relaxed);
        route_metrics.count(start);
        let mut response = Response::new(tile);
        *response.headers_mut() = headers;
        Some(response)
    })
}

/// Whether this is an unconditional GET with no query parameter except a token.
fn is_plain<B>(request: &Request<B>) -> bool {
    let has_only_token = |query: &str| query.starts_with("token=") && !query.contains('&');
    request.method() == Method::GET
        && request.uri().query().is_none_or(has_only_token)
        && ![header::IF_MATCH, header::IF_NONE_MATCH].iter().any(|name| request.headers().contains_key(name))
}

/// Returns a tile of material `id` and its ETag. `position` selects the level, column and row.
fn read<B>(
    node: &Node,
    request: &Request<B>,
    id: &str,
    position: impl Fn(&OpenedSlide) -> Option<(usize, u32, u32)>,
    name: impl fmt::Display,
) -> Option<(Bytes, HeaderValue)> {
    let caller = node.auth.fast_path_caller(request.method(), request.uri(), request.headers())?;
    // The router records the first tile of a viewing, and asks whether a token is still in force.
    if !node.accesses.has_viewing_of(id, &caller) || !node.grants.is_confirmed(&caller) {
        return None;
    }
    let blob = || node.transfers.readable(&id.parse().ok()?);
    let hides_label = caller.material_without_label().is_some();
    let position = |opened: &OpenedSlide| {
        // The router asks whether the file is still in the trash, and says why a picture is refused.
        if opened.blob().seems_removed() || (hides_label && !without_label::is_tissue(opened)) {
            return None;
        }
        position(opened)
    };
    let (tile, hash) = node.pixels.try_native(id, blob, position)?;
    let tile = if hides_label { without_label::tile(tile) } else { tile };
    Some((tile, response::tag(&hash, name).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_with_options_fall_through_to_the_router() {
        let request = |method: &str, uri: &str| Request::builder().method(method).uri(uri).body(()).unwrap();
        assert!(is_plain(&request("GET", "/tiles/m-1/0/0_0.jpg")));
        assert!(is_plain(&request("GET", "/tiles/m-1/0/0_0.jpg?token=a.b.c")));
        for uri in ["/x?icc=srgb", "/x?token=a&icc=srgb", "/x?tile_size=254&overlap=1", "/x?"] {
            assert!(!is_plain(&request("GET", uri)), "{uri}");
        }
        assert!(!is_plain(&request("HEAD", "/x")));
        for name in [header::IF_MATCH, header::IF_NONE_MATCH] {
            let mut conditional = request("GET", "/x");
            conditional.headers_mut().insert(name, HeaderValue::from_static("*"));
            assert!(!is_plain(&conditional));
        }
    }
}

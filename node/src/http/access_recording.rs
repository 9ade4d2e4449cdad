//! Recognises the requests that are viewings or downloads, and records them for the audit log.

use super::file::check_secret;
use crate::ReplicaStore;
use axum::{
    extract::Request,
    http::{Method, StatusCode, Uri},
    middleware::Next,
    response::Response,
};
use microtome_proto::{
    MaterialId, Timestamp,
    internal::{AccessKind, MaterialAccess},
    token::{Role, material_read},
};
use microtome_server::{ClientIp, auth::Caller};
use percent_encoding::percent_decode_str;

/// The Deep Zoom level of at most 256 pixels, which lists use as a thumbnail.
const THUMBNAIL_LEVEL: u32 = 8;

pub(super) async fn record(store: &ReplicaStore, request: Request, next: Next) -> Response {
    let caller = Caller::of(request.extensions()).ok();
    let caller = caller.filter(|caller| caller.bearer().is_none_or(|bearer| bearer.role != Role::Server));
    let access = classify(request.method(), request.uri()).zip(caller);
    // Most requests continue a viewing, so spare them the copies.
    let access = access.filter(|((material, kind), caller)| {
        *kind != AccessKind::View || !store.accesses.has_viewing(material.as_str(), caller.name())
    });
    let access = access.map(|((material, kind), caller)| {
        let address = request.extensions().get().map(|ClientIp(ip)| ip.to_string()).unwrap_or_default();
        MaterialAccess { material, kind, by: caller.name().to_owned(), address, at: Timestamp::now() }
    });
    let response = next.run(request).await;
    let is_served = response.status().is_success() || response.status() == StatusCode::NOT_MODIFIED;
    if let Some(access) = access.filter(|_| is_served) {
        store.accesses.record(access);
    }
    response
}

fn classify(method: &Method, uri: &Uri) -> Option<(MaterialId, AccessKind)> {
    // The router decodes the path, so an escaped one must not go unrecorded.
    let path = percent_decode_str(uri.path()).decode_utf8_lossy();
    let material = material_read(method, &path).filter(|_| method == Method::GET)?.parse().ok()?;
    let kind = match path.split('/').skip(1).collect::<Vec<_>>()[..] {
        ["v1", "materials", _, "file"] if check_secret(uri.query()).is_none() => AccessKind::Download,
        ["v1", "materials", _, "files.zip"] | ["v1", "materials", _, "files", _, ..] => AccessKind::Download,
        ["dzi", _, level, _] if level.parse().is_ok_and(|level: u32| level <= THUMBNAIL_LEVEL) => return None,
        ["dzi" | "tiles", _, _, _] | ["regions", _] | ["iiif", _, _, _, _, _, _] => AccessKind::View,
        _ => return None,
    };
    Some((material, kind))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pixels_and_files_are_accesses_and_thumbnails_are_not() {
        let kind = |uri: &str| classify(&Method::GET, &uri.parse().unwrap()).map(|(_, kind)| kind);
        for uri in [
            "/tiles/m-1/0/0_0.jpg",
            "/tiles/m%2D1/0/0_0.jpg?check=x",
            "/dzi/m-1_files/9/0_0.jpg",
            "/regions/m-1?w=1&h=1",
            "/iiif/3/m-1/full/max/0/default.jpg",
        ] {
            assert_eq!(kind(uri), Some(AccessKind::View), "{uri}");
        }
        for path in ["file", "files.zip", "files/a/Index.dat"] {
            assert_eq!(kind(&format!("/v1/materials/m-1/{path}")), Some(AccessKind::Download));
        }
        for uri in [
            "/tiles/m-1/tiles.json",
            "/dzi/m-1_files/8/0_0.jpg",
            "/v1/materials/m-1/slide",
            "/v1/materials/m-1/associated/thumbnail",
            "/v1/materials/m-1/file?check=x",
        ] {
            assert_eq!(kind(uri), None, "{uri}");
        }
    }
}

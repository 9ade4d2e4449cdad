//! Recognises the requests that are viewings or downloads, and records them for the audit log before they are served.

use crate::{node::Node, pixels::OpenedSlide};
use axum::{
    extract::Request,
    http::{Method, StatusCode, Uri},
    middleware::Next,
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{ClientIp, auth::Caller};
use microtome_proto::{
    MaterialId, Timestamp,
    internal::{AccessKind, DetailedAccess, MaterialAccess, SlidePart},
    token::{Role, material_read},
};
use microtome_slide::{Selection, iiif};
use percent_encoding::percent_decode_str;
use std::sync::Arc;

/// The Deep Zoom level of at most 256 pixels, which lists use as a thumbnail.
const THUMBNAIL_LEVEL: u32 = 8;
/// The Deep Zoom level of at most 4,096 pixels, which is also the size of an archive's preview.
const PREVIEW_LEVEL: u32 = 12;
/// IIIF has no address for a thumbnail. Galleries ask for the whole image in at most this size.
const IIIF_THUMBNAIL_SIDE: u32 = 512;

pub(super) async fn record(node: &Node, request: Request, next: Next) -> Response {
    let caller = Caller::of(request.extensions()).ok();
    let caller = caller.filter(|caller| caller.bearer().is_none_or(|bearer| bearer.role != Role::Server));
    let access = classify(&super::uploads::method(&request), request.uri()).zip(caller);
    // Most requests continue a viewing, so spare them the copies.
    let access = access.filter(|((material, kind, part), caller)| {
        (*kind, *part) != (AccessKind::View, None) || !node.accesses.has_viewing_of(material.as_str(), caller)
    });
    let access = access.map(|((material, kind, part), caller)| {
        let address = request.extensions().get().map(|ClientIp(ip)| ip.to_string()).unwrap_or_default();
        let by = caller.name().to_owned();
        let user = caller.user().map(str::to_owned);
        let access = MaterialAccess { material, kind, by, user, address, at: Timestamp::now() };
        DetailedAccess { access, part }
    });
    let uri = request.uri().clone();
    let response = next.run(request).await;
    let is_served = response.status().is_success() || response.status() == StatusCode::NOT_MODIFIED;
    if let Some(mut access) = access.filter(|_| is_served) {
        let material = &access.access.material;
        if access.part.is_none() && Box::pin(is_thumbnail(node, material, uri.path(), uri.query())).await {
            access.part = Some(SlidePart::Thumbnail);
        }
        if let Err(problem) = Box::pin(node.accesses.record(access)).await {
            return problem.into_response();
        }
    }
    response
}

/// Whether pixels are those of a thumbnail, or are fetched ahead and may never be shown. The reader's word for the
/// latter counts only for small levels of the first image.
pub(super) async fn is_thumbnail(node: &Node, material: &MaterialId, path: &str, query: Option<&str>) -> bool {
    let query = percent_decode_str(query.unwrap_or_default()).decode_utf8_lossy();
    let is_first_image = !query.contains("image=");
    let is_preview = is_first_image && query.split('&').any(|pair| pair == "preview=true");
    let path = percent_decode_str(path).decode_utf8_lossy();
    match path.split('/').skip(1).collect::<Vec<_>>()[..] {
        ["dzi", _, level, _] => {
            let level_max = if is_preview { PREVIEW_LEVEL } else { THUMBNAIL_LEVEL };
            level.parse().is_ok_and(|level: u32| level <= level_max)
        }
        ["tiles", _, level, _] if is_preview => {
            longer_side_of_level(node, material, level).await.is_some_and(|side| side <= 1 << PREVIEW_LEVEL)
        }
        ["iiif", version, _, "full", size, _, _] if is_first_image => {
            longer_side_in_iiif(node, material, version, size).await.is_some_and(|side| side <= IIIF_THUMBNAIL_SIDE)
        }
        _ => false,
    }
}

async fn first_image(node: &Node, material: &MaterialId) -> Option<Arc<OpenedSlide>> {
    let blob = node.store.open(material).await.ok()??;
    node.pixels.slide(&blob, &Selection::default()).await.ok()
}

async fn longer_side_of_level(node: &Node, material: &MaterialId, level: &str) -> Option<u64> {
    let opened = first_image(node, material).await?;
    let level = opened.slide.levels().get(level.parse::<usize>().ok()?)?;
    Some(level.width.max(level.height))
}

async fn longer_side_in_iiif(node: &Node, material: &MaterialId, version: &str, size: &str) -> Option<u32> {
    let version = if version == "2" { iiif::Version::V2 } else { iiif::Version::V3 };
    let request = iiif::Request::parse(version, "full", size, "0", "default.jpg").ok()?;
    let (width, height) = iiif::Plan::new(&first_image(node, material).await?.slide, &request).ok()?.size();
    Some(width.max(height))
}

fn classify(method: &Method, uri: &Uri) -> Option<(MaterialId, AccessKind, Option<SlidePart>)> {
    // The router decodes the path, so an escaped one must not go unrecorded.
    let path = percent_decode_str(uri.path()).decode_utf8_lossy();
    if let Some(upload) = path.strip_prefix("/v1/uploads/").filter(|_| method == Method::GET) {
        return Some((upload.parse().ok()?, AccessKind::Download, None));
    }
    let material = material_read(method, &path).filter(|_| method == Method::GET)?.parse().ok()?;
    let part = match path.split('/').skip(1).collect::<Vec<_>>()[..] {
        ["v1", "materials", _, "file" | "files.zip"] | ["v1", "materials", _, "files" | "dicom", _, ..] => {
            return Some((material, AccessKind::Download, None));
        }
        ["v1", "materials", _, "associated", name, ..] => Some(SlidePart::of_image(name)),
        ["dzi", _, level, _] if level.parse().is_ok_and(|level: u32| level <= THUMBNAIL_LEVEL) => {
            Some(SlidePart::Thumbnail)
        }
        ["dzi" | "tiles", _, _, _] | ["regions", _] | ["iiif", _, _, _, _, _, _] => None,
        ["v1", "materials", _, "shapes", _] => None,
        // So a new route is recorded even if it is not listed here.
        _ => Some(SlidePart::Metadata),
    };
    Some((material, AccessKind::View, part))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_read_of_a_material_is_an_access() {
        let kind = |uri: &str| classify(&Method::GET, &uri.parse().unwrap()).map(|(_, kind, part)| (kind, part));
        for uri in [
            "/tiles/m-1/0/0_0.jpg",
            "/tiles/m%2D1/0/0_0.jpg?check=x",
            "/dzi/m-1_files/9/0_0.jpg",
            "/regions/m-1?w=1&h=1",
            "/v1/materials/m-1/shapes/window?x=0",
            "/iiif/3/m-1/full/max/0/default.jpg",
        ] {
            assert_eq!(kind(uri), Some((AccessKind::View, None)), "{uri}");
        }
        for path in ["file", "files.zip", "files/a/Index.dat", "dicom/1.2"] {
            assert_eq!(kind(&format!("/v1/materials/m-1/{path}")), Some((AccessKind::Download, None)));
        }
        for (uri, part) in [
            ("/tiles/m-1/tiles.json", SlidePart::Metadata),
            ("/v1/materials/m-1/slide", SlidePart::Metadata),
            ("/dzi/m-1_files/8/0_0.jpg", SlidePart::Thumbnail),
            ("/v1/materials/m-1/associated/thumbnail", SlidePart::Thumbnail),
            ("/v1/materials/m-1/associated/%6Cabel.png", SlidePart::Label),
            ("/v1/materials/m-1/associated/macro", SlidePart::Macro),
            ("/v1/materials/m-1/associated/a%2Fb", SlidePart::OtherImage),
        ] {
            assert_eq!(kind(uri), Some((AccessKind::View, Some(part))), "{uri}");
        }
        assert_eq!(kind("/v1/materials/m-1/file?check=x"), Some((AccessKind::Download, None)));
        assert_eq!(kind("/v1/uploads/m-1"), Some((AccessKind::Download, None)));
    }
}

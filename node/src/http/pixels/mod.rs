//! Viewer routes: tiles, Deep Zoom, IIIF, regions, associated images and slide metadata.

pub(super) mod base_url;
mod deep_zoom;
mod dicom;
mod fast_path;
mod iiif;
mod info;
pub(super) mod links;
mod regions;
mod response;
mod shapes;
mod tiles;
mod without_label;

pub(crate) use fast_path::fast_path;
pub(crate) use without_label::{hide_label, without_name};

use super::declared_parts::taking;
use crate::{
    node::Node,
    pixels::{OpenedSlide, request_params::Icc},
    storage::blobs::Blob,
};
use axum::{
    Router,
    http::Uri,
    response::{IntoResponse as _, Response},
    routing::get,
};
use bytes::Bytes;
use microtome_proto::{Code, MaterialId, Problem, redaction::Redaction};
use microtome_slide::{Selection, icc::ToSrgb, redaction};
use serde::Deserialize;
use std::sync::Arc;

pub(crate) fn routes() -> Router<Arc<Node>> {
    let of_slide = ["image", "z", "t", "channels", "holes", "calibration"];
    let of_window = ["downsample", "height", "width", "x", "y"];
    Router::new()
        .route("/tiles/{id}/tiles.json", get(info::slide))
        .route(tiles::ROUTE, get(tiles::tile))
        .route("/dzi/{name}", get(deep_zoom::descriptor))
        .route(deep_zoom::ROUTE, get(deep_zoom::tile))
        .route("/iiif/{version}/{id}", get(iiif::base))
        .route("/iiif/{version}/{id}/info.json", get(iiif::info))
        .route("/iiif/{version}/{id}/{region}/{size}/{rotation}/{picture}", get(iiif::image))
        .route("/regions/{id}", get(regions::region))
        .route("/v1/materials/{id}/slide", taking(&of_slide, get(info::slide)))
        .route("/v1/materials/{id}/dicom", taking(&[], get(dicom::downloads::list)))
        .route("/v1/materials/{id}/dicom/{uid}", taking(&["download"], get(dicom::downloads::instance)))
        .route("/v1/materials/{id}/icc", taking(&["image", "z", "t", "channels"], get(info::icc_profile)))
        .route("/v1/materials/{id}/associated/{name}", taking(&["icc"], get(info::associated)))
        .route("/v1/materials/{id}/shapes", taking(&[], get(shapes::counts)))
        .route("/v1/materials/{id}/shapes/window", taking(&of_window, get(shapes::window)))
        .route("/v1/materials/{id}/shapes/at", taking(&["tolerance", "x", "y"], get(shapes::at)))
}

/// Query parameters of an image request.
#[derive(Debug, Clone, Copy, Deserialize)]
struct ColourParams {
    icc: Option<Icc>,
}

/// Returns the requested colour transform, or `None` if none was requested or the slide has no profile.
async fn srgb_transform(
    node: &Node,
    blob: &Blob,
    opened: &Arc<OpenedSlide>,
    icc: Option<Icc>,
) -> Result<Option<ToSrgb>, ImageRequestError> {
    match icc {
        Some(Icc::Srgb) => check_read(blob, node.pixels.to_srgb(opened).await),
        None => Ok(None),
    }
}

/// The reason why an image cannot be served.
enum ImageRequestError {
    /// The request or the slide is invalid.
    Problem(Problem),
    /// This node has no replica.
    Absent(MaterialId),
    /// The local replica is damaged. Another one may be intact.
    Damaged(MaterialId, Box<Problem>),
}

impl From<Problem> for ImageRequestError {
    fn from(problem: Problem) -> Self {
        Self::Problem(problem)
    }
}

/// Converts a handler's result to a response, redirecting to another replica where that can help.
async fn reply(node: &Node, uri: &Uri, result: Result<Response, ImageRequestError>) -> Response {
    match result {
        Ok(response) => response,
        Err(ImageRequestError::Problem(problem)) => problem.into_response(),
        Err(ImageRequestError::Absent(id)) => super::redirect_to_replica(node, &id, uri).await,
        Err(ImageRequestError::Damaged(id, problem)) => {
            super::redirect::redirect_after_failure(node, &id, uri, *problem).await
        }
    }
}

fn require_replica(node: &Node, id: &str) -> Result<Arc<Blob>, ImageRequestError> {
    let id: MaterialId = id.parse().map_err(|_| bad_request(format!("'{id}' is not a valid material id")))?;
    node.transfers.readable(&id).ok_or(ImageRequestError::Absent(id))
}

/// Classifies the error of a replica read.
fn check_read<T>(blob: &Blob, result: Result<T, Problem>) -> Result<T, ImageRequestError> {
    result.map_err(|problem| match problem.code {
        Code::Unavailable => ImageRequestError::Damaged(blob.manifest().replica.material.clone(), Box::new(problem)),
        _ => ImageRequestError::Problem(problem),
    })
}

async fn open_slide(
    node: &Node,
    blob: &Arc<Blob>,
    selection: &Selection,
) -> Result<Arc<OpenedSlide>, ImageRequestError> {
    check_read(blob, node.pixels.slide(blob, selection).await)
}

fn bad_request(detail: impl Into<String>) -> Problem {
    Problem::new(Code::BadRequest, detail)
}

/// Parses a path number. Overflow saturates, so that it is reported as outside the slide instead of malformed.
fn number(text: &str) -> Option<u32> {
    let digits = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    digits.then(|| text.parse().unwrap_or(u32::MAX))
}

/// `{column}_{row}.{suffix}`.
fn tile_name(text: &str) -> Option<(u32, u32, &str)> {
    let (position, suffix) = text.rsplit_once('.')?;
    let (column, row) = position.split_once('_')?;
    Some((number(column)?, number(row)?, suffix))
}

fn redact_tile(tile: Bytes, policy: Redaction) -> Bytes {
    let redacted = (!policy.is_nothing()).then(|| redaction::without_comments(&tile));
    redacted.flatten().map_or(tile, Bytes::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tile_names_are_parsed() {
        assert_eq!(tile_name("12_3.jpg"), Some((12, 3, "jpg")));
        assert_eq!(tile_name("99999999999_0.png"), Some((u32::MAX, 0, "png")));
        for text in ["", "1_2", "_2.jpg", "1_.jpg", "-1_2.jpg", "+1_2.jpg", "1_2_3.jpg", "1.jpg", "a_b.jpg"] {
            assert_eq!(tile_name(text), None, "{text}");
        }
    }
}

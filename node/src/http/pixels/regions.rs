//! `/regions/{id}`: rectangles of a slide, on a level or at a resolution in microns.

use super::{
    ImageRequestError, check_read, open_slide, reply, require_replica, response::ImageResponder, srgb_transform,
};
use crate::{
    node::Node,
    pixels::{
        ImageSpec, RegionSpec, Resolution,
        request_params::{Icc, RegionParams},
        selection::{Selected, with_selection},
    },
};
use axum::{
    extract::{OriginalUri, State},
    http::{HeaderMap, HeaderName, HeaderValue},
    response::Response,
};
use microtome_incoming_http::extract::{Path, Query};
use microtome_slide::Selection;
use std::sync::Arc;

/// Dimensions of the image. Raw pixels have no file header that would contain them.
const WIDTH: HeaderName = HeaderName::from_static("microtome-width");
const HEIGHT: HeaderName = HeaderName::from_static("microtome-height");
const SAMPLES: HeaderName = HeaderName::from_static("microtome-samples");

pub(super) async fn region(
    State(node): State<Arc<Node>>,
    Path(id): Path<String>,
    Query(params): Query<RegionParams>,
    Selected(selection): Selected,
    OriginalUri(uri): OriginalUri,
    headers: HeaderMap,
) -> Response {
    reply(&node, &uri, serve_region(&node, &id, params, &selection, &headers).await).await
}

pub(super) async fn serve_region(
    node: &Node,
    id: &str,
    params: RegionParams,
    selection: &Selection,
    headers: &HeaderMap,
) -> Result<Response, ImageRequestError> {
    let region = params.validated()?;
    let blob = require_replica(node, id)?;
    let colours = Icc::tag(params.icc);
    let follows_pixel_size = matches!(region.resolution, Resolution::Mpp(_));
    let mut tag = region.tag();
    if follows_pixel_size && let Some(size) = blob.corrected_pixel_size() {
        tag += &format!("-{size}");
    }
    let tagged = ImageResponder::new(
        &blob.manifest().blake3,
        with_selection(format_args!("{tag}{colours}"), selection),
        headers,
    )?
    .revalidated(follows_pixel_size);
    if let Some(unchanged) = tagged.unchanged() {
        return Ok(unchanged);
    }
    let slide = open_slide(node, &blob, selection).await?;
    region.check(&slide.slide, id)?;
    let RegionSpec { width, height, format, .. } = region;
    let samples = region.sample_count(&slide.slide);
    let to_srgb = srgb_transform(node, &blob, &slide, params.icc).await?;
    let bytes = check_read(&blob, node.pixels.image(&slide, ImageSpec::Region(region), to_srgb).await)?;
    let mut response = tagged.image(format.media_type(), bytes);
    response.headers_mut().insert(WIDTH, HeaderValue::from(width));
    response.headers_mut().insert(HEIGHT, HeaderValue::from(height));
    response.headers_mut().insert(SAMPLES, HeaderValue::from(samples));
    Ok(response)
}

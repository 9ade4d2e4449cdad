//! The slide's description, its ICC profile, and its associated images.

use super::{
    ImageRequestError, check_read, open_slide, reply, require_replica, response::ImageResponder, srgb_transform,
    without_label,
};
use crate::{
    node::Node,
    pixels::{
        ImageEncoding, ImageSpec, overview,
        request_params::Icc,
        selection::{Selected, with_selection},
        slide_info,
        slide_info::DescriptionParams,
    },
};
use axum::{
    Extension,
    extract::{OriginalUri, State},
    http::{HeaderMap, HeaderValue, Method, header},
    response::{IntoResponse as _, Response},
};
use bytes::Bytes;
use microtome_incoming_http::{
    accept::Accept,
    auth::Caller,
    extract::{Path, Query},
};
use microtome_proto::{
    Code, Problem,
    slide::{IccProfile, SlideDescription},
};
use microtome_slide::{Selection, icc};
use serde::Deserialize;
use std::sync::Arc;

/// The only associated image that the ICC profile applies to. The others come from a separate camera.
const PROFILED_IMAGE: &str = "thumbnail";

pub(super) async fn slide(
    State(node): State<Arc<Node>>,
    Extension(caller): Extension<Caller>,
    Query(params): Query<DescriptionParams>,
    Path(id): Path<String>,
    Selected(selection): Selected,
    OriginalUri(uri): OriginalUri,
    method: Method,
) -> Response {
    // It reveals nothing of the slide, so it is no viewing.
    if method == Method::HEAD
        && let Ok(blob) = require_replica(&node, &id)
    {
        overview::prepare(&blob);
    }

    let respond = |info| {
        let hides = caller.material_without_label().is_some() || caller.hides_names();
        let info = if hides { without_label::description(info) } else { info };
        // The response contains the material's name, which can change.
        ([(header::CACHE_CONTROL, "no-cache")], axum::Json(info)).into_response()
    };
    reply(&node, &uri, describe(&node, &id, &selection, params).await.map(respond)).await
}

pub(super) async fn describe(
    node: &Node,
    id: &str,
    selection: &Selection,
    params: DescriptionParams,
) -> Result<SlideDescription, ImageRequestError> {
    let blob = require_replica(node, id)?;
    let slide = open_slide(node, &blob, selection).await?;
    let mut info = slide_info::describe(&slide.slide, selection, &blob.manifest().replica.material, &blob.name());
    // A damaged profile must not hide the slide. The profile's route reports the error.
    let profile = match node.pixels.icc_profile(&slide).await {
        Err(problem) if problem.code == Code::DamagedSlide => None,
        profile => check_read(&blob, profile)?,
    };
    info.slide.icc = profile.map(|profile| IccProfile {
        size: profile.len() as u64,
        description: icc::description(&profile).unwrap_or_default(),
        url: format!(
            "/v1/materials/{}/icc{}",
            info.slide.id,
            selection.image.map(|image| format!("?image={image}")).unwrap_or_default()
        ),
    });
    info.corrected_mpp = slide.slide.given_mpp();
    if params.calibration {
        info.calibration = Some(check_read(&blob, node.pixels.calibration(&slide).await)?);
    }
    if params.holes {
        info.holes = match node.pixels.holes(&slide).await {
            // The tiles of a damaged table fail by themselves.
            Err(problem) if problem.code == Code::DamagedSlide => Vec::new(),
            holes => check_read(&blob, holes)?,
        };
    }
    Ok(info)
}

pub(super) async fn icc_profile(
    State(node): State<Arc<Node>>,
    Path(id): Path<String>,
    Selected(selection): Selected,
    OriginalUri(uri): OriginalUri,
    headers: HeaderMap,
) -> Response {
    reply(&node, &uri, profile(&node, &id, &selection, &headers).await).await
}

pub(super) async fn profile(
    node: &Node,
    id: &str,
    selection: &Selection,
    headers: &HeaderMap,
) -> Result<Response, ImageRequestError> {
    let blob = require_replica(node, id)?;
    let tagged = ImageResponder::new(&blob.manifest().blake3, with_selection("icc", selection), headers)?;
    if let Some(unchanged) = tagged.unchanged() {
        return Ok(unchanged);
    }
    let slide = open_slide(node, &blob, selection).await?;
    match check_read(&blob, node.pixels.icc_profile(&slide).await)? {
        Some(profile) => Ok(tagged.image("application/vnd.iccprofile", Bytes::from(profile))),
        None => Err(Problem::new(Code::NoIccProfile, format!("{id} has no ICC profile")).into()),
    }
}

/// Query parameters of an associated image request.
#[derive(Debug, Clone, Copy, Deserialize)]
pub(super) struct AssociatedImageParams {
    icc: Option<Icc>,
}

pub(super) async fn associated(
    State(node): State<Arc<Node>>,
    Path((id, name)): Path<(String, String)>,
    Query(colours): Query<AssociatedImageParams>,
    OriginalUri(uri): OriginalUri,
    headers: HeaderMap,
) -> Response {
    reply(&node, &uri, image(&node, &id, &name, colours.icc, &headers).await).await
}

pub(super) async fn image(
    node: &Node,
    id: &str,
    name: &str,
    icc: Option<Icc>,
    headers: &HeaderMap,
) -> Result<Response, ImageRequestError> {
    let blob = require_replica(node, id)?;
    let slide = open_slide(node, &blob, &Selection::default()).await?;
    let by_suffix =
        || name.rsplit_once('.').and_then(|(stem, suffix)| Some((stem, ImageEncoding::from_extension(suffix)?)));
    let index_of = |name: &str| slide.slide.associated().iter().position(|image| image.name == name);
    let accepted = if wants_png(headers) { ImageEncoding::Png } else { ImageEncoding::Jpeg };
    let found = match index_of(name) {
        Some(index) => Some((name, index, accepted)),
        None => by_suffix().and_then(|(stem, format)| Some((stem, index_of(stem)?, format))),
    };
    let Some((name, index, format)) = found else {
        let names: Vec<_> = slide.slide.associated().iter().map(|image| image.name.as_str()).collect();
        let has = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        let detail = format!("{id} has no associated image '{name}'; it has {has}");
        return Err(Problem::new(Code::OutsideSlide, detail).into());
    };
    let icc = icc.filter(|_| name == PROFILED_IMAGE);
    let colours = Icc::tag(icc);
    let tagged =
        ImageResponder::new(&blob.manifest().blake3, format_args!("a-{index}-{}{colours}", format.suffix()), headers)?;
    if let Some(unchanged) = tagged.unchanged() {
        return Ok(unchanged);
    }
    let spec = ImageSpec::Associated { name: name.to_owned(), format };
    let to_srgb = srgb_transform(node, &blob, &slide, icc).await?;
    let bytes = check_read(&blob, node.pixels.image(&slide, spec, to_srgb).await)?;
    let mut response = tagged.image(format.media_type(), bytes);
    response.headers_mut().insert(header::VARY, HeaderValue::from_static("accept"));
    Ok(response)
}

/// Whether the client accepts PNG but not JPEG or a wildcard.
fn wants_png(headers: &HeaderMap) -> bool {
    let accept = Accept::of(headers);
    accept.names("image/png") && !["image/jpeg", "image/*", "*/*"].into_iter().any(|other| accept.names(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn png_is_only_sent_if_jpeg_is_not_accepted() {
        let wants = |accept: &str| wants_png(&HeaderMap::from_iter([(header::ACCEPT, accept.parse().unwrap())]));
        assert!(wants("image/png") && wants("Image/PNG;q=0.9, text/html"));
        assert!(!wants("image/png,image/*;q=0.8") && !wants("*/*") && !wants("image/jpeg, image/png"));
    }
}

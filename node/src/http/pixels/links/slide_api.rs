//! `slides/PATH/-/…`: the description, tiles, regions, associated images and profile, as in the API for materials.

use super::{LinkRequest, not_found, redact_tile};
use crate::{
    http::{
        access_recording::is_thumbnail,
        pixels::{ColourParams, ImageRequestError, deep_zoom, info, regions, tiles},
    },
    pixels::{hidden, selection::Selected, slide_info::PATH_SEGMENT},
};
use axum::{
    Json,
    extract::FromRequestParts,
    http::{HeaderMap, header},
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::extract::Query;
use microtome_proto::{Code, Problem, internal::SlidePart, redaction::Redaction, slide::SlideDescription};
use microtome_slide::{Selection, redaction::visible_properties};
use percent_encoding::utf8_percent_encode;

pub(super) async fn respond(context: LinkRequest<'_>, rest: &str) -> Result<Response, ImageRequestError> {
    let (LinkRequest { node, shared, .. }, parts) = (context, &mut context.request.clone());
    let Selected(selection) = Selected::from_request_parts(parts, &()).await?;
    let Query(ColourParams { icc }) = Query::from_request_parts(parts, &()).await?;
    if !shared.hide.is_nothing() && selection.image.is_some_and(|image| image > 0) {
        let detail = "this link gives out only a file's first image, because another one may be its label";
        return Err(Problem::new(Code::Forbidden, detail).into());
    }
    if !shared.hide.is_nothing() {
        // The handlers below open the slide without the policy.
        context.open(&selection).await?;
    }
    // The responses have no ETags, so preconditions do not apply.
    let accept = context.request.headers.get(header::ACCEPT).map(|value| (header::ACCEPT, value.clone()));
    let (id, headers) = (shared.material.as_str(), &HeaderMap::from_iter(accept));
    match rest.split_once('/').unwrap_or((rest, "")) {
        ("slide", "") => {
            let Query(params) = Query::from_request_parts(parts, &()).await?;
            let description = info::describe(node, id, &selection, params).await?;
            let description = describe(context, description, &selection);
            Ok(([(header::CACHE_CONTROL, "no-store")], Json(description)).into_response())
        }
        ("icc", "") => info::profile(node, id, &selection, headers).await,
        ("associated", name) if shared.hide.is_nothing() => {
            let response = info::image(node, id, name, icc, headers).await?;
            context.record_part(SlidePart::of_image(name)).await?;
            Ok(response)
        }
        ("region", "") => {
            let Query(params) = Query::from_request_parts(parts, &()).await?;
            let response = regions::serve_region(node, id, params, &selection, headers).await?;
            context.record_viewing().await?;
            Ok(response)
        }
        (tree @ ("tiles" | "dzi"), tile) => {
            let response = if tree == "tiles" {
                tiles::serve_tile(node, &format!("/tiles/{id}/{tile}"), icc, &selection, headers).await?
            } else {
                let (Query(grid), (level, tile)) =
                    (Query::from_request_parts(parts, &()).await?, tile.split_once('/').unwrap_or_default());
                deep_zoom::serve_tile(node, [&format!("{id}_files"), level, tile], grid, &selection, headers).await?
            };
            let (parts, body) = response.into_parts();
            let bytes = axum::body::to_bytes(body, usize::MAX)
                .await
                .map_err(|error| Problem::new(Code::Internal, error.to_string()))?;
            record_tile(context, tree, tile).await?;
            Ok(Response::from_parts(parts, redact_tile(bytes, shared.hide).into()))
        }
        _ => Err(not_found(&format!("'{rest}'"))),
    }
}

async fn record_tile(context: LinkRequest<'_>, tree: &str, tile: &str) -> Result<(), Problem> {
    if context.has_viewing() {
        return Ok(());
    }
    let material = &context.shared.material;
    let path = format!("/{tree}/{material}/{tile}");
    if Box::pin(is_thumbnail(context.node, material, &path, context.request.uri.query())).await {
        return context.record_part(SlidePart::Thumbnail).await;
    }
    context.record_viewing().await
}

/// Replaces the URLs with those of the link, and removes what its policy hides.
fn describe(
    LinkRequest { link, shared, .. }: LinkRequest<'_>,
    mut description: SlideDescription,
    selection: &Selection,
) -> SlideDescription {
    let (base, slide) = (link.url_path("slides") + "/-", &mut description.slide);
    let query = if *selection == Selection::default() { String::new() } else { format!("?{selection}") };
    (slide.id, slide.name) = (shared.shown_id(), shared.name.clone());
    slide.tiles = format!("{base}/tiles/{{level}}/{{col}}_{{row}}.jpg{query}");
    (slide.deep_zoom, slide.iiif) = Default::default();
    for image in &mut slide.associated {
        image.url = format!("{base}/associated/{}", utf8_percent_encode(&image.name, PATH_SEGMENT));
    }
    if let Some(profile) = &mut slide.icc {
        profile.url = format!("{base}/icc{query}");
    }
    if let Some(hidden) = hidden(shared.hide) {
        // In some formats, even the thumbnail shows the label.
        slide.associated.clear();
        slide.properties = visible_properties(&slide.properties, hidden);
        (description.images, description.image) = Default::default();
    }
    if shared.hide == Redaction::Identifiers {
        description.warnings.clear();
    }
    description
}

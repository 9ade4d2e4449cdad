//! What the pixel routes hold back from a ticket whose scope lacks `label`. It is what a link that hides identifiers does.

use super::{open_slide, redact_tile, require_replica, response};
use crate::{
    node::Node,
    pixels::{OpenedSlide, selection::Selected},
};
use axum::{
    RequestExt as _,
    extract::{Request, State},
    http::{HeaderValue, header},
    middleware::Next,
    response::Response,
};
use bytes::Bytes;
use microtome_incoming_http::{auth::Caller, redacted_errors};
use microtome_proto::{Code, MaterialId, Problem, redaction::Redaction, slide::SlideDescription};
use microtome_slide::Selection;
use std::sync::Arc;

/// Middleware for all pixel routes.
pub(crate) async fn hide_label(
    State(node): State<Arc<Node>>,
    mut request: Request,
    next: Next,
) -> Result<Response, Problem> {
    let hidden = Caller::of(request.extensions()).ok().and_then(Caller::material_without_label).cloned();
    let Some(id) = hidden else { return Ok(next.run(request).await) };
    let part = request.uri().path().strip_prefix("/v1/materials/").and_then(|rest| rest.split('/').nth(1));
    // DICOM is the original, which has the label anyway, and shapes are no picture.
    if matches!(part, Some("dicom" | "shapes")) {
        return Ok(next.run(request).await);
    }
    let Selected(selection) = request.extract_parts().await?;
    Box::pin(require_tissue(&node, &id, &selection)).await?;
    let response = next.run(request).await;
    if !response::is_native(response.headers()) {
        return Ok(redacted_errors::rewrite(response, |problem| without_quotes(problem, &id)).await);
    }
    let (parts, body) = response.into_parts();
    let bytes = axum::body::to_bytes(body, usize::MAX).await;
    let bytes = bytes.map_err(|error| Problem::new(Code::Internal, error.to_string()))?;
    Ok(Response::from_parts(parts, tile(bytes).into()))
}

async fn require_tissue(node: &Node, id: &MaterialId, selection: &Selection) -> Result<(), Problem> {
    let refuse = |why: &str| {
        Err(Problem::new(Code::Forbidden, format!("this needs a ticket whose scope has 'label' too, because {why}")))
    };
    if selection.image.is_some_and(|image| image > 0) {
        return refuse("a file's further images may be its label");
    }
    // The handler reports these failures, or redirects to another node.
    let Ok(blob) = require_replica(node, id.as_str()) else { return Ok(()) };
    let Ok(opened) = open_slide(node, &blob, selection).await else { return Ok(()) };
    match opened.slide.doubt_about_tissue() {
        Some(doubt) => refuse(&format!("the picture is not known to be only tissue: {doubt}")),
        None => Ok(()),
    }
}

/// Takes the file's name out of any answer about it. A result has the name of its input.
pub(crate) async fn without_name(mut response: Response, id: &MaterialId) -> Response {
    if let Some(disposition) = response.headers_mut().get_mut(header::CONTENT_DISPOSITION) {
        let is_inline = disposition.as_bytes().starts_with(b"inline");
        *disposition = HeaderValue::from_static(if is_inline { "inline" } else { "attachment" });
    }
    redacted_errors::rewrite(response, |problem| without_quotes(problem, id)).await
}

fn without_quotes(problem: Problem, id: &MaterialId) -> Problem {
    if !redacted_errors::may_quote_file(problem.code) {
        return problem;
    }
    Problem { detail: format!("{id} cannot be read, and the ticket hides the details"), ..problem }
}

/// Whether the fast path may give out tiles of this slide without `label`.
pub(super) fn is_tissue(opened: &OpenedSlide) -> bool {
    opened.slide.doubt_about_tissue().is_none()
}

/// Erases the comments of a native tile, in which some scanners repeat the properties.
pub(super) fn tile(bytes: Bytes) -> Bytes {
    redact_tile(bytes, Redaction::Identifiers)
}

/// Leaves only what a viewer needs to show the tissue.
pub(super) fn description(mut description: SlideDescription) -> SlideDescription {
    description.slide.name = description.slide.id.to_string();
    description.slide.associated.clear();
    description.slide.properties.clear();
    description.images.clear();
    description.image = None;
    description.warnings.clear();
    description
}

//! Keeps the errors of a share from revealing what it hides.

use axum::{
    http::header,
    response::{IntoResponse as _, Response},
};
use microtome_proto::{Code, Problem, internal::SharedMaterial, redaction::Redaction};

const PROBLEM_LEN_MAX: usize = 1 << 20;

/// Replaces the material's id, which contains the time of its upload, and drops details that may quote its file or the path
/// of a copy.
pub fn redact(problem: Problem, shared: &SharedMaterial) -> Problem {
    let detail = match problem.code {
        _ if shared.hide != Redaction::Identifiers => return problem,
        Code::ArchiveUnavailable
        | Code::BadIccProfile
        | Code::DamagedSlide
        | Code::Internal
        | Code::NotASlide
        | Code::UnsupportedSlide => {
            format!("{} cannot be read, and the link hides the details", shared.name)
        }
        _ => problem.detail.replace(shared.material.as_str(), &shared.name),
    };
    Problem { detail, ..problem }
}

/// Applies [`redact`] to an error response.
pub async fn redact_response(response: Response, shared: &SharedMaterial) -> Response {
    if response.status().as_u16() < 400 || shared.hide != Redaction::Identifiers {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    let body = axum::body::to_bytes(body, PROBLEM_LEN_MAX).await.unwrap_or_default();
    let body = serde_json::from_slice(&body).map(|problem| redact(problem, shared).into_response().into_body());
    parts.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(parts, body.unwrap_or_default())
}

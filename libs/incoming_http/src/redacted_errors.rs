//! Keeps the errors of a share or ticket from revealing what it hides.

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
        code if may_quote_file(code) => format!("{} cannot be read, and the link hides the details", shared.name),
        _ => problem.detail.replace(shared.material.as_str(), &shared.name),
    };
    Problem { detail, ..problem }
}

/// Whether the detail of such an error may quote the file, or the path of a copy.
pub const fn may_quote_file(code: Code) -> bool {
    matches!(
        code,
        Code::ArchiveUnavailable
            | Code::BadIccProfile
            | Code::DamagedSlide
            | Code::Internal
            | Code::NotASlide
            | Code::UnsupportedSlide
    )
}

/// Applies [`redact`] to an error response.
pub async fn redact_response(response: Response, shared: &SharedMaterial) -> Response {
    if shared.hide != Redaction::Identifiers {
        return response;
    }
    rewrite(response, |problem| redact(problem, shared)).await
}

/// Changes the problem in an error response.
pub async fn rewrite(response: Response, change: impl FnOnce(Problem) -> Problem) -> Response {
    if response.status().as_u16() < 400 {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    let body = axum::body::to_bytes(body, PROBLEM_LEN_MAX).await.unwrap_or_default();
    let body = serde_json::from_slice(&body).map(|problem| change(problem).into_response().into_body());
    parts.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(parts, body.unwrap_or_default())
}

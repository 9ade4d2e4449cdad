//! Tells nodes where a material is, and whether a caller may read it.

use crate::http::Shared;
use axum::{extract::State, http::StatusCode};
use microtome_proto::{
    MaterialId, Problem,
    internal::{Located, Reader},
};
use microtome_server::extract::{Json, Path};

/// `GET /internal/v1/materials/{id}`.
pub(in crate::http) async fn locate(
    State(app): Shared,
    Path(id): Path<MaterialId>,
) -> Result<axum::Json<Located>, Problem> {
    let mut located = app.located(&id).await?;
    located.public = app.public_urls_of(located.holders.iter().chain(&located.receiving));
    Ok(axum::Json(located))
}

/// `POST /internal/v1/materials/{id}/reader`.
pub(in crate::http) async fn reader(
    State(app): Shared,
    Path(id): Path<MaterialId>,
    Json(reader): Json<Reader>,
) -> Result<StatusCode, Problem> {
    app.group.linearize_by_lease().await?;
    app.require_read(&reader, &id).map(|()| StatusCode::NO_CONTENT)
}

//! Tells nodes where a material is, and whether a caller may read it.

use crate::{
    core::{
        data::{records::materials::Materials, state::reader::TableReader as _},
        people::access::{Action, Resource},
    },
    http::Shared,
};
use axum::{extract::State, http::StatusCode};
use microtome_incoming_http::extract::{Json, Path, Query};
use microtome_proto::{
    Code, MaterialId, Problem, Timestamp,
    internal::{LocateQuery, Located, Reader, TokenPurpose, TokenUse},
};

/// `GET /internal/v1/materials/{id}`.
pub(in crate::http) async fn locate(
    State(app): Shared,
    Path(id): Path<MaterialId>,
    Query(query): Query<LocateQuery>,
) -> Result<axum::Json<Located>, Problem> {
    if query.until_stored {
        return app.located_when_stored(&id).await.map(axum::Json);
    }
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
    let subject = app.subject_of_reader(reader)?;
    let record = app.read_state(|view| view.get_record::<Materials>(&id))?;
    let record = record.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no material {id}")))?;
    let record = record.for_readers(Timestamp::now());
    app.require(&subject, Action::Read, Resource::Material(&id, &record)).map(|()| StatusCode::NO_CONTENT)
}

/// `POST /internal/v1/materials/{id}/token`. Returns the refusal, or null. An error means that nothing was decided.
pub(in crate::http) async fn token(
    State(app): Shared,
    Path(id): Path<MaterialId>,
    Json(TokenUse { token, purpose }): Json<TokenUse>,
) -> Result<axum::Json<Option<Problem>>, Problem> {
    app.group.linearize_by_lease().await?;
    let action = match purpose {
        TokenPurpose::Read => Action::Read,
        TokenPurpose::Upload => Action::Upload,
    };
    match app.auth.caller_of(token).await.and_then(|caller| app.require_on(&app.subject(&caller)?, action, &id)) {
        Err(problem) if problem.status >= 500 => Err(problem),
        decision => Ok(axum::Json(decision.err())),
    }
}

//! `/v1/spaces/{space}/files`: access to files by key. The data itself is on the nodes.

use super::preconditions::condition;
use crate::{
    core::{
        data::{
            commands::{command::Command, outcome::Outcome, spaces::SpaceCommand},
            records::{actor::Actor, materials::MaterialRecord},
        },
        laboratory::arrivals::lookup::slide_with_part,
        people::access::{Action, Resource, Subject},
    },
    http::{App, Shared, access::RequestActor},
};
use axum::{
    Extension,
    extract::{OriginalUri, State},
    http::{HeaderMap, StatusCode, Uri},
    response::Response,
};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Path, Query},
};
use microtome_proto::{
    Code, MaterialId, Problem,
    material::Condition,
    space::{FilesQuery, SpaceFiles},
    text::percent_encoded,
};

/// Maximum attempts to delete a file that is being overwritten concurrently.
const TRIES_MAX: usize = 4;

/// `GET /v1/spaces/{space}/files`.
pub(crate) async fn list(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Extension(caller): Extension<Caller>,
    Path(space): Path<String>,
    Query(query): Query<FilesQuery>,
) -> Result<axum::Json<SpaceFiles>, Problem> {
    app.group.linearize().await?;
    let space = app.stored_space(&caller, &space)?;
    app.require(&subject, Action::Read, Resource::Folder(&space, query.prefix.as_deref().unwrap_or_default()))?;
    app.files(&space, &query).map(axum::Json)
}

/// `GET /v1/spaces/{space}/files/{key}`: redirects to a node with the current version.
pub(crate) async fn read(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    OriginalUri(uri): OriginalUri,
    Path((space, key)): Path<(String, String)>,
) -> Result<Response, Problem> {
    let space = app.stored_space(&caller, &space)?;
    let (id, file) = match app.under_key(&space, &key) {
        Ok((id, _)) => (id, "file".to_owned()),
        Err(missing) => {
            let (id, path) = app.read_state(|view| slide_with_part(view, &space, &key))?.ok_or(missing)?;
            (id, format!("files/{}", percent_encoded(&path)))
        }
    };
    let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    let at_node = Uri::try_from(format!("/v1/materials/{id}/{file}{query}"))
        .map_err(|_| Problem::new(Code::BadRequest, "the query cannot be forwarded"))?;
    let mut response = app.redirect_to_replica(&id, &at_node).await?;
    if app.auth.is_on() {
        app.auth.add_redirect_token(&caller, &id, &mut response)?;
    }
    Ok(response)
}

/// `DELETE /v1/spaces/{space}/files/{key}`.
pub(crate) async fn delete(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    Path((space, key)): Path<(String, String)>,
    RequestActor(by): RequestActor,
    headers: HeaderMap,
) -> Result<StatusCode, Problem> {
    let condition = condition(&headers)?;
    app.group.linearize().await?;
    let space = app.stored_space(&caller, &space)?;
    app.delete_file(&subject, by, &space, &key, condition).await.map(|()| StatusCode::NO_CONTENT)
}

impl App {
    pub(in crate::http) async fn delete_file(
        &self,
        subject: &Subject,
        by: Option<Actor>,
        space: &str,
        key: &str,
        condition: Option<Condition>,
    ) -> Result<(), Problem> {
        for _ in 0..TRIES_MAX {
            let key = self.stored_key(space, key)?;
            let (material, record) = self.under_key(space, &key)?;
            self.require(subject, Action::Delete, Resource::Material(&material, &record))?;
            if condition.as_ref().is_some_and(|condition| !condition.holds(record.blake3.as_deref())) {
                let hash = record.blake3.unwrap_or_default();
                return Err(Problem::new(Code::PreconditionFailed, format!("'{key}' has the ETag \"{hash}\"")));
            }
            self.require_known_holds(&material)?;
            let remove = SpaceCommand::RemoveFile { space: space.to_owned(), key: key.clone(), material };
            match self.group.propose_by(by.clone(), Command::Space(remove)).await? {
                // The file was just overwritten. Retry with the new version.
                Outcome::Rejected { code: Code::PreconditionFailed, .. } => {}
                outcome => {
                    outcome.into_result()?;
                    self.control.notify_nodes(record.replicas.iter().map(|replica| &replica.node));
                    return Ok(());
                }
            }
        }
        Err(Problem::new(Code::Conflict, format!("'{key}' keeps being overwritten concurrently")))
    }

    fn under_key(&self, space: &str, key: &str) -> Result<(MaterialId, MaterialRecord), Problem> {
        let stored = self.stored_key(space, key)?;
        let found = self.read_local(|snapshot| snapshot.under_key(space, &stored))?;
        found.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no file '{key}' in the space '{space}'")))
    }
}

//! `/v1/cases`.

use crate::{
    core::{
        answers::worklist::may_describe,
        data::commands::{
            accounts::{AccountCommand, CaseChanges, NewCase},
            command::Command,
            edited::Edited,
            outcome::Outcome,
        },
        people::access::{Action, Resource, Subject},
    },
    http::{
        App, Shared,
        access::RequestActor,
        joint_changes::{Seen, Versioned},
        openapi::handler_types::Created,
        people::users::handlers::unexpected,
        response_url_rewriting::json_for,
        safekeeping::audit::clinical_data::Reader,
        validate,
    },
};
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, StatusCode, header},
};
use microtome_incoming_http::{
    ClientAddresses,
    auth::Caller,
    extract::{Json, Path, Query},
};
use microtome_proto::{
    CaseId, Code, Problem, TeamId,
    account::{Case, CaseState, CreateCase, PatchCase, PatchCaseStatus},
    material::Material,
    page::{Page, PageQuery},
};
use serde::Deserialize;

/// The query of [`list`].
#[derive(Debug, Deserialize)]
pub(crate) struct CaseListQuery {
    team: Option<TeamId>,
    limit: Option<u32>,
    cursor: Option<String>,
}

/// `GET /v1/cases`, optionally filtered by `?team=`.
pub(crate) async fn list(
    State(app): Shared,
    reader: Reader,
    Extension(subject): Extension<Subject>,
    Query(CaseListQuery { team, limit, cursor }): Query<CaseListQuery>,
) -> Result<axum::Json<Page<Case>>, Problem> {
    let query = PageQuery { limit, cursor };
    let page = match team {
        Some(team) => {
            app.group.linearize().await?;
            app.require(&subject, Action::Read, Resource::Team(&team))?;
            app.read_local(|snapshot| snapshot.cases_of_team(&team, &query))?
        }
        None => app.read(|snapshot| snapshot.cases(&subject, &query)).await?,
    };
    reader.got_cases(&page.items);
    Ok(axum::Json(page))
}

pub(crate) async fn create(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    headers: HeaderMap,
    Json(params): Json<CreateCase>,
) -> Result<Created<Case>, Problem> {
    validate::name("name", &params.name)?;
    validate::description(&params.description)?;
    validate::lifetime("expires_in_s", params.expires_in_s)?;
    validate::lifetime("idle_expires_in_s", params.idle_expires_in_s)?;
    app.group.linearize().await?;
    app.require(&subject, Action::Upload, Resource::Team(&params.team))?;
    let command = AccountCommand::CreateCase(NewCase {
        identity: params.identity,
        request: validate::idempotency_key(&headers)?,
        team: params.team,
        name: params.name,
        description: params.description,
        created_by: caller.name().to_owned(),
        expires_in_s: params.expires_in_s,
        idle_expires_in_s: params.idle_expires_in_s,
    });
    let outcome = app.group.propose_by(by, Command::Account(command)).await?.into_result()?;
    let Outcome::Case { case } = outcome else { return Err(unexpected()) };
    let case = app.local_case(&case)?;
    Ok((StatusCode::CREATED, [(header::LOCATION, format!("/v1/cases/{}", case.id))], axum::Json(case)))
}

pub(crate) async fn show(
    State(app): Shared,
    reader: Reader,
    Path(id): Path<CaseId>,
) -> Result<Versioned<Case>, Problem> {
    let version = app.version_header(&Edited::Case(id.clone()))?;
    let case = app.local_case(&id)?;
    reader.got_cases([&case]);
    Ok((version, axum::Json(case)))
}

pub(crate) async fn materials(
    State(app): Shared,
    reader: Reader,
    Extension(subject): Extension<Subject>,
    client: ClientAddresses,
    Path(id): Path<CaseId>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<Material>>, Problem> {
    let page = app.read_local(|snapshot| snapshot.materials_of_case(&subject, &id, &query))?;
    reader.got_files(&page.items);
    Ok(json_for(&client, page))
}

pub(crate) async fn update(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path(id): Path<CaseId>,
    seen: Seen,
    Json(patch): Json<PatchCase>,
) -> Result<axum::Json<Case>, Problem> {
    let only_describes =
        matches!(patch, PatchCase { name: None, description: Some(_), expires_in_s: None, idle_expires_in_s: None });
    if !only_describes || !app.read_state(|view| may_describe(view, &subject, &id))? {
        app.require(&subject, Action::Change, Resource::Case(&id))?;
    }
    patch.name.as_deref().map_or(Ok(()), |name| validate::name("name", name))?;
    patch.description.as_deref().map_or(Ok(()), validate::description)?;
    validate::lifetime("expires_in_s", patch.expires_in_s.flatten())?;
    validate::lifetime("idle_expires_in_s", patch.idle_expires_in_s.flatten())?;
    let command = AccountCommand::UpdateCase(CaseChanges {
        case: id.clone(),
        name: patch.name,
        description: patch.description,
        expires_in_s: patch.expires_in_s.map(Option::unwrap_or_default),
        idle_expires_in_s: patch.idle_expires_in_s.map(Option::unwrap_or_default),
    });
    app.propose_edit(by, Edited::Case(id.clone()), seen, vec![Command::Account(command)]).await?;
    app.local_case(&id).map(axum::Json)
}

pub(crate) async fn set_status(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Path(case): Path<CaseId>,
    Json(mut patch): Json<PatchCaseStatus>,
) -> Result<StatusCode, Problem> {
    let reader = app.recorded_name(&caller)?;
    patch.read = patch.read.or((patch.state == Some(CaseState::Closed)).then_some(true));
    app.group.propose_by(by, Command::SetCaseStatus { case, reader, patch }).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

impl App {
    fn local_case(&self, id: &CaseId) -> Result<Case, Problem> {
        self.read_local(|snapshot| snapshot.case(id))?.ok_or_else(|| no_case(id))
    }
}

fn no_case(id: &CaseId) -> Problem {
    Problem::new(Code::NotFound, format!("there is no case {id} in your teams"))
}

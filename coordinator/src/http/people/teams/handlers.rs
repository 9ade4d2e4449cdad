//! `/v1/teams`. A team is only visible to its members and to cluster administrators.

use crate::{
    core::{
        data::commands::{accounts::AccountCommand, command::Command, edited::Edited, outcome::Outcome},
        people::access::{Action, Resource, Subject},
    },
    http::{
        App, Shared,
        access::{RequestActor, forbidden},
        joint_changes::{Seen, Versioned},
        openapi::handler_types::Created,
        people::users::handlers::unexpected,
        validate,
    },
};
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, StatusCode, header},
};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Path, Query},
};
use microtome_proto::{
    Code, Problem, TeamId, UserId,
    account::{CreateTeam, PatchTeam, PutMember, Team},
    page::{Page, PageQuery},
};

pub(crate) async fn list(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<Team>>, Problem> {
    app.read(|snapshot| snapshot.teams(&subject, &query)).await.map(axum::Json)
}

pub(crate) async fn create(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    headers: HeaderMap,
    Json(params): Json<CreateTeam>,
) -> Result<Created<Team>, Problem> {
    validate::name("name", &params.name)?;
    app.group.linearize().await?;
    let own = app.account_of(&caller)?;
    let administrator = match (&params.administrator, own) {
        (None, Some(user)) => user,
        (None, None) => {
            return Err(validate::bad_request(
                "administrator is missing: you have no user account, so name the team's administrator (--administrator USER)",
            ));
        }
        (Some(named), own) => {
            let user = app.user_named(named)?;
            if own.as_ref() != Some(&user) && !app.may(&subject, Action::Administer, Resource::Cluster)? {
                return Err(forbidden("only cluster administrators can name another user as 'administrator'"));
            }
            user
        }
    };
    let request = validate::idempotency_key(&headers)?;
    let command = AccountCommand::CreateTeam { request, name: params.name, administrator };
    let outcome = app.group.propose_by(by, Command::Account(command)).await?.into_result()?;
    let Outcome::Team { team } = outcome else { return Err(unexpected()) };
    let team = app.local_team(&team)?;
    Ok((StatusCode::CREATED, [(header::LOCATION, format!("/v1/teams/{}", team.id))], axum::Json(team)))
}

pub(crate) async fn show(State(app): Shared, Path(id): Path<TeamId>) -> Result<Versioned<Team>, Problem> {
    let version = app.version_header(&Edited::Team(id.clone()))?;
    Ok((version, axum::Json(app.local_team(&id)?)))
}

pub(crate) async fn update(
    State(app): Shared,

    RequestActor(by): RequestActor,
    Path(id): Path<TeamId>,
    seen: Seen,
    Json(patch): Json<PatchTeam>,
) -> Result<axum::Json<Team>, Problem> {
    patch.name.as_deref().map_or(Ok(()), |name| validate::name("name", name))?;
    let command = AccountCommand::UpdateTeam { team: id.clone(), name: patch.name };
    app.propose_edit(by, Edited::Team(id.clone()), seen, vec![Command::Account(command)]).await?;
    app.local_team(&id).map(axum::Json)
}

pub(crate) async fn delete(
    State(app): Shared,

    RequestActor(by): RequestActor,
    Path(id): Path<TeamId>,
) -> Result<StatusCode, Problem> {
    app.group.propose_by(by, Command::Account(AccountCommand::DeleteTeam { team: id })).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

/// `PUT /v1/teams/{id}/members/{user}`. Adds a user, given by id or name, without an invitation.
pub(crate) async fn set_member(
    State(app): Shared,

    RequestActor(by): RequestActor,
    Path((id, user)): Path<(TeamId, String)>,
    Json(params): Json<PutMember>,
) -> Result<axum::Json<Team>, Problem> {
    let user = app.user_named(&user)?;
    let command = AccountCommand::SetMember { team: id.clone(), user, role: params.role };
    app.group.propose_by(by, Command::Account(command)).await?.into_result()?;
    app.local_team(&id).map(axum::Json)
}

/// `DELETE /v1/teams/{id}/members/{user}`, by user id or name. Members may remove themselves.
pub(crate) async fn remove_member(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path((id, user)): Path<(TeamId, String)>,
) -> Result<StatusCode, Problem> {
    let user = app.user_named(&user)?;
    if subject.user() != Some(&user) {
        app.require(&subject, Action::Manage, Resource::Team(&id))?;
    }
    let command = AccountCommand::RemoveMember { team: id, user };
    app.group.propose_by(by, Command::Account(command)).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

impl App {
    fn user_named(&self, text: &str) -> Result<UserId, Problem> {
        let found = self.read_local(|snapshot| snapshot.user_named(text))?;
        let label: String = text.chars().filter(|char| !char.is_control()).take(64).collect();
        found.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no user '{label}'")))
    }

    fn local_team(&self, id: &TeamId) -> Result<Team, Problem> {
        self.read_local(|snapshot| snapshot.team(id))?.ok_or_else(|| no_team(id))
    }
}

fn no_team(id: &TeamId) -> Problem {
    Problem::new(Code::NotFound, format!("there is no team {id} that you belong to"))
}

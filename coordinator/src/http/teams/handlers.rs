//! `/v1/teams`. A team is only visible to its members and to cluster administrators.

use crate::{
    core::{accounts::commands::AccountCommand, command::Command, outcome::Outcome},
    http::{
        App, Shared,
        access::{RequestActor, forbidden},
        openapi::handler_types::Created,
        users::handlers::unexpected,
        validate,
    },
};
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, StatusCode, header},
};
use microtome_proto::{
    Code, Problem, TeamId, UserId,
    account::{CreateTeam, PatchTeam, PutMember, Team, TeamRole},
    page::{Page, PageQuery},
};
use microtome_server::{
    auth::Caller,
    extract::{Json, Path, Query},
};

pub(crate) async fn list(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<Team>>, Problem> {
    let principal = app.principal(&caller)?;
    app.read(|snapshot| snapshot.teams(&principal, &query)).await.map(axum::Json)
}

pub(crate) async fn create(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    headers: HeaderMap,
    Json(params): Json<CreateTeam>,
) -> Result<Created<Team>, Problem> {
    validate::name("name", &params.name)?;
    app.group.linearize().await?;
    let principal = app.principal(&caller)?;
    let own = app.account_of(&caller)?;
    let administrator = match (&params.administrator, own) {
        (None, Some(user)) => user,
        (None, None) => {
            return Err(validate::bad_request(
                "administrator is missing: it is required if the caller has no user account",
            ));
        }
        (Some(named), own) => {
            let user = app.user_named(named)?;
            if own.as_ref() != Some(&user) && !app.read_state(|view| principal.is_administrator(view))? {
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

pub(crate) async fn show(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(id): Path<TeamId>,
) -> Result<axum::Json<Team>, Problem> {
    app.role_in_team(&caller, &id).await?;
    app.local_team(&id).map(axum::Json)
}

pub(crate) async fn update(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Path(id): Path<TeamId>,
    Json(patch): Json<PatchTeam>,
) -> Result<axum::Json<Team>, Problem> {
    patch.name.as_deref().map_or(Ok(()), |name| validate::name("name", name))?;
    app.require_team_admin(&caller, &id).await?;
    let command = AccountCommand::UpdateTeam { team: id.clone(), name: patch.name };
    app.group.propose_by(by, Command::Account(command)).await?.into_result()?;
    app.local_team(&id).map(axum::Json)
}

pub(crate) async fn delete(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Path(id): Path<TeamId>,
) -> Result<StatusCode, Problem> {
    app.require_team_admin(&caller, &id).await?;
    app.group.propose_by(by, Command::Account(AccountCommand::DeleteTeam { team: id })).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

/// `PUT /v1/teams/{id}/members/{user}`. Adds a user, given by id or name, without an invitation.
pub(crate) async fn set_member(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Path((id, user)): Path<(TeamId, String)>,
    Json(params): Json<PutMember>,
) -> Result<axum::Json<Team>, Problem> {
    app.require_team_admin(&caller, &id).await?;
    let user = app.user_named(&user)?;
    let command = AccountCommand::SetMember { team: id.clone(), user, role: params.role };
    app.group.propose_by(by, Command::Account(command)).await?.into_result()?;
    app.local_team(&id).map(axum::Json)
}

/// `DELETE /v1/teams/{id}/members/{user}`, by user id or name. Members may remove themselves.
pub(crate) async fn remove_member(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Path((id, user)): Path<(TeamId, String)>,
) -> Result<StatusCode, Problem> {
    let role = app.role_in_team(&caller, &id).await?;
    let user = app.user_named(&user)?;
    if role != TeamRole::Administrator && app.account_of(&caller)?.as_ref() != Some(&user) {
        return Err(not_team_admin(&id));
    }
    let command = AccountCommand::RemoveMember { team: id, user };
    app.group.propose_by(by, Command::Account(command)).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

impl App {
    /// Returns the caller's role in a team, using a linearizable read.
    pub(crate) async fn role_in_team(&self, caller: &Caller, team: &TeamId) -> Result<TeamRole, Problem> {
        self.group.linearize().await?;
        let principal = self.principal(caller)?;
        let exists = self.read_local(|snapshot| snapshot.team(team))?.is_some();
        let role = self.read_state(|view| principal.role_in(view, team))?;
        role.filter(|_| exists).ok_or_else(|| no_team(team))
    }

    pub(crate) async fn require_team_admin(&self, caller: &Caller, team: &TeamId) -> Result<(), Problem> {
        match self.role_in_team(caller, team).await? {
            TeamRole::Administrator => Ok(()),
            TeamRole::Member => Err(not_team_admin(team)),
        }
    }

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

fn not_team_admin(id: &TeamId) -> Problem {
    forbidden(&format!("only the administrators of {id} may do this"))
}

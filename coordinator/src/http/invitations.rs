//! `/v1/invitations` and `/v1/people`: lets team administrators find and invite people.

use super::{
    App, Shared,
    access::{By, forbidden},
    check,
    registration::email,
    users::unexpected,
};
use crate::{
    core::{access::Principal, command::PeopleCommand, tables::TeamRole},
    login::InvitationToken,
};
use axum::{
    Extension, Router,
    extract::State,
    http::{StatusCode, header},
    response::{IntoResponse as _, Response},
    routing::{delete, get, post},
};
use microtome_proto::{
    Code, InvitationId, Problem, TeamId, Timestamp,
    account::{
        AcceptInvitation, Confidential, CreateInvitation, CreatedInvitation, FoundUser, INVITATION_S, INVITATION_S_MAX,
        Invitation, Team,
    },
    page::{Page, PageQuery},
};
use microtome_server::{
    auth::Asker,
    extract::{Json, Path, Query},
};
use serde::Deserialize;
use std::sync::Arc;

/// The query of [`list`].
#[derive(Debug, Deserialize)]
struct OfTeam {
    team: Option<TeamId>,
    limit: Option<u32>,
    cursor: Option<String>,
}

/// The query of [`find`].
#[derive(Debug, Deserialize)]
struct Search {
    q: String,
}

/// Routes that require a token.
pub(super) fn routes() -> Router<Arc<App>> {
    Router::new()
        .route("/v1/people", get(find))
        .route("/v1/invitations", get(list).post(create))
        .route("/v1/invitations/{id}", delete(take_back))
        .route("/v1/invitations/accept", post(accept))
}

/// `GET /v1/people`.
async fn find(
    State(app): Shared,
    Extension(asker): Extension<Asker>,
    Query(Search { q }): Query<Search>,
) -> Result<axum::Json<Page<FoundUser>>, Problem> {
    app.group.linearize().await?;
    let principal = app.principal(&asker)?;
    if !app.glance(|scene| scene.may_invite(&principal))? {
        return Err(forbidden("only team administrators can search for people: create a team first"));
    }
    let items = app.glance(|scene| scene.find_people(&q))?;
    Ok(axum::Json(Page { items, next_cursor: None }))
}

/// `GET /v1/invitations`, optionally filtered by `?team=`.
async fn list(
    State(app): Shared,
    Extension(asker): Extension<Asker>,
    Query(OfTeam { team, limit, cursor }): Query<OfTeam>,
) -> Result<axum::Json<Page<Invitation>>, Problem> {
    let (principal, query) = (app.principal(&asker)?, PageQuery { limit, cursor });
    app.show(|scene| scene.invitations(&principal, team.as_ref(), &query)).await.map(axum::Json)
}

/// `POST /v1/invitations`.
async fn create(
    State(app): Shared,
    Extension(asker): Extension<Asker>,
    By(by): By,
    Json(wanted): Json<CreateInvitation>,
) -> Result<Response, Problem> {
    let seconds = wanted.expires_in_s.unwrap_or(INVITATION_S);
    if !(1..=INVITATION_S_MAX).contains(&seconds) {
        return Err(check::bad(format!("expires_in_s is {seconds}: it must be 1 to {INVITATION_S_MAX}")));
    }
    if let Some(address) = &wanted.email {
        email(address)?;
        app.must_reach(address)?;
    }
    let principal = match &wanted.team {
        Some(team) => {
            app.must_head_team(&asker, team).await?;
            app.principal(&asker)?
        }
        None => app.must_invite_alone(&asker).await?,
    };
    if let Some(address) = &wanted.email {
        app.count_registration(address, by.as_ref().map_or("", |by| by.address.as_str()))?;
    }
    let drawn = InvitationToken::draw();
    let id = drawn.pass.invitation.clone();
    let command = PeopleCommand::Invite {
        invitation: id.clone(),
        token: drawn.pass.token,
        team: wanted.team,
        role: wanted.role.unwrap_or(TeamRole::Member),
        email: wanted.email.clone(),
        invited_by: principal.user().cloned(),
        ends_at: Timestamp::now().plus_millis(seconds * 1_000),
    };
    app.propose_for_people(by, command).await?;
    let invitation = app.glance(|scene| scene.invitation(&id))?.ok_or_else(unexpected)?;
    let url = app.link("invitation", &drawn.text.0);
    let made = match &wanted.email {
        Some(address) => {
            let team = invitation.team_name.as_ref().map(|name| format!("the team '{name}' in ")).unwrap_or_default();
            let text = format!(
                "You are invited to {team}{}. Open this link:\n\n{url}\n\nor run the first command to create an \
                 account, or the second if you have one:\n\n    microtome register NAME --with {token}\n    \
                 microtome teams accept {token}\n",
                app.config.cluster_name,
                token = drawn.text.0,
            );
            app.registrations.letters.post(address, &format!("Invitation to {}", app.config.cluster_name), text);
            // Only the invitee receives the token, which verifies the address.
            CreatedInvitation { invitation, token: None, url: None }
        }
        None => CreatedInvitation { invitation, token: Some(drawn.text), url: Some(Confidential(url)) },
    };
    let location = [(header::LOCATION, format!("/v1/invitations/{id}"))];
    Ok((StatusCode::CREATED, location, axum::Json(made)).into_response())
}

/// `DELETE /v1/invitations/{id}`.
async fn take_back(
    State(app): Shared,
    Extension(asker): Extension<Asker>,
    By(by): By,
    Path(id): Path<InvitationId>,
) -> Result<StatusCode, Problem> {
    app.group.linearize().await?;
    let principal = app.principal(&asker)?;
    let found = app.glance(|scene| scene.invitation(&id))?;
    let not_there =
        || Problem::new(Code::NotFound, format!("there is no invitation {id} to a team that you administer"));
    let found = found.ok_or_else(not_there)?;
    if !app.glance(|scene| scene.may_take_back(&principal, found.team.as_ref()))? {
        return Err(not_there());
    }
    app.propose_for_people(by, PeopleCommand::Uninvite { invitation: id }).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// `POST /v1/invitations/accept`.
async fn accept(
    State(app): Shared,
    Extension(asker): Extension<Asker>,
    By(by): By,
    Json(wanted): Json<AcceptInvitation>,
) -> Result<axum::Json<Team>, Problem> {
    let none = || Problem::new(Code::NotFound, "this is not a valid invitation token: make sure to copy all of it");
    let pass = InvitationToken::parse(&wanted.token.0).ok_or_else(none)?;
    app.group.linearize().await?;
    let Some(user) = app.account_of(&asker)? else {
        return Err(Problem::new(
            Code::Conflict,
            "your token does not belong to a user: log in, then accept the invitation",
        ));
    };
    let team = app.glance(|scene| scene.invitation(&pass.invitation))?.and_then(|invitation| invitation.team);
    app.propose_for_people(by, PeopleCommand::Accept { pass, user }).await?;
    let team = team.ok_or_else(unexpected)?;
    app.glance(|scene| scene.team(&team))?.map(axum::Json).ok_or_else(unexpected)
}

impl App {
    /// Requires a cluster administrator, who alone may invite without a team.
    pub(super) async fn must_invite_alone(&self, asker: &Asker) -> Result<Principal, Problem> {
        self.group.linearize().await?;
        let principal = self.principal(asker)?;
        match self.books(|view| principal.is_administrator(view))? {
            true => Ok(principal),
            false => {
                Err(forbidden("specify a 'team' that you administer: only cluster administrators can invite without one"))
            }
        }
    }
}

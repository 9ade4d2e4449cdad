//! `/v1/invitations` and `/v1/people`: lets team administrators find and invite people.

use crate::{
    core::{
        data::commands::{accounts::AccountCommand, command::Command, registration_and_removal::UserLifecycleCommand},
        people::{access::Subject, accounts::invitations::may_invite},
    },
    http::{
        Shared,
        access::{RequestActor, forbidden},
        people::users::handlers::unexpected,
        repeatable_request::{RepeatableRequest, has_ended},
        validate::{self, email},
    },
    login::InvitationToken,
};
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Path, Query},
};
use microtome_proto::{
    Code, InvitationId, Problem, TeamId, Timestamp,
    account::{
        AcceptInvitation, Confidential, CreateInvitation, CreatedInvitation, FoundUser, INVITATION_S, INVITATION_S_MAX,
        Invitation, Team, TeamRole,
    },
    page::{Page, PageQuery},
};
use serde::Deserialize;
use serde_json::json;

/// The query of [`list`].
#[derive(Debug, Deserialize)]
pub(crate) struct InvitationListQuery {
    team: Option<TeamId>,
    limit: Option<u32>,
    cursor: Option<String>,
}

/// The query of [`find`].
#[derive(Debug, Deserialize)]
pub(crate) struct PeopleQuery {
    q: String,
}

pub(crate) async fn find(
    State(app): Shared,

    Query(PeopleQuery { q }): Query<PeopleQuery>,
) -> Result<axum::Json<Page<FoundUser>>, Problem> {
    app.group.linearize().await?;
    let items = app.read_local(|snapshot| snapshot.search_users(&q))?;
    Ok(axum::Json(Page { items, next_cursor: None }))
}

/// `GET /v1/invitations`, optionally filtered by `?team=`.
pub(crate) async fn list(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Query(InvitationListQuery { team, limit, cursor }): Query<InvitationListQuery>,
) -> Result<axum::Json<Page<Invitation>>, Problem> {
    let query = PageQuery { limit, cursor };
    app.read(|snapshot| snapshot.invitations(&subject, team.as_ref(), &query)).await.map(axum::Json)
}

pub(crate) async fn create(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Extension(caller): Extension<Caller>,
    headers: HeaderMap,
    Json(params): Json<CreateInvitation>,
) -> Result<Response, Problem> {
    let seconds = params.expires_in_s.unwrap_or(INVITATION_S);
    if !(1..=INVITATION_S_MAX).contains(&seconds) {
        return Err(validate::bad_request(format!(
            "expires_in_s is {seconds}: it must be 1 to {INVITATION_S_MAX} seconds ({} days)",
            INVITATION_S_MAX / 86_400
        )));
    }
    if let Some(address) = &params.email {
        email(address)?;
        app.require_mailable(address)?;
    }
    app.read(|snapshot| may_invite(snapshot.view, &subject, params.team.as_ref())).await?.map_err(|refusal| {
        match params.team {
            Some(_) => refusal.into(),
            None => {
                forbidden("specify a 'team' that you administer: only cluster administrators can invite without one")
            }
        }
    })?;
    let mut request = RepeatableRequest::begin(&app, &caller, &headers, json!(["invitation", params])).await?;
    if let Some(address) = &params.email {
        app.count_registration(address, by.as_ref().map_or("", |by| by.address.as_str()))?;
    }
    let generated = InvitationToken::generate(|| request.random());
    let id = generated.pass.invitation.clone();
    let command = UserLifecycleCommand::Invite {
        invitation: id.clone(),
        token: generated.pass.token,
        team: params.team,
        role: params.role.unwrap_or(TeamRole::Member),
        email: params.email.clone(),
        // The account of a provider's administrator does not have the token's role.
        invited_by: subject.owner().and(subject.user().cloned()),
        ends_at: Timestamp::now().plus_millis(seconds * 1_000),
    };
    request.propose(&app, by, Command::Account(AccountCommand::Lifecycle(command))).await?;
    let invitation = app.read_local(|snapshot| snapshot.invitation(&id))?.ok_or_else(has_ended)?;
    let url = app.link("invitation", &generated.text.0);
    let created = match &params.email {
        Some(address) => {
            let team = invitation.team_name.as_ref().map(|name| format!("the team '{name}' in ")).unwrap_or_default();
            let text = format!(
                "You are invited to {team}{}. Open this link:\n\n{url}\n\nor run the first command to create an \
                 account, or the second if you have one:\n\n    microtome account register NAME --with {token}\n    \
                 microtome teams accept {token}\n",
                app.config.cluster_name,
                token = generated.text.0,
            );
            // Also for a repeat, because the first attempt may have ended before this step.
            app.registrations.mailer.send(address, &format!("Invitation to {}", app.config.cluster_name), text);
            // Only the invitee receives the token, which verifies the address.
            CreatedInvitation { invitation, token: None, url: None }
        }
        None => CreatedInvitation { invitation, token: Some(generated.text), url: Some(Confidential(url)) },
    };
    let location = [(header::LOCATION, format!("/v1/invitations/{id}"))];
    Ok((StatusCode::CREATED, location, axum::Json(created)).into_response())
}

pub(crate) async fn revoke(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path(id): Path<InvitationId>,
) -> Result<StatusCode, Problem> {
    app.group.linearize().await?;
    let found = app.read_local(|snapshot| snapshot.invitation(&id))?;
    let not_found =
        || Problem::new(Code::NotFound, format!("there is no invitation {id} to a team that you administer"));
    let found = found.ok_or_else(not_found)?;
    if app.read_state(|view| may_invite(view, &subject, found.team.as_ref()))?.is_err() {
        return Err(not_found());
    }
    app.propose_for_people(by, UserLifecycleCommand::Uninvite { invitation: id }).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(crate) async fn accept(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Json(params): Json<AcceptInvitation>,
) -> Result<axum::Json<Team>, Problem> {
    let invalid = || Problem::new(Code::NotFound, "this is not a valid invitation token: make sure to copy all of it");
    let pass = InvitationToken::parse(&params.token.0).ok_or_else(invalid)?;
    app.group.linearize().await?;
    let Some(user) = app.account_of(&caller)? else {
        return Err(Problem::new(
            Code::Conflict,
            "your token does not belong to a user: log in, then accept the invitation",
        ));
    };
    let team = app.read_local(|snapshot| snapshot.invitation(&pass.invitation))?.and_then(|invitation| invitation.team);
    app.propose_for_people(by, UserLifecycleCommand::Accept { pass, user }).await?;
    let team = team.ok_or_else(unexpected)?;
    app.read_local(|snapshot| snapshot.team(&team))?.map(axum::Json).ok_or_else(unexpected)
}

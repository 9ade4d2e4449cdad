//! Creation of tickets that read, and token revocation.

use crate::{
    control::account_maintenance::sync_revoked,
    core::{
        data::commands::{accounts::AccountCommand, command::Command},
        people::{
            access::{Action, Resource, Subject},
            accounts::revoked_tokens,
        },
    },
    http::{
        App, Shared,
        access::{RequestActor, forbidden},
        validate::bad_request,
    },
};
use axum::{
    Extension,
    extract::State,
    http::StatusCode,
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{
    auth::{Caller, maker_of, new_ticket, time_of, token_hash},
    extract::{Json, Path},
};
use microtome_proto::{
    Code, MaterialId, Problem,
    account::Revoke,
    material::Material,
    protocol::TICKETS,
    token::{Bearer, CreateToken, LEEWAY_S, Right, Role, TICKET_S, TICKET_S_MAX},
};
use std::sync::Arc;

/// `POST /v1/materials/{id}/tokens`. An empty body selects the defaults.
pub(crate) async fn create(
    State(app): Shared,
    Path(id): Path<MaterialId>,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    body: Option<Json<CreateToken>>,
) -> Result<Response, Problem> {
    let wanted = body.map(|Json(wanted)| wanted).unwrap_or_default();
    check(&wanted)?;
    // A backend's unset variable arrives as null, and must not widen the ticket.
    let names_terms = wanted.scope.is_some() || wanted.user.is_some();
    let wanted_scope = wanted.scope.flatten();
    let user = wanted.user.flatten();
    let material = app.material(&id).await?;
    let is_service = app.account_record(&subject)?.is_some_and(|account| account.service);
    let may_pass_on = match app.require_on(&subject, Action::Share, &id) {
        Ok(()) => true,
        Err(problem) if problem.code == Code::Forbidden => is_service,
        Err(problem) => return Err(problem),
    };
    if user.is_some() && !may_pass_on {
        return Err(forbidden(&format!(
            "only a service account, or whoever may share {id}, makes a ticket for somebody else: leave out 'user'"
        )));
    }
    let mut by = caller.grantor();
    if may_pass_on && (user.is_some() || !names_terms) {
        by = app.grantor_for_others(&caller, &subject)?;
    } else if by.parent.session.is_some() {
        // It ends with the session, which outlasts its access tokens.
        by.parent.ends_at = None;
    }
    // The list of the trash shows thumbnails.
    by.even_in_trash = material.trashed_until.is_some();
    let knows_scopes = app.group.protocol() >= TICKETS && !is_on_older_node(&app, &material);
    let scope = match wanted_scope {
        Some(scope) => scope,
        None if names_terms || may_pass_on || !knows_scopes => Right::default_scope(names_terms),
        None => vec![Right::Pixels, Right::Label],
    };
    let ticket = new_ticket(&id, scope, user)?;
    if !knows_scopes && (!ticket.suits_older_servers() || ticket.gives(Right::Results)) {
        let detail = "servers of the previous version know no scopes and users of tickets: finish the upgrade, or ask \
                      without 'scope' and 'user'";
        return Err(Problem::new(Code::Upgrading, detail));
    }
    let mut seconds = wanted.expires_in_s.unwrap_or(TICKET_S);
    if !may_pass_on && ticket.gives(Right::Original) {
        // It is no more than the ticket in the redirect of any download.
        seconds = seconds.min(TICKET_S);
    }
    Ok((StatusCode::CREATED, axum::Json(app.auth.issue_ticket(&caller, &by, ticket, seconds)?)).into_response())
}

/// Such a node refuses all tickets but those for the whole file.
fn is_on_older_node(app: &App, material: &Material) -> bool {
    app.control.observe(|observed| {
        let live = material.replicas.iter().filter(|replica| replica.live);
        live.filter_map(|replica| observed.observation(&replica.node)).any(|node| node.report.protocol < TICKETS)
    })
}

fn check(wanted: &CreateToken) -> Result<(), Problem> {
    if let Some(seconds) = wanted.expires_in_s.filter(|seconds| !(1..=TICKET_S_MAX).contains(seconds)) {
        let minutes = TICKET_S_MAX / 60;
        return Err(bad_request(format!(
            "expires_in_s is {seconds}: it must be 1 to {TICKET_S_MAX} seconds ({minutes} minutes)"
        )));
    }
    match wanted.scope.as_ref().and_then(Option::as_ref) {
        Some(scope) if scope.is_empty() => {
            Err(bad_request("'scope' is empty: name pixels, label, original or results"))
        }
        Some(scope) if scope.contains(&Right::Upload) => {
            Err(bad_request("the scope 'upload' cannot be asked for: POST /v1/materials answers with such a ticket"))
        }
        _ => Ok(()),
    }
}

/// `POST /v1/tokens/revoke`. Takes effect here immediately, and on nodes with their next heartbeat. Succeeds if the
/// token is already expired or revoked.
pub(crate) async fn revoke(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Json(params): Json<Revoke>,
) -> Result<StatusCode, Problem> {
    let token = &params.token.0;
    let bearer = match app.auth.bearer(token).await {
        Ok(bearer) => bearer,
        // The tickets of its uploads outlast it.
        Err(problem) if problem.code == Code::TokenExpired => match app.auth.expired_bearer(token) {
            Some(bearer) if app.may_have_upload_tickets(&bearer)? => Arc::new(bearer),
            _ => return Ok(StatusCode::NO_CONTENT),
        },
        Err(problem) if ALREADY_INVALID.contains(&problem.code) => return Ok(StatusCode::NO_CONTENT),
        Err(problem) if problem.code == Code::Unauthorized => {
            return Err(bad_request(format!("the token is not valid for this cluster: {}", problem.detail)));
        }
        Err(problem) => return Err(problem),
    };
    if bearer.role == Role::Server {
        return Err(forbidden(
            "server tokens are reissued continuously and cannot be revoked: change the secret or the key",
        ));
    }
    app.group.linearize().await?;
    let is_own = caller.bearer().is_some_and(|own| is_same(own, &bearer));
    if !app.may(&subject, Action::Administer, Resource::Cluster)? {
        if !is_own {
            return Err(forbidden("only an administrator of the cluster can revoke other users' tokens"));
        }
        if !app.read_state(revoked_tokens::has_room_for_users)? {
            let detail = "too many tokens are revoked already: wait until some of them expire, or ask an administrator";
            return Err(Problem::new(Code::TooManyRequests, detail));
        }
    }
    // The tickets that a person made with it can outlast it.
    let children_s = if bearer.session.is_some() || bearer.person.is_some() { TICKET_S_MAX } else { 0 };
    let command = AccountCommand::RevokeToken {
        token: token_hash(token),
        until: time_of(app.revocation_end_s(&bearer, bearer.validity.until_s.saturating_add(LEEWAY_S + children_s))?),
        bearer: bearer.name.clone(),
    };
    app.group.propose_by(by, Command::Account(command)).await?.into_result()?;
    sync_revoked(&app.group, &app.auth);
    Ok(StatusCode::NO_CONTENT)
}

/// Error codes of tokens that need no revocation.
const ALREADY_INVALID: [Code; 2] = [Code::MaterialTokenExpired, Code::TokenRevoked];

/// Whether `other` is the caller's own token: one of the same kind, or a ticket that they made.
fn is_same(own: &Bearer, other: &Bearer) -> bool {
    let is_same_kind = own.role == other.role && own.space == other.space;
    own.name == maker_of(other) && !own.name.is_empty() && (is_same_kind || other.role == Role::Ticket)
}

//! Creation of material tokens, and token revocation.

use crate::{
    control::account_maintenance::sync_revoked,
    core::{
        access::{Action, Resource, Subject},
        accounts::{commands::AccountCommand, revoked_tokens},
        command::Command,
    },
    http::{
        Shared,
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
use microtome_proto::{
    Code, MaterialId, Problem,
    account::Revoke,
    token::{
        Bearer, CreateToken, Grantor, IssuedToken, LEEWAY_S, MATERIAL_TOKEN_S, MATERIAL_TOKEN_S_MAX, MaterialToken,
        MaterialTokenPurpose, Role,
    },
};
use microtome_server::{
    auth::{Caller, maker_of, time_of, token_hash},
    extract::{Json, Path},
};

/// `POST /v1/materials/{id}/tokens`. An empty body selects the defaults.
pub(crate) async fn create(
    State(app): Shared,
    Path(id): Path<MaterialId>,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    body: Option<Json<CreateToken>>,
) -> Result<Response, Problem> {
    let wanted = body.as_ref().and_then(|Json(params)| params.purpose);
    let mut seconds = lifetime_s(body)?;
    // The list of the trash shows thumbnails.
    let even_in_trash = app.material(&id).await?.trashed_until.is_some();
    let account = app.account_record(&subject)?;
    let is_service = account.as_ref().is_some_and(|account| account.service);
    let purpose = match wanted {
        Some(own @ (MaterialTokenPurpose::View | MaterialTokenPurpose::Download)) => own,
        _ if is_service => MaterialTokenPurpose::Share,
        _ => match app.require_on(&subject, Action::Share, &id) {
            Ok(_) => MaterialTokenPurpose::Share,
            Err(problem) if wanted.is_none() && problem.code == Code::Forbidden => MaterialTokenPurpose::View,
            Err(problem) => return Err(problem),
        },
    };
    let mut by = Grantor { even_in_trash, views_only: purpose == MaterialTokenPurpose::View, ..caller.grantor() };
    if purpose == MaterialTokenPurpose::Share {
        by.parent = app.parent(&caller)?;
        by.generation = account.map(|account| account.generation);
    } else if by.parent.session.is_some() {
        // It ends with the session, which outlasts its access tokens.
        by.parent.ends_at = None;
    }
    if purpose == MaterialTokenPurpose::Download {
        // It is no more than the token in the redirect of any download.
        seconds = seconds.min(MATERIAL_TOKEN_S);
    }
    let IssuedToken { token, expires_at } = app.auth.material_token(&caller, &by, &id, seconds)?;
    Ok((StatusCode::CREATED, axum::Json(MaterialToken { token, expires_at, purpose })).into_response())
}

pub(crate) fn lifetime_s(body: Option<Json<CreateToken>>) -> Result<u64, Problem> {
    match body.and_then(|Json(params)| params.expires_in_s).unwrap_or(MATERIAL_TOKEN_S) {
        seconds @ 1..=MATERIAL_TOKEN_S_MAX => Ok(seconds),
        seconds => Err(bad_request(format!(
            "expires_in_s is {seconds}: it must be 1 to {MATERIAL_TOKEN_S_MAX} seconds ({} minutes)",
            MATERIAL_TOKEN_S_MAX / 60
        ))),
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
    // The material tokens that a person made with it can outlast it.
    let children_s = if bearer.session.is_some() || bearer.person.is_some() { MATERIAL_TOKEN_S_MAX } else { 0 };
    let command = AccountCommand::RevokeToken {
        token: token_hash(token),
        until: time_of(bearer.validity.until_s.saturating_add(LEEWAY_S + children_s)),
        bearer: bearer.name.clone(),
    };
    app.group.propose_by(by, Command::Account(command)).await?.into_result()?;
    sync_revoked(&app.group, &app.auth);
    Ok(StatusCode::NO_CONTENT)
}

/// Error codes of tokens that need no revocation.
const ALREADY_INVALID: [Code; 3] = [Code::TokenExpired, Code::MaterialTokenExpired, Code::TokenRevoked];

/// Whether `other` is the caller's own token: one of the same kind, or a material token that they created.
fn is_same(own: &Bearer, other: &Bearer) -> bool {
    let is_same_kind = (own.role, &own.space, &own.material) == (other.role, &other.space, &other.material);
    own.name == maker_of(other) && !own.name.is_empty() && (is_same_kind || other.role == Role::Viewer)
}

//! `/v1/users`: user management. Non-administrators can only access their own account.

use crate::{
    core::data::commands::{
        accounts::AccountCommand,
        command::Command,
        edited::Edited,
        outcome::Outcome,
        registration_and_removal::{NewUser, UserLifecycleCommand},
    },
    http::{
        App, Shared,
        access::RequestActor,
        joint_changes::{Seen, Versioned},
        openapi::handler_types::Created,
        repeatable_request::{RepeatableRequest, has_ended},
        validate::{self, email},
    },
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
    Code, Problem, SessionId, Timestamp, UserId,
    account::{Confidential, CreateAccessToken, CreateUser, CreatedAccessToken, PatchUser, Session, User},
    limits::ACCESS_TOKEN_S_MAX,
    page::{Page, PageQuery},
};
use serde::Deserialize;
use serde_json::json;

/// The query of [`list`].
#[derive(Debug, Deserialize)]
pub(crate) struct UserListQuery {
    unused_for_s: Option<u64>,
    limit: Option<u32>,
    cursor: Option<String>,
}

/// The query of [`delete`].
#[derive(Debug, Deserialize)]
pub(crate) struct DeleteUserQuery {
    #[serde(default)]
    materials: bool,
}

/// `GET /v1/users`. `?unused_for_s=` selects accounts that have been inactive for that long.
pub(crate) async fn list(
    State(app): Shared,
    Query(UserListQuery { unused_for_s, limit, cursor }): Query<UserListQuery>,
) -> Result<axum::Json<Page<User>>, Problem> {
    let query = PageQuery { limit, cursor };
    match unused_for_s {
        Some(seconds) => {
            validate::lifetime("unused_for_s", Some(seconds))?;
            let before = Timestamp::now().minus_millis(seconds * 1_000);
            app.read(|snapshot| snapshot.unused_users(before, &query)).await.map(axum::Json)
        }
        None => app.read(|snapshot| snapshot.users(&query)).await.map(axum::Json),
    }
}

pub(crate) async fn create(
    State(app): Shared,
    RequestActor(by): RequestActor,
    headers: HeaderMap,
    Json(params): Json<CreateUser>,
) -> Result<Created<User>, Problem> {
    validate::user_name(&params.name)?;
    let password = match &params.password {
        Some(password) => {
            validate::password(password)?;
            Some(app.passwords.hash(&password.0).await?)
        }
        None => None,
    };
    params.display_name.as_deref().map_or(Ok(()), |name| validate::name("display_name", name))?;
    params.email.as_deref().map_or(Ok(()), email)?;
    let request = validate::idempotency_key(&headers)?;
    let CreateUser { name, service, administrator, display_name, email, .. } = params;
    let command = match (&display_name, &email) {
        // All versions support this command.
        (None, None) => AccountCommand::CreateUser { request, name, service, administrator, password },
        _ => {
            let new =
                NewUser { request, name, service, administrator, password, display_name, email, ..NewUser::default() };
            AccountCommand::Lifecycle(UserLifecycleCommand::Add(Box::new(new)))
        }
    };
    let created = app.group.propose_by(by, Command::Account(command)).await?.into_result()?;
    let Outcome::User { user } = created else { return Err(unexpected()) };
    let user = app.local_user(&user)?;
    Ok((StatusCode::CREATED, [(header::LOCATION, format!("/v1/users/{}", user.id))], axum::Json(user)))
}

pub(crate) async fn show(State(app): Shared, Path(id): Path<UserId>) -> Result<Versioned<User>, Problem> {
    let version = app.version_header(&Edited::User(id.clone()))?;
    Ok((version, axum::Json(app.local_user(&id)?)))
}

pub(crate) async fn update(
    State(app): Shared,
    RequestActor(by): RequestActor,
    Path(id): Path<UserId>,
    seen: Seen,
    Json(patch): Json<PatchUser>,
) -> Result<axum::Json<User>, Problem> {
    patch.name.as_deref().map_or(Ok(()), validate::user_name)?;
    let password = match &patch.password {
        Some(password) => {
            validate::password(password)?;
            Some(app.passwords.hash(&password.0).await?)
        }
        None => None,
    };
    let PatchUser { name, administrator, disabled, display_name, email: address, .. } = patch;
    display_name.iter().flatten().try_for_each(|name| validate::name("display_name", name))?;
    address.iter().flatten().try_for_each(|address| email(address))?;
    let changes_profile = display_name.is_some() || address.is_some();
    let sets_password = password.is_some();
    let mut commands = Vec::new();
    if !changes_profile || name.is_some() || password.is_some() || administrator.is_some() || disabled.is_some() {
        let command = AccountCommand::UpdateUser { user: id.clone(), name, password, administrator, disabled };
        commands.push(Command::Account(command));
    }
    if changes_profile {
        let (display_name, email) =
            (display_name.map(Option::unwrap_or_default), address.map(Option::unwrap_or_default));
        let command = UserLifecycleCommand::UpdateProfile { user: id.clone(), display_name, email };
        commands.push(Command::Account(AccountCommand::Lifecycle(command)));
    }
    app.propose_edit(by, Edited::User(id.clone()), seen, commands).await?;
    let user = app.local_user(&id)?;
    if sets_password {
        app.attempts.lock().forgive(&user.name);
    }
    Ok(axum::Json(user))
}

/// `DELETE /v1/users/{id}`. With `?materials=true`, the files are deleted in the background, followed by the user.
pub(crate) async fn delete(
    State(app): Shared,
    RequestActor(by): RequestActor,
    Path(id): Path<UserId>,
    Query(DeleteUserQuery { materials }): Query<DeleteUserQuery>,
) -> Result<StatusCode, Problem> {
    if materials {
        app.propose_for_people(by, UserLifecycleCommand::RemoveWithMaterials { user: id }).await?;
        return Ok(StatusCode::ACCEPTED);
    }
    app.group.propose_by(by, Command::Account(AccountCommand::DeleteUser { user: id })).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

pub(crate) async fn create_token(
    State(app): Shared,
    RequestActor(by): RequestActor,
    Path(id): Path<UserId>,
    Extension(caller): Extension<Caller>,
    headers: HeaderMap,
    Json(params): Json<CreateAccessToken>,
) -> Result<Response, Problem> {
    app.auth.must_be_on()?;
    validate::name("label", &params.label)?;
    let seconds = params.expires_in_s;
    if !(1..=ACCESS_TOKEN_S_MAX).contains(&seconds) {
        return Err(validate::bad_request(format!(
            "expires_in_s is {seconds}: it must be 1 to {ACCESS_TOKEN_S_MAX} seconds ({} days)",
            ACCESS_TOKEN_S_MAX / 86_400
        )));
    }
    let mut request = RepeatableRequest::begin(&app, &caller, &headers, json!(["token", id, params])).await?;
    let session = SessionId::from_random(request.random());
    let command = AccountCommand::StartTokenSession {
        session: session.clone(),
        user: id.clone(),
        label: params.label,
        ends_at: Timestamp::now().plus_millis(seconds * 1000),
    };
    request.propose(&app, by, Command::Account(command)).await?;
    let access_token = Confidential(app.auth.user_token(&id, &session, seconds)?);
    let session = app.read_local(|snapshot| snapshot.session(&session))?.ok_or_else(has_ended)?;
    let created = CreatedAccessToken { access_token, token_type: "Bearer".to_owned(), session };
    Ok((StatusCode::CREATED, axum::Json(created)).into_response())
}

pub(crate) async fn sessions(
    State(app): Shared,

    Path(id): Path<UserId>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<Session>>, Problem> {
    app.local_user(&id)?;
    app.read_local(|snapshot| snapshot.sessions(&id, &query)).map(axum::Json)
}

pub(crate) async fn end_session(
    State(app): Shared,

    RequestActor(by): RequestActor,
    Path((user, session)): Path<(UserId, SessionId)>,
) -> Result<StatusCode, Problem> {
    let command = AccountCommand::EndSession { user, session };
    app.group.propose_by(by, Command::Account(command)).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

impl App {
    fn local_user(&self, id: &UserId) -> Result<User, Problem> {
        let found = self.read_local(|snapshot| snapshot.user(id))?;
        found.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no user {id}")))
    }
}

pub(crate) fn unexpected() -> Problem {
    Problem::new(Code::Internal, "a command returned an unexpected outcome")
}

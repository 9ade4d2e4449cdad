//! `/v1/me` and `/v1/logout`: the caller's own account.

use crate::{
    core::{
        data::{
            commands::{accounts::AccountCommand, command::Command, registration_and_removal::UserLifecycleCommand},
            encoding::stored_records,
            records::accounts::Users,
            state::reader::TableReader as _,
        },
        people::access::{Action, Resource, Subject},
    },
    http::{
        App, Shared,
        access::RequestActor,
        validate::{self, email},
    },
    login::password_digest,
};
use axum::{Extension, extract::State, http::StatusCode};
use microtome_incoming_http::{
    auth::{Caller, time_of},
    extract::Json,
};
use microtome_proto::{
    Code, Problem, SessionId, UserId,
    account::{ChangePassword, Me, PatchMe, User},
    token::Role,
};

pub(crate) async fn show(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
) -> Result<axum::Json<Me>, Problem> {
    app.group.linearize().await?;
    let administrator = app.may(&subject, Action::Administer, Resource::Cluster)?;
    let (user, teams) = match app.account_of(&caller)? {
        Some(id) => app.read_local(|snapshot| {
            Ok::<_, stored_records::StateError>((snapshot.user(&id)?, snapshot.memberships(&id)?))
        })?,
        None => (None, Vec::new()),
    };
    let role = match caller.bearer().map(|bearer| bearer.role) {
        Some(Role::Server) => "server",
        Some(Role::Administrator) => "administrator",
        Some(Role::User) => "user",
        Some(Role::Member) => "member",
        Some(Role::Uploader) => "uploader",
        Some(Role::Ticket) => "viewer",
        Some(Role::Metrics) => "metrics",
        None => "everybody",
    };
    Ok(axum::Json(Me {
        role: role.to_owned(),
        name: caller.name().to_owned(),
        administrator,
        user,
        teams,
        space: caller.bearer().and_then(|bearer| bearer.space.clone()),
        expires_at: caller.bearer().map(|bearer| time_of(bearer.validity.until_s)),
    }))
}

pub(crate) async fn update(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Json(patch): Json<PatchMe>,
) -> Result<axum::Json<User>, Problem> {
    patch.display_name.iter().flatten().try_for_each(|name| validate::name("display_name", name))?;
    patch.email.iter().flatten().try_for_each(|address| email(address))?;
    app.group.linearize().await?;
    let no_account =
        || Problem::new(Code::Conflict, "your token does not belong to a user of this cluster: log in first");
    let user = app.account_of(&caller)?.ok_or_else(no_account)?;
    let record = app.read_state(|view| view.get_record::<Users>(&user))?.ok_or_else(no_account)?;
    if let Some(identity) = &record.identity {
        let detail = format!("your name and address come from {}: change them there", identity.issuer);
        return Err(Problem::new(Code::Conflict, detail));
    }
    if patch.email.is_some() {
        // The address allows a password reset, so an open session alone must not be enough to change it.
        let Some(password) = &patch.password else {
            return Err(validate::bad_request("password is missing: changing 'email' requires the current password"));
        };
        let address = by.as_ref().map(|by| by.address.clone()).unwrap_or_default();
        app.verify_password(&record.name, &address, password, record.password.as_ref()).await?;
    }
    let command = UserLifecycleCommand::UpdateProfile {
        user: user.clone(),
        display_name: patch.display_name.map(Option::unwrap_or_default),
        email: patch.email.map(Option::unwrap_or_default),
    };
    app.propose_for_people(by, command).await?;
    app.read_local(|snapshot| snapshot.user(&user))?.map(axum::Json).ok_or_else(no_account)
}

pub(crate) async fn change_password(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Json(params): Json<ChangePassword>,
) -> Result<StatusCode, Problem> {
    validate::password(&params.new)?;
    app.group.linearize().await?;
    let (user, session) = app.logged_in_as(&caller)?;
    let record = app.read_state(|view| view.get_record::<Users>(&user))?;
    let record = record.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no user {user}")))?;
    let Some(hash) = &record.password else {
        return Err(Problem::new(Code::Conflict, format!("{user} has no local password to change")));
    };
    let address = by.as_ref().map(|by| by.address.clone()).unwrap_or_default();
    app.verify_password(&record.name, &address, &params.old, Some(hash)).await?;
    let password = app.passwords.hash(&params.new.0).await?;
    let command = AccountCommand::ChangePassword {
        user,
        expected_password_digest: password_digest(hash),
        password,
        keep: Some(session),
    };
    app.group.propose_by(by, Command::Account(command)).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

pub(crate) async fn logout(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
) -> Result<StatusCode, Problem> {
    let (user, session) = app.logged_in_as(&caller)?;
    let command = AccountCommand::EndSession { user, session };
    app.group.propose_by(by, Command::Account(command)).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

impl App {
    /// Returns the caller's user and session.
    fn logged_in_as(&self, caller: &Caller) -> Result<(UserId, SessionId), Problem> {
        let session = caller.bearer().and_then(|bearer| bearer.session.clone());
        match (self.account_of(caller)?, session) {
            (Some(user), Some(session)) => Ok((user, session)),
            _ => Err(Problem::new(Code::Conflict, "this is not a login token: it does not belong to a local user")),
        }
    }
}

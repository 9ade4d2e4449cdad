//! `/v1/login`: exchanges a password or a refresh token for new tokens.
//!
//! A failed login reveals nothing. Unknown and disabled users get the same response as a wrong password, after the same
//! delay.

use super::provider_login;
use crate::{
    core::data::{
        commands::{accounts::AccountCommand, command::Command, outcome::Outcome},
        records::{
            accounts::{SessionRecord, Sessions, UserRecord, Users, UsersByName},
            actor::Actor,
        },
        state::reader::TableReader as _,
    },
    http::{App, Shared, leader_forwarding, validate},
    login::{REFRESH_S, RefreshToken, password_digest},
};
use axum::{extract::State, http::request::Parts};
use microtome_incoming_http::extract::Json;
use microtome_proto::{
    Code, Problem, SessionId, Timestamp, UserId,
    account::{Confidential, LoggedIn, Login, Refresh},
    limits::PASSWORD_LEN_MAX,
    token::ACCESS_TOKEN_S,
};

pub(crate) async fn login(
    State(app): Shared,
    parts: Parts,
    Json(params): Json<Login>,
) -> Result<axum::Json<LoggedIn>, Problem> {
    app.auth.must_be_on()?;
    validate::user_name(&params.name)?;
    if params.password.0.len() > PASSWORD_LEN_MAX {
        return Err(validate::bad_request(format!("password has more than {PASSWORD_LEN_MAX} bytes")));
    }
    let address = leader_forwarding::verified_peer(&app, &parts).await;
    app.group.linearize().await?;
    let found = app.read_state(|view| match view.get_record::<UsersByName>(&params.name.to_lowercase())? {
        Some(id) => Ok(view.get_record::<Users>(&id)?.map(|record| (id, record))),
        None => Ok(None),
    })?;
    let user = found.filter(|(_, record)| !record.disabled && app.takes_password_of(record));
    let hash = user.as_ref().and_then(|(_, record)| record.password.as_ref());
    let is_outdated = app.verify_password(&params.name, &address, &params.password, hash).await?;
    let Some((user, UserRecord { password: Some(hash), .. })) = user else { return Err(wrong_login()) };
    let rehashed = if is_outdated { Some(app.passwords.hash(&params.password.0).await?) } else { None };
    let session = SessionId::from_random(rand::random());
    let refresh = RefreshToken::generate(&session);
    let command = AccountCommand::StartSession {
        session: session.clone(),
        user: user.clone(),
        expected_password_digest: password_digest(&hash),
        refresh: refresh.hash(),
        ends_at: app.refresh_expiry(&refresh),
        rehashed,
    };
    let by = Actor { name: user.to_string(), user: None, address };
    match app.group.propose_by(Some(by), Command::Account(command)).await?.into_result() {
        Ok(_) => app.logged_in(&user, refresh).map(axum::Json),
        // The user was just disabled, or the password was just changed.
        Err(problem) if matches!(problem.code, Code::NotFound | Code::Conflict | Code::WrongLogin) => {
            Err(wrong_login())
        }
        Err(problem) => Err(problem),
    }
}

pub(crate) async fn refresh(
    State(app): Shared,
    parts: Parts,
    Json(params): Json<Refresh>,
) -> Result<axum::Json<LoggedIn>, Problem> {
    app.auth.must_be_on()?;
    let invalid = || Problem::new(Code::Unauthorized, "the refresh token is invalid or has expired: log in again");
    let old = RefreshToken::parse(&params.refresh_token.0).ok_or_else(invalid)?;
    app.group.linearize().await?;
    let hash = old.hash();
    let matches_token = |record: &SessionRecord| {
        let known = [&record.refresh, &record.previous_refresh, &record.superseded_refresh];
        known.into_iter().any(|known| known.as_deref() == Some(hash.as_str()))
    };
    // Reject forged tokens before they cause a write to the raft log.
    let session =
        app.read_state(|view| view.get_record::<Sessions>(&old.session))?.filter(matches_token).ok_or_else(invalid)?;
    let confirmation = match old.confirmation() {
        Some(last) => Some(provider_login::confirm_again(&app, &session.user, &old.session, last).await?), // Turning passwords off also ends the sessions that began with one.
        None if app
            .read_state(|view| view.get_record::<Users>(&session.user))?
            .is_some_and(|user| !app.takes_password_of(&user)) =>
        {
            return Err(invalid());
        }
        None => None,
    };
    let new = RefreshToken::generate(&old.session).with(confirmation);
    let command = AccountCommand::RefreshSession {
        session: old.session,
        old: hash,
        new: new.hash(),
        ends_at: app.refresh_expiry(&new),
    };
    let by = Actor {
        name: session.user.to_string(),
        user: None,
        address: leader_forwarding::verified_peer(&app, &parts).await,
    };
    match app.group.propose_by(Some(by), Command::Account(command)).await?.into_result()? {
        Outcome::RefreshTokenReused { .. } => {
            let detail = "the refresh token was used before and may have been stolen, so the session has been ended";
            Err(Problem::new(Code::TokenRevoked, detail))
        }
        _ => app.logged_in(&session.user, new).map(axum::Json),
    }
}

impl App {
    /// An active client refreshes only when its access token is about to end.
    pub(super) fn refresh_expiry(&self, token: &RefreshToken) -> Timestamp {
        let end = Timestamp::now().plus_millis(self.refresh_s() * 1000);
        token.confirmation().map_or(end, |confirmation| end.min(confirmation.until))
    }

    fn refresh_s(&self) -> u64 {
        self.config
            .accounts
            .idle_after
            .map_or(REFRESH_S, |idle| idle.as_secs().saturating_add(ACCESS_TOKEN_S).min(REFRESH_S))
    }

    fn takes_password_of(&self, user: &UserRecord) -> bool {
        let only = self.config.accounts.login.as_ref().and_then(|login| login.emergency_user.as_ref());
        only.is_none_or(|name| user.administrator && name.to_lowercase() == user.name.to_lowercase())
    }

    pub(super) fn logged_in(&self, user: &UserId, refresh: RefreshToken) -> Result<LoggedIn, Problem> {
        let access_token = self.auth.user_token(user, &refresh.session, ACCESS_TOKEN_S)?;
        let user = self.read_local(|snapshot| snapshot.user(user))?.ok_or_else(wrong_login)?;
        Ok(LoggedIn {
            access_token: Confidential(access_token),
            token_type: "Bearer".to_owned(),
            expires_in_s: ACCESS_TOKEN_S,
            refresh_token: refresh.into_text(),
            refresh_expires_in_s: self.refresh_s(),
            user,
        })
    }
}

pub(super) fn wrong_login() -> Problem {
    Problem::new(Code::WrongLogin, "wrong name or password, or the account may not log in")
}

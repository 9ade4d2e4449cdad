//! Sessions: logins and service account tokens. An access token is valid while its session exists.

use super::{
    super::{Applied, Stop, meta, refuse},
    check_text, tokens, users,
};
use crate::core::{
    command::Outcome,
    draft::Draft,
    keys,
    tables::{Hidden, SessionRecord, Sessions, SessionsByEnd, SessionsOfUser, Users},
    view::{Typed as _, ViewError},
};
use microtome_proto::{
    Code, SessionId, Timestamp, UserId,
    limits::SESSIONS_MAX,
    protocol,
    token::{ACCESS_TOKEN_S, LEEWAY_S},
};

/// Time within which a refresh token may be reused once, in case the client missed the response.
const ONCE_MORE_WITHIN_MS: i64 = 30_000;
/// Maximum number of sessions or tokens pruned per command.
pub(super) const TIDIED_MAX: usize = 1_000;

pub(super) struct Login<'a> {
    pub(super) proven: &'a Hidden,
    pub(super) refresh: &'a str,
    pub(super) rehashed: Option<&'a Hidden>,
}

pub(super) fn start(
    draft: &mut Draft<'_>,
    at: Timestamp,
    session: &SessionId,
    user: &UserId,
    ends_at: Timestamp,
    login: &Login<'_>,
) -> Applied {
    must_be_new(draft, session)?;
    let owner = users::enabled(draft, user)?;
    users::must_be_proven(&owner, login.proven)?;
    // Older coordinators do not record the login time, so write it only once all are upgraded.
    let is_followed = meta(draft)?.protocol() >= protocol::RECOVERY;
    if is_followed || login.rehashed.is_some() {
        let mut after = owner;
        after.password = login.rehashed.cloned().or(after.password);
        if is_followed {
            after.last_login_at = Some(at);
            after.last_active_at = Some(at);
        }
        draft.put::<Users>(user, &after)?;
    }
    make_room(draft, user)?;
    let record = SessionRecord {
        user: user.clone(),
        label: None,
        refresh: Some(login.refresh.to_owned()),
        refreshed: None,
        overtaken: None,
        refreshed_at: None,
        created_at: at,
        ends_at,
    };
    store(draft, session, None, Some(&record))?;
    Ok(Outcome::Session { session: session.clone(), user: user.clone() })
}

pub(super) fn start_token(
    draft: &mut Draft<'_>,
    at: Timestamp,
    session: &SessionId,
    user: &UserId,
    ends_at: Timestamp,
    label: &str,
) -> Applied {
    must_be_new(draft, session)?;
    check_text("label", label)?;
    if !users::enabled(draft, user)?.service {
        let detail = format!("{user} is not a service account: tokens can only be created for service accounts");
        return refuse(Code::Conflict, detail);
    }
    if of_user(draft, user)?.len() >= SESSIONS_MAX {
        let detail = format!("{user} already has {SESSIONS_MAX} tokens: revoke some first");
        return refuse(Code::Conflict, detail);
    }
    let record = SessionRecord {
        user: user.clone(),
        label: Some(label.to_owned()),
        refresh: None,
        refreshed: None,
        overtaken: None,
        refreshed_at: None,
        created_at: at,
        ends_at,
    };
    store(draft, session, None, Some(&record))?;
    Ok(Outcome::Session { session: session.clone(), user: user.clone() })
}

pub(super) fn refresh(
    draft: &mut Draft<'_>,
    at: Timestamp,
    session: &SessionId,
    old: &str,
    new: &str,
    ends_at: Timestamp,
) -> Applied {
    let ended = || refuse(Code::Unauthorized, "the refresh token is no longer valid: log in again");
    let Some(before) = draft.get_record::<Sessions>(session)? else { return ended() };
    if before.ends_at <= at {
        return ended();
    }
    let mut after = SessionRecord { refresh: Some(new.to_owned()), ends_at, ..before.clone() };
    if before.refresh.as_deref() == Some(old) {
        after.refreshed = Some(old.to_owned());
        after.refreshed_at = Some(at);
        after.overtaken = None;
    } else if before.overtaken.as_deref() == Some(old) {
        // Two parties used the previous token and both got a response, so it was stolen.
        store(draft, session, Some(&before), None)?;
        take_back(draft, at, session, &before)?;
        return Ok(Outcome::Stolen { user: before.user });
    } else if before.refreshed.as_deref() == Some(old) {
        let since_ms = before.refreshed_at.map(|since| at.as_millis() - since.as_millis());
        if since_ms.is_none_or(|since_ms| since_ms > ONCE_MORE_WITHIN_MS) {
            store(draft, session, Some(&before), None)?;
            take_back(draft, at, session, &before)?;
            return Ok(Outcome::Stolen { user: before.user });
        }
        after.refreshed_at = None;
        after.overtaken = before.refresh.clone();
    } else {
        return ended();
    }
    store(draft, session, Some(&before), Some(&after))?;
    Ok(Outcome::Session { session: session.clone(), user: after.user })
}

pub(super) fn end(draft: &mut Draft<'_>, at: Timestamp, user: &UserId, session: &SessionId) -> Applied {
    match draft.get_record::<Sessions>(session)?.filter(|record| record.user == *user) {
        Some(record) => {
            store(draft, session, Some(&record), None)?;
            // A logout needs no revocation: the access token expires within minutes.
            if record.label.is_some() {
                take_back(draft, at, session, &record)?;
            }
            Ok(Outcome::Done)
        }
        None => refuse(Code::NotFound, format!("{user} has no session {session}")),
    }
}

/// Ends all sessions of a user and revokes their tokens, since nodes do not check sessions.
pub(super) fn shut_out(draft: &mut Draft<'_>, at: Timestamp, user: &UserId) -> Result<(), Stop> {
    for (session, record) in of_user(draft, user)? {
        store(draft, &session, Some(&record), None)?;
        take_back(draft, at, &session, &record)?;
    }
    Ok(())
}

/// Revokes a session's tokens for their maximum remaining lifetime, so that nodes reject them.
fn take_back(draft: &mut Draft<'_>, at: Timestamp, id: &SessionId, record: &SessionRecord) -> Result<(), Stop> {
    let until = match record.label {
        Some(_) => record.ends_at,
        None => record.ends_at.min(at.plus_millis((ACCESS_TOKEN_S + LEEWAY_S) * 1000)),
    };
    tokens::take_back_session(draft, at, id, until)
}

/// Ends all sessions of a user except `keep`.
pub(super) fn end_others(draft: &mut Draft<'_>, user: &UserId, keep: Option<&SessionId>) -> Result<(), Stop> {
    for (session, record) in of_user(draft, user)? {
        if Some(&session) != keep {
            store(draft, &session, Some(&record), None)?;
        }
    }
    Ok(())
}

/// Removes expired sessions.
pub(super) fn tidy(draft: &mut Draft<'_>, at: Timestamp) -> Result<(), Stop> {
    let ended = draft.scan_keys::<SessionsByEnd>(&[], None).take(TIDIED_MAX);
    let ended: Vec<_> = ended.collect::<Result<_, ViewError>>()?;
    for (_, session) in ended.into_iter().take_while(|(ends_at, _)| *ends_at <= at) {
        if let Some(record) = draft.get_record::<Sessions>(&session)? {
            store(draft, &session, Some(&record), None)?;
        }
    }
    Ok(())
}

/// Ends the oldest session if the user is at the limit.
fn make_room(draft: &mut Draft<'_>, user: &UserId) -> Result<(), Stop> {
    let mut sessions = of_user(draft, user)?;
    if sessions.len() < SESSIONS_MAX {
        return Ok(());
    }
    sessions.sort_by(|(one, a), (other, b)| (a.created_at, one).cmp(&(b.created_at, other)));
    for (session, record) in &sessions[..=sessions.len() - SESSIONS_MAX] {
        store(draft, session, Some(record), None)?;
    }
    Ok(())
}

/// Rejects an existing session id, which means a random collision or a duplicate command.
fn must_be_new(draft: &Draft<'_>, session: &SessionId) -> Result<(), Stop> {
    match draft.get_record::<Sessions>(session)? {
        Some(_) => refuse(Code::Conflict, format!("session {session} already exists")),
        None => Ok(()),
    }
}

fn of_user(draft: &Draft<'_>, user: &UserId) -> Result<Vec<(SessionId, SessionRecord)>, ViewError> {
    let mut sessions = Vec::new();
    for key in draft.scan_keys::<SessionsOfUser>(&keys::numbered(user.as_str()), None) {
        let (_, session) = key?;
        if let Some(record) = draft.get_record::<Sessions>(&session)? {
            sessions.push((session, record));
        }
    }
    Ok(sessions)
}

fn store(
    draft: &mut Draft<'_>,
    id: &SessionId,
    before: Option<&SessionRecord>,
    after: Option<&SessionRecord>,
) -> Result<(), ViewError> {
    if let Some(before) = before {
        draft.remove::<SessionsOfUser>(&(before.user.clone(), id.clone()));
        draft.remove::<SessionsByEnd>(&(before.ends_at, id.clone()));
        draft.remove::<Sessions>(id);
    }
    if let Some(after) = after {
        draft.put::<Sessions>(id, after)?;
        draft.put::<SessionsOfUser>(&(after.user.clone(), id.clone()), &())?;
        draft.put::<SessionsByEnd>(&(after.ends_at, id.clone()), &())?;
    }
    Ok(())
}

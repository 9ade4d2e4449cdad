//! Sessions: logins and service account tokens. An access token is valid while its session exists.

use super::{
    preconditions::{self, check_text},
    revoked_tokens,
};
use crate::{
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
        },
        encoding::{key_encoding, stored_records::StateError},
        records::accounts::{
            PRUNED_MAX, SessionRecord, Sessions, SessionsByExpiry, SessionsOfUser, StoredPasswordHash, Users,
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    storage::cluster::{id_allocation::meta, lookup::is_from_before_restore},
};
use microtome_proto::{
    Code, SessionId, Timestamp, UserId,
    limits::SESSIONS_MAX,
    protocol::TICKETS,
    token::{ACCESS_TOKEN_S, LEEWAY_S},
};

/// Time within which a refresh token may be reused once, in case the client missed the response.
const REFRESH_RETRY_WINDOW_MS: i64 = 30_000;
/// Tickets for uploads outlast a service token's expiry, so its revocation must outlast their abandoned uploads.
const UPLOADS_OUTLAST_MS: u64 = 30 * 86_400_000;

pub(crate) struct LoginParams<'a> {
    pub(crate) expected_password_digest: &'a StoredPasswordHash,
    pub(crate) refresh: &'a str,
    pub(crate) rehashed: Option<&'a StoredPasswordHash>,
}

pub(crate) fn start(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    session: &SessionId,
    user: &UserId,
    ends_at: Timestamp,
    login: &LoginParams<'_>,
) -> ApplyResult {
    let owner = preconditions::require_enabled_user(txn, user)?;
    preconditions::check_password_unchanged(&owner, login.expected_password_digest)?;
    // Older coordinators do not record the login time, so write it only once all are upgraded.
    let tracks_activity = meta(txn)?.protocol() >= since::ACCOUNT_ACTIVITY;
    if tracks_activity || login.rehashed.is_some() {
        let mut after = owner;
        after.password = login.rehashed.cloned().or(after.password);
        if tracks_activity {
            after.last_login_at = Some(at);
            after.last_active_at = Some(at);
        }
        txn.put::<Users>(user, &after)?;
    }
    open(txn, at, session, user, ends_at, login.refresh)
}

pub(super) fn open(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    session: &SessionId,
    user: &UserId,
    ends_at: Timestamp,
    refresh: &str,
) -> ApplyResult {
    check_unused_id(txn, session)?;
    evict_oldest(txn, user)?;
    let record = SessionRecord {
        user: user.clone(),
        label: None,
        refresh: Some(refresh.to_owned()),
        previous_refresh: None,
        superseded_refresh: None,
        refreshed_at: None,
        created_at: at,
        ends_at,
    };
    store(txn, session, None, Some(&record))?;
    Ok(Outcome::Session { session: session.clone(), user: user.clone() })
}

pub(crate) fn start_token(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    session: &SessionId,
    user: &UserId,
    ends_at: Timestamp,
    label: &str,
) -> ApplyResult {
    check_unused_id(txn, session)?;
    check_text("label", label)?;
    let owner = preconditions::require_enabled_user(txn, user)?;
    if !owner.service {
        let detail = format!(
            "'{}' ({user}) is not a service account: tokens can only be created for service accounts",
            owner.name
        );
        return reject(Code::Conflict, detail);
    }
    if of_user(txn, user)?.len() >= SESSIONS_MAX {
        let detail = format!("'{}' ({user}) already has {SESSIONS_MAX} tokens: revoke some first", owner.name);
        return reject(Code::Conflict, detail);
    }
    let record = SessionRecord {
        user: user.clone(),
        label: Some(label.to_owned()),
        refresh: None,
        previous_refresh: None,
        superseded_refresh: None,
        refreshed_at: None,
        created_at: at,
        ends_at,
    };
    store(txn, session, None, Some(&record))?;
    Ok(Outcome::Session { session: session.clone(), user: user.clone() })
}

pub(crate) fn refresh(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    session: &SessionId,
    old: &str,
    new: &str,
    ends_at: Timestamp,
) -> ApplyResult {
    let expired = || reject(Code::Unauthorized, "the refresh token is no longer valid: log in again");
    let Some(before) = txn.get_record::<Sessions>(session)? else { return expired() };
    if before.ends_at <= at || is_from_before_restore(txn, before.created_at)? {
        return expired();
    }
    let mut after = SessionRecord { refresh: Some(new.to_owned()), ends_at, ..before.clone() };
    if before.refresh.as_deref() == Some(old) {
        after.previous_refresh = Some(old.to_owned());
        after.refreshed_at = Some(at);
        after.superseded_refresh = None;
    } else if before.superseded_refresh.as_deref() == Some(old) {
        // Two parties used the previous token and both got a response, so it was stolen.
        store(txn, session, Some(&before), None)?;
        revoke_tokens(txn, at, session, &before)?;
        return Ok(Outcome::RefreshTokenReused { user: before.user });
    } else if before.previous_refresh.as_deref() == Some(old) {
        let since_ms = before.refreshed_at.map(|since| at.as_millis() - since.as_millis());
        if since_ms.is_none_or(|since_ms| since_ms > REFRESH_RETRY_WINDOW_MS) {
            store(txn, session, Some(&before), None)?;
            revoke_tokens(txn, at, session, &before)?;
            return Ok(Outcome::RefreshTokenReused { user: before.user });
        }
        after.refreshed_at = None;
        after.superseded_refresh = before.refresh.clone();
    } else {
        return expired();
    }
    store(txn, session, Some(&before), Some(&after))?;
    Ok(Outcome::Session { session: session.clone(), user: after.user })
}

pub(crate) fn end(txn: &mut StateTransaction<'_>, at: Timestamp, user: &UserId, session: &SessionId) -> ApplyResult {
    match txn.get_record::<Sessions>(session)?.filter(|record| record.user == *user) {
        Some(record) => {
            store(txn, session, Some(&record), None)?;
            // A logout needs no revocation: the access token expires within minutes.
            if record.label.is_some() {
                revoke_tokens(txn, at, session, &record)?;
            }
            Ok(Outcome::Done)
        }
        None => reject(Code::NotFound, format!("{user} has no session {session}")),
    }
}

/// Ends all sessions of a user and revokes their tokens, since nodes do not check sessions.
pub(crate) fn revoke_all_sessions(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    user: &UserId,
) -> Result<(), ApplyError> {
    for (session, record) in of_user(txn, user)? {
        store(txn, &session, Some(&record), None)?;
        revoke_tokens(txn, at, &session, &record)?;
    }
    Ok(())
}

/// Revokes a session's tokens for their maximum remaining lifetime, so that nodes reject them.
pub(crate) fn revoke_tokens(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &SessionId,
    record: &SessionRecord,
) -> Result<(), ApplyError> {
    let until = match record.label {
        Some(_) if meta(txn)?.protocol() >= TICKETS => record.ends_at.max(at.plus_millis(UPLOADS_OUTLAST_MS)),
        Some(_) => record.ends_at,
        None => record.ends_at.min(at.plus_millis((ACCESS_TOKEN_S + LEEWAY_S) * 1000)),
    };
    revoked_tokens::revoke_session(txn, at, id, until)
}

/// Ends all sessions of a user except `keep`.
pub(crate) fn end_others(
    txn: &mut StateTransaction<'_>,
    user: &UserId,
    keep: Option<&SessionId>,
) -> Result<(), ApplyError> {
    for (session, record) in of_user(txn, user)? {
        if Some(&session) != keep {
            store(txn, &session, Some(&record), None)?;
        }
    }
    Ok(())
}

/// Removes expired sessions.
pub(crate) fn prune(txn: &mut StateTransaction<'_>, at: Timestamp) -> Result<(), ApplyError> {
    let expired = txn.scan_keys::<SessionsByExpiry>(&[], None).take(PRUNED_MAX);
    let expired: Vec<_> = expired.collect::<Result<_, StateError>>()?;
    for (_, session) in expired.into_iter().take_while(|(ends_at, _)| *ends_at <= at) {
        if let Some(record) = txn.get_record::<Sessions>(&session)? {
            store(txn, &session, Some(&record), None)?;
        }
    }
    Ok(())
}

/// Ends the oldest session if the user is at the limit.
fn evict_oldest(txn: &mut StateTransaction<'_>, user: &UserId) -> Result<(), ApplyError> {
    let mut sessions = of_user(txn, user)?;
    if sessions.len() < SESSIONS_MAX {
        return Ok(());
    }
    sessions.sort_by(|(one, a), (other, b)| (a.created_at, one).cmp(&(b.created_at, other)));
    for (session, record) in &sessions[..=sessions.len() - SESSIONS_MAX] {
        store(txn, session, Some(record), None)?;
    }
    Ok(())
}

/// Rejects an existing session id, which means a random collision or a duplicate command.
fn check_unused_id(txn: &StateTransaction<'_>, session: &SessionId) -> Result<(), ApplyError> {
    match txn.get_record::<Sessions>(session)? {
        Some(_) => reject(Code::Conflict, format!("session {session} already exists")),
        None => Ok(()),
    }
}

fn of_user(txn: &StateTransaction<'_>, user: &UserId) -> Result<Vec<(SessionId, SessionRecord)>, StateError> {
    let mut sessions = Vec::new();
    for key in txn.scan_keys::<SessionsOfUser>(&key_encoding::numbered(user.as_str()), None) {
        let (_, session) = key?;
        if let Some(record) = txn.get_record::<Sessions>(&session)? {
            sessions.push((session, record));
        }
    }
    Ok(sessions)
}

pub(crate) fn store(
    txn: &mut StateTransaction<'_>,
    id: &SessionId,
    before: Option<&SessionRecord>,
    after: Option<&SessionRecord>,
) -> Result<(), StateError> {
    if let Some(before) = before {
        txn.remove::<SessionsOfUser>(&(before.user.clone(), id.clone()));
        txn.remove::<SessionsByExpiry>(&(before.ends_at, id.clone()));
        txn.remove::<Sessions>(id);
    }
    if let Some(after) = after {
        txn.put::<Sessions>(id, after)?;
        txn.put::<SessionsOfUser>(&(after.user.clone(), id.clone()), &())?;
        txn.put::<SessionsByExpiry>(&(after.ends_at, id.clone()), &())?;
    }
    Ok(())
}

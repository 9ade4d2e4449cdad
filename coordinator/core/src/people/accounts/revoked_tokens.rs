//! The revocation list. A token stays on it until it expires.
//!
//! A token is listed by the hash of its signed part, because ES256 has two valid signatures. Sessions and disabled
//! users are listed by id, because nodes do not look them up. Nodes report the list's version in heartbeats, and get
//! the whole list if it differs.

use super::grant_ending;
use crate::{
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
        },
        encoding::stored_records::StateError,
        records::{
            accounts::{PRUNED_MAX, Revoked},
            cluster::Meta,
        },
        state::{
            reader::{StateReader, TableReader as _},
            since,
            transaction::StateTransaction,
        },
    },
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{
    Code, NodeId, SessionId, Timestamp, UserId,
    limits::REVOKED_MAX,
    token::{LEEWAY_S, PASS_S, TICKET_S_MAX},
};

pub(crate) fn revoke(txn: &mut StateTransaction<'_>, at: Timestamp, token: &str, until: Timestamp) -> ApplyResult {
    let token = token.to_owned();
    if txn.get_record::<Revoked>(&token)?.is_some() {
        return Ok(Outcome::Done);
    }
    if is_full(txn) {
        prune(txn, at)?;
    }
    if is_full(txn) {
        let detail = format!(
            "the revocation list is full ({REVOKED_MAX} unexpired tokens): change the secret or key instead, which \
             invalidates all tokens"
        );
        return reject(Code::Conflict, detail);
    }
    txn.put::<Revoked>(&token, &until)?;
    grant_ending::end_children(txn, |parent| parent.token.as_ref() == Some(&token))?;
    grant_ending::end_guest_link(txn, &token)?;
    bump_version(txn)?;
    Ok(Outcome::Done)
}

/// Revokes all tokens of a session. If the list is full, nodes accept them until they expire.
pub(crate) fn revoke_session(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    session: &SessionId,
    until: Timestamp,
) -> Result<(), ApplyError> {
    if until > at && !is_full(txn) {
        txn.put::<Revoked>(&session.to_string(), &until)?;
        bump_version(txn)?;
    }
    Ok(())
}

/// Revokes the tickets that a user created. If the list is full, they work until they expire.
pub(crate) fn revoke_user(txn: &mut StateTransaction<'_>, at: Timestamp, user: &UserId) -> Result<(), ApplyError> {
    if meta(txn)?.protocol() >= since::CLEANUP_AFTER_USERS && !is_full(txn) {
        txn.put::<Revoked>(&user.to_string(), &at.plus_millis((TICKET_S_MAX + LEEWAY_S) * 1000))?;
        bump_version(txn)?;
    }
    Ok(())
}

/// Revokes a removed node's tickets, even if the list is full.
pub(crate) fn revoke_node(txn: &mut StateTransaction<'_>, at: Timestamp, node: &NodeId) -> Result<(), ApplyError> {
    txn.put::<Revoked>(&node.to_string(), &at.plus_millis((PASS_S + LEEWAY_S) * 1000))?;
    bump_version(txn)
}

/// Undoes [`revoke_user`].
pub(crate) fn readmit_user(txn: &mut StateTransaction<'_>, user: &UserId) -> Result<(), ApplyError> {
    if txn.get_record::<Revoked>(&user.to_string())?.is_some() {
        txn.remove::<Revoked>(&user.to_string());
        bump_version(txn)?;
    }
    Ok(())
}

fn is_full(txn: &StateTransaction<'_>) -> bool {
    txn.scan_keys::<Revoked>(&[], None).nth(REVOKED_MAX - 1).is_some()
}

/// Removes expired tokens.
pub(crate) fn prune(txn: &mut StateTransaction<'_>, at: Timestamp) -> ApplyResult {
    let mut expired = Vec::new();
    for entry in txn.scan_records::<Revoked>(&[], None) {
        let (token, until) = entry?;
        expired.extend((until <= at).then_some(token));
    }
    expired.truncate(PRUNED_MAX);
    for token in &expired {
        txn.remove::<Revoked>(token);
    }
    if !expired.is_empty() {
        bump_version(txn)?;
    }
    Ok(Outcome::Done)
}

pub(crate) fn bump_version(txn: &mut StateTransaction<'_>) -> Result<(), ApplyError> {
    let mut meta = meta(txn)?;
    meta.revoked_version += 1;
    txn.put::<Meta>(&(), &meta).map_err(|error: StateError| ApplyError::State(error))
}

/// Returns whether a non-administrator may revoke another of their tokens. Half of the revocation list is reserved, so
/// that users cannot fill it and prevent administrators from revoking a stolen token.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn has_room_for_users(view: &dyn StateReader) -> Result<bool, StateError> {
    Ok(view.scan_keys::<Revoked>(&[], None).nth(REVOKED_MAX / 2 - 1).transpose()?.is_none())
}

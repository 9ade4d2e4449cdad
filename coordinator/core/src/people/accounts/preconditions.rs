//! Checks that account commands share.

use crate::data::{
    commands::apply_error::{ApplyError, reject},
    records::accounts::{StoredPasswordHash, TeamRecord, Teams, UserRecord, Users},
    state::{reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::{Code, TeamId, UserId, limits::NAME_LEN_MAX};

/// Validates the length of a team name, case name or token label.
pub(crate) fn check_text(field: &str, text: &str) -> Result<(), ApplyError> {
    if text.is_empty() || text.len() > NAME_LEN_MAX {
        return reject(Code::BadRequest, format!("{field} must have 1 to {NAME_LEN_MAX} bytes"));
    }
    Ok(())
}

/// Loads a user, or rejects the command.
pub(crate) fn require_user(txn: &StateTransaction<'_>, user: &UserId) -> Result<UserRecord, ApplyError> {
    match txn.get_record::<Users>(user)? {
        Some(record) => Ok(record),
        None => reject(Code::NotFound, format!("there is no user {user}")),
    }
}

/// Loads a user, or rejects the command if the user is missing or disabled.
pub(crate) fn require_enabled_user(txn: &StateTransaction<'_>, user: &UserId) -> Result<UserRecord, ApplyError> {
    let record = require_user(txn, user)?;
    if record.disabled {
        reject(Code::Conflict, format!("'{}' ({user}) is disabled: enable the user first", record.name))
    } else {
        Ok(record)
    }
}

/// Rejects the command if the password has changed since it was checked.
pub(crate) fn check_password_unchanged(
    record: &UserRecord,
    expected_password_digest: &StoredPasswordHash,
) -> Result<(), ApplyError> {
    let present = record.password.as_ref().map(|hash| blake3::hash(hash.0.as_bytes()).to_hex());
    if present.is_some_and(|present| *present == *expected_password_digest.0) {
        Ok(())
    } else {
        reject(Code::WrongLogin, "the password was changed a moment ago")
    }
}

pub(crate) fn require_team(txn: &StateTransaction<'_>, team: &TeamId) -> Result<TeamRecord, ApplyError> {
    match txn.get_record::<Teams>(team)? {
        Some(record) => Ok(record),
        None => reject(Code::NotFound, format!("there is no team {team}")),
    }
}

//! Creates, updates and disables users. After the first user, there is always an administrator who can log in.

use super::{
    preconditions::{check_password_unchanged, require_enabled_user, require_user},
    revoked_tokens, sessions, shutout,
};
use crate::{
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
        },
        encoding::stored_records::StateError,
        records::{
            accounts::{StoredPasswordHash, UserRecord, Users, UsersByEmail, UsersByName, UsersByOwner},
            cluster::Meta,
            requests::{RequestRecord, Requests},
            spaces::owner_text,
        },
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    storage::{
        cluster::{
            create_or_restore::had_users,
            id_allocation::{meta, next_counter},
        },
        idempotency::{key_reused, previous_request},
    },
};
use microtome_proto::{Code, SessionId, Timestamp, UserId, limits::USER_NAME_CHARS_MAX, protocol::FINAL_SHUTOUT};

pub(crate) struct CreateUserParams<'a> {
    pub(crate) request: Option<&'a str>,
    pub(crate) name: &'a str,
    pub(crate) service: bool,
    pub(crate) administrator: bool,
    pub(crate) password: Option<&'a StoredPasswordHash>,
}

pub(crate) struct UserChanges<'a> {
    pub(crate) name: Option<&'a str>,
    pub(crate) password: Option<&'a StoredPasswordHash>,
    pub(crate) administrator: Option<bool>,
    pub(crate) disabled: Option<bool>,
}

pub(crate) fn create_first(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    name: &str,
    password: &StoredPasswordHash,
) -> ApplyResult {
    if !lacks_first_administrator(txn)? {
        return reject(Code::Conflict, "the first user has already been created");
    }
    let params =
        CreateUserParams { request: None, name, service: false, administrator: true, password: Some(password) };
    create(txn, at, &params)
}

pub(crate) fn create(txn: &mut StateTransaction<'_>, at: Timestamp, params: &CreateUserParams<'_>) -> ApplyResult {
    if let Some(earlier) = previous_request(txn, params.request)? {
        let RequestRecord::User(user) = earlier else { return key_reused() };
        let record = require_user(txn, &user)?;
        let is_same = record.name == params.name
            && record.service == params.service
            && record.administrator == params.administrator;
        return if is_same { Ok(Outcome::User { user }) } else { key_reused() };
    }
    check_name(params.name)?;
    if params.service == params.password.is_some() {
        return reject(Code::BadRequest, "a password is required for a user and not allowed for a service account");
    }
    let user = UserId::from_counter(next_counter(txn, |meta| &mut meta.user_last)?);
    take_name(txn, &user, params.name)?;
    let record = UserRecord {
        name: params.name.to_owned(),
        service: params.service,
        administrator: params.administrator,
        disabled: false,
        password: params.password.cloned(),
        request: params.request.map(str::to_owned),
        created_at: at,
        ..UserRecord::default()
    };
    txn.put::<Users>(&user, &record)?;
    if let Some(request) = params.request {
        txn.put::<Requests>(&request.to_owned(), &RequestRecord::User(user.clone()))?;
    }
    Ok(Outcome::User { user })
}

pub(crate) fn update(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    user: &UserId,
    changes: &UserChanges<'_>,
) -> ApplyResult {
    let before = require_user(txn, user)?;
    let mut after = before.clone();
    if let Some(name) = changes.name
        && name != before.name
    {
        check_name(name)?;
        txn.remove::<UsersByName>(&before.name.to_lowercase());
        take_name(txn, user, name)?;
        name.clone_into(&mut after.name);
    }
    after.administrator = changes.administrator.unwrap_or(before.administrator);
    after.disabled = changes.disabled.unwrap_or(before.disabled);
    if let Some(password) = changes.password {
        if before.service {
            let detail = format!("'{}' ({user}) is a service account: it has tokens and no password", before.name);
            return reject(Code::Conflict, detail);
        }
        if let Some(identity) = &before.identity {
            let detail = format!("'{}' ({user}) logs in at {}, and has no password here", before.name, identity.issuer);
            return reject(Code::Conflict, detail);
        }
        after.password = Some(password.clone());
    }
    if before.removing_since.is_some() && !after.disabled {
        let detail = format!("'{}' ({user}) is being removed with all files and cannot be enabled again", before.name);
        return reject(Code::Conflict, detail);
    }
    if is_active_admin(&before) && !is_active_admin(&after) {
        require_another_admin(txn, user, &before.name)?;
    }
    txn.put::<Users>(user, &after)?;
    if after.password != before.password || (after.disabled && !before.disabled) {
        sessions::revoke_all_sessions(txn, at, user)?;
    }
    // Enabling counts too: a request that was under way, or a second site, may have added a grant meanwhile.
    let ends_grants = after.password != before.password || after.disabled != before.disabled;
    if ends_grants && meta(txn)?.protocol() >= FINAL_SHUTOUT {
        shutout::end_grants(txn, user)?;
    }
    match (before.disabled, after.disabled) {
        (false, true) => revoked_tokens::revoke_user(txn, at, user)?,
        (true, false) => revoked_tokens::readmit_user(txn, user)?,
        _ => {}
    }
    Ok(Outcome::User { user: user.clone() })
}

pub(crate) fn change_password(
    txn: &mut StateTransaction<'_>,
    user: &UserId,
    expected_password_digest: &StoredPasswordHash,
    password: &StoredPasswordHash,
    keep: Option<&SessionId>,
) -> ApplyResult {
    let before = require_enabled_user(txn, user)?;
    check_password_unchanged(&before, expected_password_digest)?;
    txn.put::<Users>(user, &UserRecord { password: Some(password.clone()), ..before })?;
    sessions::end_others(txn, user, keep)?;
    Ok(Outcome::User { user: user.clone() })
}

/// Whether logins would have no administrator. Users can be added before logins are turned on, and the last administrator cannot
/// be removed.
pub fn lacks_first_administrator(view: &dyn StateReader) -> Result<bool, StateError> {
    if !had_users(view)? {
        return Ok(true);
    }
    for entry in view.scan_records::<Users>(&[], None) {
        let (_, user) = entry?;
        if user.administrator && !user.service {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns `name`, or with a number if somebody has it.
pub fn free_name(view: &dyn StateReader, name: &str) -> Result<String, StateError> {
    let mut free = name.to_owned();
    let mut number = 1;
    while view.get_record::<UsersByName>(&free)?.is_some() {
        number += 1;
        free = format!("{name}-{number}");
    }
    Ok(free)
}

/// Rejects the command if this is the last administrator who can log in.
pub(crate) fn check_not_last_admin(
    txn: &StateTransaction<'_>,
    user: &UserId,
    record: &UserRecord,
) -> Result<(), ApplyError> {
    if is_active_admin(record) { require_another_admin(txn, user, &record.name) } else { Ok(()) }
}

/// Returns whether the user is an administrator with a local login. An identity provider could be unavailable.
fn is_active_admin(record: &UserRecord) -> bool {
    record.administrator && !record.disabled && !record.service && record.identity.is_none()
}

fn require_another_admin(txn: &StateTransaction<'_>, user: &UserId, name: &str) -> Result<(), ApplyError> {
    let mut others = txn.scan_records::<Users>(&[], None);
    let found = others.find_map(|entry| match entry {
        Ok((other, record)) => (other != *user && is_active_admin(&record)).then_some(Ok(())),
        Err(error) => Some(Err(error)),
    });
    match found.transpose().map_err(|error: StateError| ApplyError::State(error))? {
        Some(()) => Ok(()),
        None => reject(
            Code::Conflict,
            format!("'{name}' ({user}) is the last administrator who can log in: add another administrator first"),
        ),
    }
}

fn take_name(txn: &mut StateTransaction<'_>, user: &UserId, name: &str) -> Result<(), ApplyError> {
    let key = name.to_lowercase();
    match txn.get_record::<UsersByName>(&key)? {
        Some(other) if other != *user => reject(Code::Conflict, format!("the name '{name}' is taken")),
        _ => Ok(txn.put::<UsersByName>(&key, user)?),
    }
}

pub(crate) fn check_name(name: &str) -> Result<(), ApplyError> {
    let fits = (1..=USER_NAME_CHARS_MAX).contains(&name.chars().count());
    if !fits || name.chars().any(char::is_control) || name.trim() != name || name.parse::<UserId>().is_ok() {
        let detail =
            format!("a user name must have 1 to {USER_NAME_CHARS_MAX} characters and must not look like a user id");
        return reject(Code::BadRequest, detail);
    }
    Ok(())
}

pub(super) fn unindex_email(txn: &mut StateTransaction<'_>, user: &UserId, record: &UserRecord) {
    if let Some(email) = &record.email {
        txn.remove::<UsersByEmail>(&(email.to_lowercase(), user.clone()));
    }
}

/// Updates the indexes and counters for a deleted user, except for the name and sessions.
pub(crate) fn unindex_user(
    txn: &mut StateTransaction<'_>,
    user: &UserId,
    record: &UserRecord,
) -> Result<(), StateError> {
    unindex_email(txn, user, record);
    if let Some(owner) = record.identity.as_ref().and_then(|identity| identity.owner.as_ref()) {
        txn.remove::<UsersByOwner>(&owner_text(owner));
    }
    if record.removing_since.is_some() {
        let mut meta = meta(txn)?;
        meta.users_removing = meta.users_removing.saturating_sub(1);
        txn.put::<Meta>(&(), &meta)?;
    }
    Ok(())
}

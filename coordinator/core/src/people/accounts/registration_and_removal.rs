//! Registration, identity provider accounts, password resets, and removal of accounts with their files.

use super::{
    invitations, preconditions, revoked_tokens, sessions, teams,
    users::{self, unindex_email},
};
use crate::{
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
            registration_and_removal::{NewUser, ProviderUser, UserLifecycleCommand},
        },
        encoding::{key_encoding, stored_records::StateError},
        records::{
            accounts::{
                ProviderIdentity, StoredPasswordHash, UserRecord, Users, UsersByEmail, UsersByName, UsersByOwner,
            },
            cluster::Meta,
            spaces::owner_text,
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{
    Code, Timestamp, UserId,
    limits::{NAME_LEN_MAX, USER_NAME_CHARS_MAX},
};

/// Names that are tried for a user of an identity provider: `ada`, `ada-2`, …
const NAMES_TRIED: u32 = 100;

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &UserLifecycleCommand) -> ApplyResult {
    match command {
        UserLifecycleCommand::Add(new_user) => add(txn, at, new_user),
        UserLifecycleCommand::UpdateProfile { user, display_name, email } => {
            let before = preconditions::require_user(txn, user)?;
            update_profile(txn, user, before, display_name.as_deref(), email.as_deref())?;
            Ok(Outcome::User { user: user.clone() })
        }
        UserLifecycleCommand::SyncProviderUser(person) => sync_provider_user(txn, at, person),
        UserLifecycleCommand::Active { user } => {
            let record = preconditions::require_user(txn, user)?;
            txn.put::<Users>(user, &UserRecord { last_active_at: Some(at), ..record })?;
            Ok(Outcome::Done)
        }
        UserLifecycleCommand::TrackActivity => {
            let mut meta = meta(txn)?;
            meta.activity_followed_since = meta.activity_followed_since.or(Some(at));
            txn.put::<Meta>(&(), &meta)?;
            Ok(Outcome::Done)
        }
        UserLifecycleCommand::ResetPassword { user, expected_password_digest, password } => {
            reset_password(txn, at, user, expected_password_digest, password)
        }
        UserLifecycleCommand::Invite { .. } => invitations::invite(txn, at, command),
        UserLifecycleCommand::Uninvite { invitation } => invitations::revoke(txn, invitation),
        UserLifecycleCommand::Accept { pass, user } => invitations::accept(txn, at, pass, user),
        UserLifecycleCommand::RemoveWithMaterials { user } => remove_with_materials(txn, at, user),
        UserLifecycleCommand::ReportedUnused { users } => {
            for user in users {
                if let Some(record) = txn.get_record::<Users>(user)? {
                    txn.put::<Users>(user, &UserRecord { unused_reported_at: Some(at), ..record })?;
                }
            }
            Ok(Outcome::Done)
        }
    }
}

fn add(txn: &mut StateTransaction<'_>, at: Timestamp, new_user: &NewUser) -> ApplyResult {
    if let Some(email) = new_user.email.as_deref().filter(|_| new_user.by_mail)
        && !with_email(txn, email)?.is_empty()
    {
        let detail = format!("an account with the address {email} already exists: log in or reset its password");
        return reject(Code::Conflict, detail);
    }
    let params = users::CreateUserParams {
        request: new_user.request.as_deref(),
        name: &new_user.name,
        service: new_user.service,
        administrator: new_user.administrator,
        password: new_user.password.as_ref(),
    };
    let outcome = users::create(txn, at, &params)?;
    let Outcome::User { user } = &outcome else { return Ok(outcome) };
    let record = preconditions::require_user(txn, user)?;
    update_profile(txn, user, record, new_user.display_name.as_deref(), new_user.email.as_deref())?;
    if let Some(pass) = &new_user.invitation {
        invitations::redeem(txn, at, pass, user)?;
    }
    Ok(outcome)
}

/// Updates a user's display name and e-mail address. An empty string clears the field.
fn update_profile(
    txn: &mut StateTransaction<'_>,
    user: &UserId,
    mut record: UserRecord,
    display_name: Option<&str>,
    email: Option<&str>,
) -> Result<(), ApplyError> {
    if let Some(name) = display_name {
        if name.len() > NAME_LEN_MAX || name.chars().any(char::is_control) {
            let detail = format!("a display name must not exceed {NAME_LEN_MAX} bytes or contain control characters");
            return reject(Code::BadRequest, detail);
        }
        record.display_name = Some(name.to_owned()).filter(|name| !name.is_empty());
    }
    if let Some(email) = email {
        if !email.is_empty() && !since::is_storable_email(meta(txn)?.protocol(), email) {
            return reject(Code::BadRequest, "the e-mail address is not of the form ada@lab.example");
        }
        unindex_email(txn, user, &record);
        record.email = Some(email.to_owned()).filter(|email| !email.is_empty());
        if let Some(email) = &record.email {
            txn.put::<UsersByEmail>(&(email.to_lowercase(), user.clone()), &())?;
        }
    }
    Ok(txn.put::<Users>(user, &record)?)
}

/// The users with an e-mail address.
fn with_email(txn: &StateTransaction<'_>, email: &str) -> Result<Vec<UserId>, StateError> {
    let prefix = key_encoding::text(&email.to_lowercase());
    let found = txn.scan_keys::<UsersByEmail>(&prefix, None);
    found.map(|key| key.map(|(_, user)| user)).collect()
}

pub(super) fn sync_provider_user(txn: &mut StateTransaction<'_>, at: Timestamp, person: &ProviderUser) -> ApplyResult {
    let user = &person.user;
    let before = txn.get_record::<Users>(user)?;
    let mut record = match before {
        Some(record) => record,
        None => {
            let name = free_name(txn, person)?;
            txn.put::<UsersByName>(&name.to_lowercase(), user)?;
            UserRecord { name, created_at: at, ..UserRecord::default() }
        }
    };
    let previous_owner = record.identity.take().and_then(|identity| identity.owner);
    let owner = match &person.owner {
        Some(owner) if previous_owner.as_ref() != Some(owner) => {
            let key = owner_text(owner);
            // Two providers may use the same subject in the same space. The first account keeps the owner.
            match txn.get_record::<UsersByOwner>(&key)? {
                Some(other) if other != *user => previous_owner,
                _ => {
                    if let Some(previous) = &previous_owner {
                        txn.remove::<UsersByOwner>(&owner_text(previous));
                    }
                    txn.put::<UsersByOwner>(&key, user)?;
                    Some(owner.clone())
                }
            }
        }
        _ => previous_owner,
    };
    record.identity = Some(ProviderIdentity {
        issuer: person.issuer.clone(),
        subject: person.subject.clone(),
        owner,
        rights: person.rights.clone(),
    });
    record.last_login_at = Some(at);
    record.last_active_at = Some(at);
    // Attributes that the provider leaves out keep their values.
    update_profile(txn, user, record, person.display_name.as_deref(), person.email.as_deref())?;
    Ok(Outcome::User { user: user.clone() })
}

/// Returns the preferred name, or an unused variant of it.
fn free_name(txn: &StateTransaction<'_>, person: &ProviderUser) -> Result<String, ApplyError> {
    let id = person.user.as_str().trim_start_matches("u-");
    let numbered = (2..=NAMES_TRIED).map(|number| {
        let suffix = format!("-{number}");
        let kept = USER_NAME_CHARS_MAX - suffix.len();
        person.name.chars().take(kept).chain(suffix.chars()).collect::<String>()
    });
    for name in [person.name.clone()].into_iter().chain(numbered) {
        if users::check_name(&name).is_ok() && txn.get_record::<UsersByName>(&name.to_lowercase())?.is_none() {
            return Ok(name);
        }
    }
    Ok(id.to_owned())
}

fn reset_password(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    user: &UserId,
    expected_password_digest: &StoredPasswordHash,
    password: &StoredPasswordHash,
) -> ApplyResult {
    let before = preconditions::require_enabled_user(txn, user)?;
    preconditions::check_password_unchanged(&before, expected_password_digest)?;
    txn.put::<Users>(user, &UserRecord { password: Some(password.clone()), ..before })?;
    // Revoke tokens on nodes too, since the old password may have been compromised.
    sessions::revoke_all_sessions(txn, at, user)?;
    Ok(Outcome::User { user: user.clone() })
}

fn remove_with_materials(txn: &mut StateTransaction<'_>, at: Timestamp, user: &UserId) -> ApplyResult {
    let record = preconditions::require_user(txn, user)?;
    if record.removing_since.is_some() {
        return Ok(Outcome::Done);
    }
    users::check_not_last_admin(txn, user, &record)?;
    teams::leave_all(txn, user)?;
    sessions::revoke_all_sessions(txn, at, user)?;
    revoked_tokens::revoke_user(txn, at, user)?;
    let record = UserRecord { disabled: true, removing_since: Some(at), ..record };
    txn.put::<Users>(user, &record)?;
    let mut meta = meta(txn)?;
    meta.users_removing += 1;
    txn.put::<Meta>(&(), &meta)?;
    Ok(Outcome::Done)
}

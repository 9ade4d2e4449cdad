//! Registration, identity provider accounts, password resets, and removal of accounts with their files.

use super::{
    super::{Applied, Stop, meta, refuse},
    invitations, sessions, teams, users,
};
use crate::core::{
    command::{NewUser, Outcome, PeopleCommand, ProviderUser},
    draft::Draft,
    keys,
    tables::{Hidden, Identity, Meta, UserRecord, Users, UsersByEmail, UsersByName, UsersByOwner, owner_text},
    view::{Typed as _, ViewError},
};
use microtome_proto::{
    Code, Timestamp, UserId,
    account::is_email,
    limits::{NAME_LEN_MAX, USER_NAME_CHARS_MAX},
};

/// Names that are tried for a user of an identity provider: `ada`, `ada-2`, …
const NAMES_TRIED: u32 = 100;

pub(super) fn apply(draft: &mut Draft<'_>, at: Timestamp, command: &PeopleCommand) -> Applied {
    match command {
        PeopleCommand::Add(wanted) => add(draft, at, wanted),
        PeopleCommand::Describe { user, display_name, email } => {
            let before = users::known(draft, user)?;
            describe(draft, user, before, (display_name.as_deref(), email.as_deref()))?;
            Ok(Outcome::User { user: user.clone() })
        }
        PeopleCommand::Meet(person) => meet(draft, at, person),
        PeopleCommand::Active { user } => {
            let record = users::known(draft, user)?;
            draft.put::<Users>(user, &UserRecord { last_active_at: Some(at), ..record })?;
            Ok(Outcome::Done)
        }
        PeopleCommand::FollowActivity => {
            let mut meta = meta(draft)?;
            meta.activity_followed_since = meta.activity_followed_since.or(Some(at));
            draft.put::<Meta>(&(), &meta)?;
            Ok(Outcome::Done)
        }
        PeopleCommand::ResetPassword { user, proven, password } => reset_password(draft, at, user, proven, password),
        PeopleCommand::Invite { .. } => invitations::invite(draft, at, command),
        PeopleCommand::Uninvite { invitation } => invitations::take_back(draft, invitation),
        PeopleCommand::Accept { pass, user } => invitations::accept(draft, at, pass, user),
        PeopleCommand::RemoveWithMaterials { user } => remove_with_materials(draft, at, user),
        PeopleCommand::ReportedUnused { users } => {
            for user in users {
                if let Some(record) = draft.get_record::<Users>(user)? {
                    draft.put::<Users>(user, &UserRecord { unused_reported_at: Some(at), ..record })?;
                }
            }
            Ok(Outcome::Done)
        }
    }
}

fn add(draft: &mut Draft<'_>, at: Timestamp, wanted: &NewUser) -> Applied {
    if let Some(email) = wanted.email.as_deref().filter(|_| wanted.by_mail)
        && !with_email(draft, email)?.is_empty()
    {
        let detail = format!("an account with the address {email} already exists: log in or reset its password");
        return refuse(Code::Conflict, detail);
    }
    let basics = users::Wanted {
        request: wanted.request.as_deref(),
        name: &wanted.name,
        service: wanted.service,
        administrator: wanted.administrator,
        password: wanted.password.as_ref(),
    };
    let made = users::create(draft, at, &basics)?;
    let Outcome::User { user } = &made else { return Ok(made) };
    let record = users::known(draft, user)?;
    describe(draft, user, record, (wanted.display_name.as_deref(), wanted.email.as_deref()))?;
    if let Some(pass) = &wanted.invitation {
        invitations::enter(draft, at, pass, user)?;
    }
    Ok(made)
}

/// Updates a user's display name and e-mail address. An empty string clears the field.
fn describe(
    draft: &mut Draft<'_>,
    user: &UserId,
    mut record: UserRecord,
    (display_name, email): (Option<&str>, Option<&str>),
) -> Result<(), Stop> {
    if let Some(name) = display_name {
        if name.len() > NAME_LEN_MAX || name.chars().any(char::is_control) {
            let detail = format!("a display name must not exceed {NAME_LEN_MAX} bytes or contain control characters");
            return refuse(Code::BadRequest, detail);
        }
        record.display_name = Some(name.to_owned()).filter(|name| !name.is_empty());
    }
    if let Some(email) = email {
        if !email.is_empty() && !is_email(email) {
            return refuse(Code::BadRequest, "the e-mail address is not of the form ada@lab.example");
        }
        forget_email(draft, user, &record);
        record.email = Some(email.to_owned()).filter(|email| !email.is_empty());
        if let Some(email) = &record.email {
            draft.put::<UsersByEmail>(&(email.to_lowercase(), user.clone()), &())?;
        }
    }
    Ok(draft.put::<Users>(user, &record)?)
}

/// The users with an e-mail address.
fn with_email(draft: &Draft<'_>, email: &str) -> Result<Vec<UserId>, ViewError> {
    let prefix = keys::text(&email.to_lowercase());
    let found = draft.scan_keys::<UsersByEmail>(&prefix, None);
    found.map(|key| key.map(|(_, user)| user)).collect()
}

fn forget_email(draft: &mut Draft<'_>, user: &UserId, record: &UserRecord) {
    if let Some(email) = &record.email {
        draft.remove::<UsersByEmail>(&(email.to_lowercase(), user.clone()));
    }
}

fn meet(draft: &mut Draft<'_>, at: Timestamp, person: &ProviderUser) -> Applied {
    let user = &person.user;
    let before = draft.get_record::<Users>(user)?;
    let mut record = match before {
        Some(record) => record,
        None => {
            let name = free_name(draft, person)?;
            draft.put::<UsersByName>(&name.to_lowercase(), user)?;
            UserRecord { name, created_at: at, ..UserRecord::default() }
        }
    };
    let known_owner = record.identity.take().and_then(|identity| identity.owner);
    let owner = match &person.owner {
        Some(owner) if known_owner.as_ref() != Some(owner) => {
            let key = owner_text(owner);
            // Two providers may use the same subject in the same space. The first account keeps the owner.
            match draft.get_record::<UsersByOwner>(&key)? {
                Some(other) if other != *user => known_owner,
                _ => {
                    if let Some(known) = &known_owner {
                        draft.remove::<UsersByOwner>(&owner_text(known));
                    }
                    draft.put::<UsersByOwner>(&key, user)?;
                    Some(owner.clone())
                }
            }
        }
        _ => known_owner,
    };
    record.identity = Some(Identity { issuer: person.issuer.clone(), subject: person.subject.clone(), owner });
    record.last_login_at = Some(at);
    record.last_active_at = Some(at);
    // Attributes that the provider leaves out keep their values.
    describe(draft, user, record, (person.display_name.as_deref(), person.email.as_deref()))?;
    Ok(Outcome::User { user: user.clone() })
}

/// Returns the preferred name, or an unused variant of it.
fn free_name(draft: &Draft<'_>, person: &ProviderUser) -> Result<String, Stop> {
    let id = person.user.as_str().trim_start_matches("u-");
    let numbered = (2..=NAMES_TRIED).map(|number| {
        let suffix = format!("-{number}");
        let kept = USER_NAME_CHARS_MAX - suffix.len();
        person.name.chars().take(kept).chain(suffix.chars()).collect::<String>()
    });
    for name in [person.name.clone()].into_iter().chain(numbered) {
        if users::check_name(&name).is_ok() && draft.get_record::<UsersByName>(&name.to_lowercase())?.is_none() {
            return Ok(name);
        }
    }
    Ok(id.to_owned())
}

fn reset_password(draft: &mut Draft<'_>, at: Timestamp, user: &UserId, proven: &Hidden, password: &Hidden) -> Applied {
    let before = users::enabled(draft, user)?;
    users::must_be_proven(&before, proven)?;
    draft.put::<Users>(user, &UserRecord { password: Some(password.clone()), ..before })?;
    // Revoke tokens on nodes too, since the old password may have been compromised.
    sessions::shut_out(draft, at, user)?;
    Ok(Outcome::User { user: user.clone() })
}

fn remove_with_materials(draft: &mut Draft<'_>, at: Timestamp, user: &UserId) -> Applied {
    let record = users::known(draft, user)?;
    if record.removing_since.is_some() {
        return Ok(Outcome::Done);
    }
    users::must_not_be_last(draft, user, &record)?;
    teams::leave_all(draft, user)?;
    sessions::shut_out(draft, at, user)?;
    let record = UserRecord { disabled: true, removing_since: Some(at), ..record };
    draft.put::<Users>(user, &record)?;
    let mut meta = meta(draft)?;
    meta.users_removing += 1;
    draft.put::<Meta>(&(), &meta)?;
    Ok(Outcome::Done)
}

/// Updates the indexes and counters for a deleted user, except for the name and sessions.
pub(super) fn forget(draft: &mut Draft<'_>, user: &UserId, record: &UserRecord) -> Result<(), ViewError> {
    forget_email(draft, user, record);
    if let Some(owner) = record.identity.as_ref().and_then(|identity| identity.owner.as_ref()) {
        draft.remove::<UsersByOwner>(&owner_text(owner));
    }
    if record.removing_since.is_some() {
        let mut meta = meta(draft)?;
        meta.users_removing = meta.users_removing.saturating_sub(1);
        draft.put::<Meta>(&(), &meta)?;
    }
    Ok(())
}

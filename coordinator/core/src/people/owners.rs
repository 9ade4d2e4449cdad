//! Relates the owners of files and runs to users.

use crate::data::{
    encoding::stored_records::StateError,
    records::{
        accounts::{Users, UsersByOwner},
        spaces::owner_text,
    },
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{UserId, material::Owner};

/// Returns the owner recorded on objects that a user creates.
pub fn owner_of(id: &UserId) -> Owner {
    Owner { space: String::new(), name: id.to_string() }
}

/// Returns the user behind `owner`, or `None` if the owner has no account.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn user_of(view: &dyn StateReader, owner: &Owner) -> Result<Option<UserId>, StateError> {
    match owner.name.parse() {
        Ok(id) if owner.space.is_empty() => Ok(Some(id)),
        _ => view.get_record::<UsersByOwner>(&owner_text(owner)),
    }
}

/// Returns an owner's display name.
pub(crate) fn owner_name(view: &dyn StateReader, owner: Option<&Owner>) -> Result<Option<String>, StateError> {
    let Some(owner) = owner else { return Ok(None) };
    let user = match user_of(view, owner)? {
        Some(id) => view.get_record::<Users>(&id)?,
        None => None,
    };
    Ok(Some(match (user, owner.space.as_str()) {
        (Some(user), _) => user.name,
        (None, "") => owner.name.clone(),
        (None, space) => format!("{} ({space})", owner.name).trim_start().to_owned(),
    }))
}

/// Returns the display name for a token's subject, which may be a user id.
pub fn subject_name(view: &dyn StateReader, subject: &str) -> Result<String, StateError> {
    Ok(owner_name(view, Some(&Owner { space: String::new(), name: subject.to_owned() }))?.unwrap_or_default())
}

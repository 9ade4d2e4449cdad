//! Authorisation, decided from the cluster state alone.
//!
//! - Cluster administrators may do everything.
//! - A material in a case belongs to the case's team. Members may read it. Team administrators and the member who
//!   uploaded it may delete it.
//! - A material in a space may be read by anyone with read access to the space.
//! - Those from whom a space hides something may not read in it, except through [shares](super::shares).
//! - Owners may read and delete their uploads, unless their token is upload-only or the material is in a case of a team
//!   that they have left.
//! - A material in the trash is visible only to those who may delete it.
//! - Annotations may be read with their material, and changed by the members of its case or the writers of its space.

use super::{
    accounts::records::{CaseRecord, Cases, Revoked, TeamsOfUser, UserRecord, Users, UsersByOwner},
    materials::records::{MaterialRecord, Materials},
    runs::records::RunRecord,
    spaces::records::{SpaceRecord, Spaces, owner_text},
    state::reader::{StateError, StateReader, TableReader as _},
};
use microtome_proto::{
    CaseId, MaterialId, TeamId, UserId,
    account::TeamRole,
    limits::REVOKED_MAX,
    material::Owner,
    redaction::Redaction,
    space::{Member, PUBLIC, SpaceRole, SpaceSettings, Visibility},
};

/// The identity that permissions are checked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Principal {
    /// May do everything, because the token says so or because authentication is off.
    Administrator,
    /// A user. The user record says whether they are an administrator.
    User(UserId),
    /// An identity provider's user whose token also names a space. Their uploads and runs belong to the token's owner.
    ProviderUser(UserId, Owner),
    /// A caller without an account whose token names a space.
    Member(Owner),
    /// Like `Member`, but upload-only.
    Uploader(Owner),
    /// A caller with a token for a single material.
    Viewer(MaterialId),
    /// A caller without a token.
    Anonymous,
}

/// Permissions on a material.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Rights {
    /// Read its metadata, bytes and pixels.
    pub read: bool,
    /// Change its name, population and expiry.
    pub change: bool,
    pub delete: bool,
}

impl Rights {
    const ALL: Self = Self { read: true, change: true, delete: true };
}

/// Permissions in a space.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SpaceRights {
    /// List and read files.
    pub read: bool,
    /// Upload and overwrite files.
    pub write: bool,
    /// Delete files and manage permissions.
    pub manage: bool,
    /// Read only through shares that hide this much. Excludes `read`.
    pub redacted: Option<Redaction>,
}

impl SpaceRights {
    pub(crate) const ALL: Self = Self { read: true, write: true, manage: true, redacted: None };
    const READ: Self = Self { read: true, write: false, manage: false, redacted: None };

    const fn of(role: SpaceRole) -> Self {
        match role {
            SpaceRole::Dropper => Self { read: false, write: true, ..Self::READ },
            SpaceRole::Reader => Self::READ,
            SpaceRole::Writer => Self { write: true, ..Self::READ },
            SpaceRole::Manager => Self::ALL,
        }
    }

    const fn union(self, other: Self) -> Self {
        Self {
            read: self.read || other.read,
            write: self.write || other.write,
            manage: self.manage || other.manage,
            ..self
        }
    }
}

/// Returns a space's settings, or the defaults if it was never configured.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn space(view: &dyn StateReader, name: &str) -> Result<SpaceRecord, StateError> {
    let described = view.get_record::<Spaces>(&name.to_owned())?;
    Ok(described.unwrap_or_else(|| default_space(name)))
}

/// Returns the settings of a space that was never configured.
pub fn default_space(name: &str) -> SpaceRecord {
    let visibility = if name == PUBLIC { Visibility::Public } else { Visibility::Private };
    SpaceRecord { settings: SpaceSettings { visibility, ..SpaceSettings::default() }, created_at: None }
}

impl Principal {
    /// Returns the principal for background work on behalf of `owner`. No owner means an administrator.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn of_owner(view: &dyn StateReader, owner: Option<&Owner>) -> Result<Self, StateError> {
        let Some(owner) = owner else { return Ok(Self::Administrator) };
        Ok(match user_of(view, owner)? {
            Some(id) if owner.space.is_empty() => Self::User(id),
            Some(id) => Self::ProviderUser(id, owner.clone()),
            None => Self::Member(owner.clone()),
        })
    }

    /// Returns the user id, if the principal has an account.
    pub const fn user(&self) -> Option<&UserId> {
        match self {
            Self::User(id) | Self::ProviderUser(id, _) => Some(id),
            _ => None,
        }
    }

    /// Returns the space named in the token, if the token grants read access to it.
    pub fn token_space(&self) -> Option<&str> {
        match self {
            Self::Member(owner) | Self::ProviderUser(_, owner) => Some(&owner.space),
            _ => None,
        }
    }

    /// Returns the owner to record on objects that this principal creates. `None` for an administrator.
    pub fn owner(&self) -> Option<Owner> {
        match self {
            Self::User(id) => Some(owner_of(id)),
            Self::Member(owner) | Self::Uploader(owner) | Self::ProviderUser(_, owner) => Some(owner.clone()),
            Self::Administrator | Self::Viewer(_) | Self::Anonymous => None,
        }
    }

    pub fn owns(&self, owner: Option<&Owner>) -> bool {
        let is_by_account = || match self {
            Self::ProviderUser(id, _) => owner == Some(&owner_of(id)),
            _ => false,
        };
        owner.is_some() && (self.owner().as_ref() == owner || is_by_account())
    }

    /// Returns whether the principal is a cluster administrator.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn is_administrator(&self, view: &dyn StateReader) -> Result<bool, StateError> {
        match self {
            Self::Administrator => Ok(true),
            Self::User(id) | Self::ProviderUser(id, _) => {
                Ok(enabled_user(view, id)?.is_some_and(|user| user.administrator))
            }
            _ => Ok(false),
        }
    }

    /// Returns the principal's permissions in a space.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn rights_in(&self, view: &dyn StateReader, name: &str) -> Result<SpaceRights, StateError> {
        if self.is_administrator(view)? {
            return Ok(SpaceRights::ALL);
        }
        let space = space(view, name)?;
        let visible = match (space.settings.visibility, self) {
            (Visibility::Anonymous, _)
            | (Visibility::Public, Self::User(_) | Self::ProviderUser(..) | Self::Member(_)) => SpaceRights::READ,
            _ => SpaceRights::default(),
        };
        if let Self::Uploader(owner) = self
            && (owner.space == name || name == PUBLIC)
        {
            // Upload-only, regardless of the space's visibility.
            return Ok(SpaceRights::of(SpaceRole::Dropper));
        }
        let mut granted = match self.token_space() {
            Some(own) if (own == name || name == PUBLIC) && self.has_owner_rights(view)? => {
                SpaceRights::of(SpaceRole::Writer)
            }
            _ => SpaceRights::default(),
        };
        if let Some(id) = self.user()
            && enabled_user(view, id)?.is_some()
        {
            for (member, role) in &space.settings.members {
                if self.is_member(view, member)? {
                    granted = granted.union(SpaceRights::of(*role));
                }
            }
        }
        let rights = visible.union(granted);
        let mut hide = if rights.write { Redaction::Nothing } else { space.settings.hide };
        for (member, hidden) in &space.settings.hide_from {
            if self.is_member(view, member)? {
                hide = hide.max(*hidden);
            }
        }
        let is_redacted = rights.read && !rights.manage && !hide.is_nothing();
        Ok(if is_redacted { SpaceRights { read: false, redacted: Some(hide), ..rights } } else { rights })
    }

    fn is_member(&self, view: &dyn StateReader, member: &Member) -> Result<bool, StateError> {
        match member {
            Member::User(id) => Ok(self.user() == Some(id)),
            Member::Team(team) => Ok(self.role_in(view, team)?.is_some()),
        }
    }

    /// Returns the principal's role in a team. A cluster administrator is an administrator of every team.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn role_in(&self, view: &dyn StateReader, team: &TeamId) -> Result<Option<TeamRole>, StateError> {
        if self.is_administrator(view)? {
            return Ok(Some(TeamRole::Administrator));
        }
        match self.user() {
            Some(id) if enabled_user(view, id)?.is_some() => {
                view.get_record::<TeamsOfUser>(&(id.clone(), team.clone()))
            }
            _ => Ok(None),
        }
    }

    /// Returns the principal's role in a case's team, and the case. `None` if the case is missing or not visible.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn role_in_case(
        &self,
        view: &dyn StateReader,
        id: &CaseId,
    ) -> Result<Option<(TeamRole, CaseRecord)>, StateError> {
        let Some(case) = view.get_record::<Cases>(id)?.filter(|case| case.deleted_at.is_none()) else {
            return Ok(None);
        };
        Ok(self.role_in(view, &case.team)?.map(|role| (role, case)))
    }

    /// Returns the principal's permissions on a run. The submitter may cancel it, as may anyone who may change all its
    /// inputs.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn rights_on_run(&self, view: &dyn StateReader, run: &RunRecord) -> Result<Rights, StateError> {
        if (self.owns(run.owner.as_ref()) && self.has_owner_rights(view)?) || self.is_administrator(view)? {
            return Ok(Rights::ALL);
        }
        if run.inputs.is_empty() {
            return Ok(Rights::default());
        }
        if let Some(folder) = &run.options.input_folder {
            let rights = self.rights_in(view, &folder.space)?;
            return Ok(Rights { read: rights.read, change: rights.manage, delete: false });
        }
        let mut all = Rights::ALL;
        for input in &run.inputs {
            let rights = match view.get_record::<Materials>(input)? {
                Some(record) => self.rights_on(view, input, &record)?,
                None => Rights::default(),
            };
            all = Rights { read: all.read && rights.read, change: all.change && rights.change, delete: false };
        }
        Ok(all)
    }

    /// Returns the principal's permissions on a material.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn rights_on(
        &self,
        view: &dyn StateReader,
        id: &MaterialId,
        record: &MaterialRecord,
    ) -> Result<Rights, StateError> {
        let rights = match (self, &record.spec.terms.case) {
            (Self::Viewer(own), _) => Rights { read: own == id, ..Rights::default() },
            _ if self.is_administrator(view)? => Rights::ALL,
            (_, Some(case)) => {
                self.rights_in_case(self.role_in_case(view, case)?.map(|(role, _)| role), record.spec.owner.as_ref())
            }
            (_, None) => {
                self.rights_outside_cases(view, record.spec.terms.space.as_deref(), record.spec.owner.as_ref())?
            }
        };
        Ok(if record.trashed_until.is_none() || rights.delete { rights } else { Rights::default() })
    }

    /// Returns the permissions on `owner`'s materials in a case, given the principal's role in its team.
    pub(crate) fn rights_in_case(&self, role: Option<TeamRole>, owner: Option<&Owner>) -> Rights {
        match role {
            Some(TeamRole::Administrator) => Rights::ALL,
            Some(TeamRole::Member) if self.owns(owner) => Rights::ALL,
            Some(TeamRole::Member) => Rights { read: true, ..Rights::default() },
            None => Rights::default(),
        }
    }

    /// Returns the permissions on `owner`'s materials in a space, or in none.
    pub(crate) fn rights_outside_cases(
        &self,
        view: &dyn StateReader,
        space: Option<&str>,
        owner: Option<&Owner>,
    ) -> Result<Rights, StateError> {
        if (self.owns(owner) && self.has_owner_rights(view)?) || self.is_administrator(view)? {
            return Ok(Rights::ALL);
        }
        let in_space = space.map_or(Ok(SpaceRights::default()), |space| self.rights_in(view, space))?;
        Ok(Rights { read: in_space.read, change: in_space.manage, delete: in_space.manage })
    }

    /// Returns whether the principal may change a material's annotations.
    pub(crate) fn may_annotate(
        &self,
        view: &dyn StateReader,
        id: &MaterialId,
        record: &MaterialRecord,
    ) -> Result<bool, StateError> {
        let rights = self.rights_on(view, id, record)?;
        let is_colleague = match (&record.spec.terms.case, &record.spec.terms.space) {
            (Some(case), _) => self.role_in_case(view, case)?.is_some(),
            (None, Some(space)) => self.rights_in(view, space)?.write,
            (None, None) => false,
        };
        Ok(rights.change || (rights.read && is_colleague))
    }

    /// Returns whether ownership grants access. It does not for upload-only tokens and disabled users.
    fn has_owner_rights(&self, view: &dyn StateReader) -> Result<bool, StateError> {
        match self {
            Self::User(id) | Self::ProviderUser(id, _) => Ok(enabled_user(view, id)?.is_some()),
            Self::Member(_) => Ok(true),
            _ => Ok(false),
        }
    }
}

/// Returns the owner recorded on objects that a user creates.
fn owner_of(id: &UserId) -> Owner {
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

/// Returns whether a non-administrator may revoke another of their tokens. Half of the revocation list is reserved, so
/// that users cannot fill it and prevent administrators from revoking a stolen token.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn may_revoke_own(view: &dyn StateReader) -> Result<bool, StateError> {
    Ok(view.scan_keys::<Revoked>(&[], None).nth(REVOKED_MAX / 2 - 1).transpose()?.is_none())
}

/// Returns the user's record unless the user is disabled.
fn enabled_user(view: &dyn StateReader, id: &UserId) -> Result<Option<UserRecord>, StateError> {
    Ok(view.get_record::<Users>(id)?.filter(|enabled_user| !enabled_user.disabled))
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
pub(crate) fn subject_name(view: &dyn StateReader, subject: &str) -> Result<String, StateError> {
    Ok(owner_name(view, Some(&Owner { space: String::new(), name: subject.to_owned() }))?.unwrap_or_default())
}

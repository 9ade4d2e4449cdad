//! Who may do what to what: decided from the books, and from nothing else.
//!
//! Administrators of the cluster may do everything. A material of a case is its team's: members read it, the team's
//! administrators delete it, and so does the member who sent it. A material of a space is read by those who read there. What
//! somebody has sent is theirs to read and to delete, but for who only drops off, and but for what is in a case of a team that
//! they do not belong to any more.

use super::{
    tables::{
        CaseRecord, Cases, MaterialRecord, Materials, Revoked, RunRecord, SpaceRecord, Spaces, TeamRole, TeamsOfUser,
        UserRecord, Users, UsersByOwner, owner_text,
    },
    view::{Typed, View, ViewError},
};
use microtome_proto::{
    CaseId, MaterialId, TeamId, UserId,
    limits::REVOKED_MAX,
    material::Owner,
    space::{Member, PUBLIC, SpaceRole, Visibility},
};

/// Somebody who asks, as far as the books are concerned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Principal {
    /// May do everything: by the token, or because no tokens are checked.
    Administrator,
    /// A user. Whether they are an administrator stands in their record.
    User(UserId),
    /// A user of an identity provider whose token names a space, too. What they make is known by the token's owner.
    Person(UserId, Owner),
    /// Somebody without an account whose token names a space.
    Member(Owner),
    /// The same, who only sends.
    Uploader(Owner),
    /// Somebody with a token for one material.
    Viewer(MaterialId),
    /// Somebody without a token.
    Nobody,
}

/// What somebody may do to a material.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Rights {
    /// See it, its bytes and its pixels.
    pub read: bool,
    /// Rename it, and say how many copies of it there are and how long it lives.
    pub change: bool,
    /// Delete it.
    pub delete: bool,
}

impl Rights {
    const ALL: Self = Self { read: true, change: true, delete: true };

    const fn and(self, other: Self) -> Self {
        Self { read: self.read || other.read, change: self.change || other.change, delete: self.delete || other.delete }
    }
}

/// What somebody may do in a space.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SpaceRights {
    /// See and read what lies there.
    pub read: bool,
    /// Send files there, and overwrite them.
    pub write: bool,
    /// Delete them, and say who may do what there.
    pub manage: bool,
}

impl SpaceRights {
    const ALL: Self = Self { read: true, write: true, manage: true };
    const READ: Self = Self { read: true, write: false, manage: false };

    const fn of(role: SpaceRole) -> Self {
        match role {
            SpaceRole::Dropper => Self { read: false, write: true, manage: false },
            SpaceRole::Reader => Self::READ,
            SpaceRole::Writer => Self { read: true, write: true, manage: false },
            SpaceRole::Manager => Self::ALL,
        }
    }

    const fn and(self, other: Self) -> Self {
        Self { read: self.read || other.read, write: self.write || other.write, manage: self.manage || other.manage }
    }
}

/// A space as it was described, or as one is that nobody has described.
///
/// # Errors
/// Where the state cannot be read.
pub fn space(view: &dyn View, name: &str) -> Result<SpaceRecord, ViewError> {
    let described = view.get_record::<Spaces>(&name.to_owned())?;
    Ok(described.unwrap_or_else(|| undescribed(name)))
}

/// A space that nobody has described.
pub fn undescribed(name: &str) -> SpaceRecord {
    let visibility = if name == PUBLIC { Visibility::Public } else { Visibility::Private };
    SpaceRecord { visibility, ..SpaceRecord::default() }
}

impl Principal {
    /// Somebody as their works name them, for what is done for them while they are away; none is an administrator's.
    ///
    /// # Errors
    /// Where the state cannot be read.
    pub fn of_owner(view: &dyn View, owner: Option<&Owner>) -> Result<Self, ViewError> {
        let Some(owner) = owner else { return Ok(Self::Administrator) };
        Ok(match user_of(view, owner)? {
            Some(id) if owner.space.is_empty() => Self::User(id),
            Some(id) => Self::Person(id, owner.clone()),
            None => Self::Member(owner.clone()),
        })
    }

    /// Their account, where they have one.
    pub const fn user(&self) -> Option<&UserId> {
        match self {
            Self::User(id) | Self::Person(id, _) => Some(id),
            _ => None,
        }
    }

    /// The space that their token names, where they may read in it.
    pub fn token_space(&self) -> Option<&str> {
        match self {
            Self::Member(owner) | Self::Person(_, owner) => Some(&owner.space),
            _ => None,
        }
    }

    /// Whose what they make is; nobody's in particular where an administrator makes it.
    pub fn owner(&self) -> Option<Owner> {
        match self {
            Self::User(id) => Some(owner_of(id)),
            Self::Member(owner) | Self::Uploader(owner) | Self::Person(_, owner) => Some(owner.clone()),
            Self::Administrator | Self::Viewer(_) | Self::Nobody => None,
        }
    }

    /// Whether something is theirs.
    pub fn owns(&self, owner: Option<&Owner>) -> bool {
        let is_by_account = || match self {
            Self::Person(id, _) => owner == Some(&owner_of(id)),
            _ => false,
        };
        owner.is_some() && (self.owner().as_ref() == owner || is_by_account())
    }

    /// Whether they may do everything.
    ///
    /// # Errors
    /// Where the state cannot be read.
    pub fn is_administrator(&self, view: &dyn View) -> Result<bool, ViewError> {
        match self {
            Self::Administrator => Ok(true),
            Self::User(id) | Self::Person(id, _) => Ok(user(view, id)?.is_some_and(|user| user.administrator)),
            _ => Ok(false),
        }
    }

    /// What they may do in a space.
    ///
    /// # Errors
    /// Where the state cannot be read.
    pub fn rights_in(&self, view: &dyn View, name: &str) -> Result<SpaceRights, ViewError> {
        if self.is_administrator(view)? {
            return Ok(SpaceRights::ALL);
        }
        let space = space(view, name)?;
        let visible = match (space.visibility, self) {
            (Visibility::Anonymous, _) | (Visibility::Public, Self::User(_) | Self::Person(..) | Self::Member(_)) => {
                SpaceRights::READ
            }
            _ => SpaceRights::default(),
        };
        if let Self::Uploader(owner) = self
            && (owner.space == name || name == PUBLIC)
        {
            // Drops them off, whoever else may read there.
            return Ok(SpaceRights::of(SpaceRole::Dropper));
        }
        let mut given = match self.token_space() {
            Some(own) if (own == name || name == PUBLIC) && self.is_known(view)? => SpaceRights::of(SpaceRole::Writer),
            _ => SpaceRights::default(),
        };
        if let Some(id) = self.user()
            && user(view, id)?.is_some()
        {
            for (member, role) in &space.members {
                let is_meant = match member {
                    Member::User(other) => other == id,
                    Member::Team(team) => self.role_in(view, team)?.is_some(),
                };
                if is_meant {
                    given = given.and(SpaceRights::of(*role));
                }
            }
        }
        Ok(visible.and(given))
    }

    /// What they are in a team; an administrator of the cluster is one of each team.
    ///
    /// # Errors
    /// Where the state cannot be read.
    pub fn role_in(&self, view: &dyn View, team: &TeamId) -> Result<Option<TeamRole>, ViewError> {
        if self.is_administrator(view)? {
            return Ok(Some(TeamRole::Administrator));
        }
        match self.user() {
            Some(id) if user(view, id)?.is_some() => view.get_record::<TeamsOfUser>(&(id.clone(), team.clone())),
            _ => Ok(None),
        }
    }

    /// What they are in the team of a case, and the case; none where it is not there for them.
    ///
    /// # Errors
    /// Where the state cannot be read.
    pub fn role_in_case(&self, view: &dyn View, id: &CaseId) -> Result<Option<(TeamRole, CaseRecord)>, ViewError> {
        let Some(case) = view.get_record::<Cases>(id)?.filter(|case| case.deleted_at.is_none()) else {
            return Ok(None);
        };
        Ok(self.role_in(view, &case.team)?.map(|role| (role, case)))
    }

    /// What they may do to a run: whoever submitted it may cancel it, and who may change all that it works on.
    ///
    /// # Errors
    /// Where the state cannot be read.
    pub fn rights_on_run(&self, view: &dyn View, run: &RunRecord) -> Result<Rights, ViewError> {
        if (self.owns(run.owner.as_ref()) && self.is_known(view)?) || self.is_administrator(view)? {
            return Ok(Rights::ALL);
        }
        if run.inputs.is_empty() {
            return Ok(Rights::default());
        }
        if let Some(folder) = &run.manner.input_folder {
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

    /// What they may do to a material.
    ///
    /// # Errors
    /// Where the state cannot be read.
    pub fn rights_on(&self, view: &dyn View, id: &MaterialId, record: &MaterialRecord) -> Result<Rights, ViewError> {
        if self.is_administrator(view)? {
            return Ok(Rights::ALL);
        }
        if let Self::Viewer(own) = self {
            return Ok(Rights { read: own == id, ..Rights::default() });
        }
        if let Some(case) = &record.terms.case {
            return Ok(match self.role_in_case(view, case)? {
                Some((TeamRole::Administrator, _)) => Rights::ALL,
                // Members take back and rename what they sent themselves.
                Some((TeamRole::Member, _)) if self.owns(record.owner.as_ref()) => Rights::ALL,
                Some((TeamRole::Member, _)) => Rights { read: true, ..Rights::default() },
                None => Rights::default(),
            });
        }
        let in_space = match &record.terms.space {
            Some(space) => self.rights_in(view, space)?,
            None => SpaceRights::default(),
        };
        let is_own = self.owns(record.owner.as_ref()) && self.is_known(view)?;
        let by_space = Rights { read: in_space.read, change: in_space.manage, delete: in_space.manage };
        let by_owner = if is_own { Rights::ALL } else { Rights::default() };
        Ok(by_space.and(by_owner))
    }

    /// Whether what is theirs is theirs to read and to change: not of who only sends, nor of who is shut out.
    fn is_known(&self, view: &dyn View) -> Result<bool, ViewError> {
        match self {
            Self::User(id) | Self::Person(id, _) => Ok(user(view, id)?.is_some()),
            Self::Member(_) => Ok(true),
            _ => Ok(false),
        }
    }
}

/// The owner of what a user makes.
fn owner_of(id: &UserId) -> Owner {
    Owner { space: String::new(), name: id.to_string() }
}

/// The user whose works name this owner; none where they have no account.
///
/// # Errors
/// Where the state cannot be read.
pub fn user_of(view: &dyn View, owner: &Owner) -> Result<Option<UserId>, ViewError> {
    match owner.name.parse() {
        Ok(id) if owner.space.is_empty() => Ok(Some(id)),
        _ => view.get_record::<UsersByOwner>(&owner_text(owner)),
    }
}

/// Whether who is no administrator may take back one more token of their own. Half of the list is the administrators': nobody
/// who makes tokens and takes them back keeps them from taking back one that was stolen.
///
/// # Errors
/// Where the state cannot be read.
pub fn may_revoke_own(view: &dyn View) -> Result<bool, ViewError> {
    Ok(view.scan_keys::<Revoked>(&[], None).nth(REVOKED_MAX / 2 - 1).transpose()?.is_none())
}

/// A user who is not shut out.
fn user(view: &dyn View, id: &UserId) -> Result<Option<UserRecord>, ViewError> {
    Ok(view.get_record::<Users>(id)?.filter(|user| !user.disabled))
}

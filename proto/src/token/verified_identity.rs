//! The identity and validity period of a verified token.

use super::{LEEWAY_S, Person, SERVER_LEEWAY_S, Ticket, TokenError};
use crate::{SessionId, material::Owner};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The role that a token grants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// A coordinator or node. Has full access, including `/internal`.
    Server,
    /// Has full access, except to `/internal`.
    Administrator,
    /// A logged-in local user. Permissions come from the cluster state.
    User,
    /// A user of an identity provider, or a manually issued token. Can read and write in one space.
    Member,
    /// Can upload to one space, but not read.
    Uploader,
    /// Can do what its [`Ticket`] says.
    #[serde(rename = "viewer")]
    Ticket,
    /// Can only read `/metrics`.
    Metrics,
}

/// The claims of a verified token. An uploader has a space, a user a session, and a member a space
/// or an account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bearer {
    /// The subject, or empty. For a user, this is the id.
    pub name: String,
    /// The role.
    pub role: Role,
    /// For a ticket, what it passes on.
    #[serde(flatten, with = "super::ticket::as_claims")]
    pub ticket: Option<Ticket>,
    /// The space that it writes to, unless a request names another.
    pub space: Option<String>,
    /// Whether one of goup's claims names that space.
    #[serde(default)]
    pub has_goup_claim: bool,
    /// For a user, the session. The token is valid only while the session lasts.
    pub session: Option<SessionId>,
    /// For a provider's member or administrator, the account.
    pub person: Option<Arc<Person>>,
    /// For an uploader, the e-mail address to notify about each file.
    pub email: Option<String>,
    /// The validity period.
    pub validity: Validity,
}

/// A token's validity period, in Unix seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Validity {
    /// Not before.
    pub from_s: u64,
    /// Not after.
    pub until_s: u64,
}

impl Bearer {
    /// Checks the validity period. Servers get a day of leeway, which
    /// [`admits_wrong_clocks`](super::admits_wrong_clocks) restricts to a few requests. A ticket ends when it says.
    ///
    /// # Errors
    /// [`TokenError::Expired`], [`TokenError::TicketExpired`] or [`TokenError::Early`].
    pub fn holds(&self, now_s: u64) -> Result<(), TokenError> {
        if self.role == Role::Ticket && self.validity.until_s <= now_s {
            return Err(TokenError::TicketExpired(now_s - self.validity.until_s));
        }
        self.validity.holds_within(now_s, if self.role == Role::Server { SERVER_LEEWAY_S } else { LEEWAY_S })
    }

    /// Returns the owner of this bearer's uploads, or `None` if they belong to the administrators.
    pub fn owner(&self) -> Option<Owner> {
        let space = match self.role {
            Role::Uploader | Role::Member => match (&self.space, &self.person) {
                (Some(space), _) => space.clone(),
                // Without a space, the account owns the upload.
                (None, Some(person)) => return Some(Owner { space: String::new(), name: person.user.to_string() }),
                (None, None) => return None,
            },
            // Users own their uploads in any space.
            Role::User => String::new(),
            Role::Server | Role::Administrator | Role::Ticket | Role::Metrics => return None,
        };
        Some(Owner { space, name: self.name.clone() })
    }
}

impl Validity {
    /// Checks the period, allowing for the default clock skew.
    ///
    /// # Errors
    /// [`TokenError::Expired`] or [`TokenError::Early`].
    pub const fn holds(self, now_s: u64) -> Result<(), TokenError> {
        self.holds_within(now_s, LEEWAY_S)
    }

    /// Checks the period, allowing for `leeway_s` seconds of clock skew.
    ///
    /// # Errors
    /// [`TokenError::Expired`] or [`TokenError::Early`].
    pub const fn holds_within(self, now_s: u64, leeway_s: u64) -> Result<(), TokenError> {
        if self.until_s.saturating_add(leeway_s) <= now_s {
            return Err(TokenError::Expired(now_s - self.until_s));
        }
        if self.from_s > now_s.saturating_add(leeway_s) {
            return Err(TokenError::Early(self.from_s - now_s));
        }
        Ok(())
    }
}

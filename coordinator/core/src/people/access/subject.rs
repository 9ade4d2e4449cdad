//! Every credential becomes a subject in the same way: its parent's present rights, narrowed to its scope.

use super::{Action, Refusal, Resource, Scope, decide};
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            accounts::{Revoked, Sessions, Users},
            admission::NodeCredentials,
            nodes::Nodes,
            shares::Shares,
        },
        state::reader::{StateReader, TableReader as _},
    },
    people::owners::{owner_of, user_of},
};
use microtome_proto::{
    Code, NodeId, Timestamp, UserId,
    material::Owner,
    node::Lifecycle,
    token::{LEEWAY_S, Parent},
};

/// A provider does not say that somebody has left, so their grants pause when they stay away for this long.
const PROVIDER_SILENCE_DAYS: u64 = 30;

/// Holds for one request or one step of later work.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subject {
    pub(super) is_administrator: bool,
    /// An account that exists and is enabled.
    account: Option<UserId>,
    owner: Option<Owner>,
    pub(super) scope: Scope,
}

impl Subject {
    /// A server with the secret, or anybody while authentication is off.
    pub const fn administrator() -> Self {
        Self { is_administrator: true, account: None, owner: None, scope: Scope::Everything }
    }

    pub const fn anonymous() -> Self {
        Self { is_administrator: false, account: None, owner: None, scope: Scope::Everything }
    }

    /// Returns the subject of a node that shows a key with this hash, or why it has none.
    pub fn of_node(view: &dyn StateReader, node: &NodeId, key_hash: &str) -> Result<Result<Self, Refusal>, StateError> {
        if view.get_record::<NodeCredentials>(node)?.is_none_or(|known| known.key_hash != key_hash) {
            return Ok(Err(Refusal::new(Code::Unauthorized, "the cluster does not know this node's credential")));
        }
        if view.get_record::<Nodes>(node)?.is_none_or(|record| record.lifecycle == Lifecycle::Removed) {
            return Ok(Err(Refusal::new(Code::Gone, format!("{node} was removed from the cluster"))));
        }
        Ok(Ok(Self::anonymous().within(Scope::Node(node.clone()))))
    }

    pub const fn node(&self) -> Option<&NodeId> {
        if let Scope::Node(node) = &self.scope { Some(node) } else { None }
    }

    /// Returns the subject of a grant that `owner` has made, or why the grant has ended. No owner is an administrator.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn of_grant(
        view: &dyn StateReader,
        owner: Option<&Owner>,
        parent: &Parent,
        at: Timestamp,
    ) -> Result<Result<Self, Refusal>, StateError> {
        let ended = |reason: &str| Ok(Err(Refusal::new(Code::TokenRevoked, reason)));
        if let Some(reason) = end_of(view, parent, at)? {
            return ended(reason);
        }
        let mut subject = Self { is_administrator: owner.is_none(), owner: owner.cloned(), ..Self::anonymous() };
        let account = match owner {
            // Grants from before protocol 8 name only their owner.
            Some(owner) if parent.account.is_none() && (owner.space.is_empty() || parent.ends_at.is_none()) => {
                user_of(view, owner)?
            }
            _ => parent.account.clone(),
        };
        let Some(id) = account else { return Ok(Ok(subject)) };
        let outlasts_token = parent.ends_at.is_none();
        let user = match view.get_record::<Users>(&id)? {
            Some(user) if user.disabled => {
                return Ok(Err(Refusal::new(
                    Code::Forbidden,
                    "the account is disabled: ask an administrator of the cluster",
                )));
            }
            Some(user) => user,
            None if outlasts_token => return ended("the account was removed"),
            // A provider's user has no account before their first request to a coordinator.
            None => return Ok(Ok(subject)),
        };
        let latest = user.identity.and_then(|identity| identity.rights).filter(|_| outlasts_token);
        if latest.is_some()
            && user.last_active_at.is_some_and(|last| at.millis_since(last) > PROVIDER_SILENCE_DAYS * 86_400_000)
        {
            return ended(&format!(
                "the user has not logged in at the identity provider for {PROVIDER_SILENCE_DAYS} days"
            ));
        }
        if let Some(latest) = latest.filter(|latest| !latest.administrator) {
            subject.is_administrator = false;
            subject.owner =
                subject.owner.filter(|owner| Some(&owner.space) == latest.space.as_ref()).or(Some(owner_of(&id)));
        }
        Ok(Ok(Self { is_administrator: subject.is_administrator || user.administrator, account: Some(id), ..subject }))
    }

    /// Returns an owner's subject, whatever credential they use. A disabled or removed one is anonymous.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn of_owner(view: &dyn StateReader, owner: Option<&Owner>) -> Result<Self, StateError> {
        Ok(Self::of_grant(view, owner, &Parent::default(), Timestamp::default())?.unwrap_or(Self::anonymous()))
    }

    #[must_use]
    pub fn within(self, scope: Scope) -> Self {
        Self { scope, ..self }
    }

    /// Returns whether [`decide`] allows an action.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn may(&self, view: &dyn StateReader, action: Action, resource: Resource<'_>) -> Result<bool, StateError> {
        Ok(decide(view, self, action, resource)?.is_ok())
    }

    /// Whether every list is visible in full, so that an index of the subject's own records would miss some.
    pub fn sees_everything(&self) -> bool {
        self.is_administrator && self.scope == Scope::Everything
    }

    /// Whether its roles alone decide what it may do: it has logged in, and no token narrows that.
    pub(crate) fn has_full_login(&self) -> bool {
        !self.is_anonymous() && self.scope == Scope::Everything
    }

    pub const fn user(&self) -> Option<&UserId> {
        self.account.as_ref()
    }

    /// Returns the owner of what this subject creates. `None` for an administrator's token.
    pub fn owner(&self) -> Option<Owner> {
        self.owner.clone()
    }

    /// Returns the space that the token names.
    pub fn token_space(&self) -> Option<&str> {
        self.owner.as_ref().map(|owner| owner.space.as_str()).filter(|space| !space.is_empty())
    }

    pub(super) const fn is_anonymous(&self) -> bool {
        self.owner.is_none() && !self.is_administrator
    }

    pub(super) fn is_account(&self, id: &str) -> bool {
        self.user().is_some_and(|own| own.as_str() == id)
    }

    pub(super) fn owns(&self, owner: Option<&Owner>) -> bool {
        owner.is_some_and(|owner| {
            if owner.space.is_empty() { self.is_account(&owner.name) } else { self.owner.as_ref() == Some(owner) }
        })
    }
}

/// Says why a parent has ended, if so.
fn end_of(view: &dyn StateReader, parent: &Parent, at: Timestamp) -> Result<Option<&'static str>, StateError> {
    if parent.ends_at.is_some_and(|ends_at| at.millis_since(ends_at) > LEEWAY_S * 1_000) {
        return Ok(Some("the token that granted this has expired or was revoked"));
    }
    if let Some(hash) = &parent.token
        && view.get_record::<Revoked>(hash)?.is_some()
    {
        return Ok(Some("the token that granted this was revoked"));
    }
    if let Some(id) = &parent.session
        && !view
            .get_record::<Sessions>(id)?
            .is_some_and(|session| at < session.ends_at && Some(session.user) == parent.account)
    {
        return Ok(Some("the session of this token has ended"));
    }
    if let Some(id) = &parent.share
        && view.get_record::<Shares>(id)?.is_none()
    {
        return Ok(Some("this guest link was revoked"));
    }
    Ok(None)
}

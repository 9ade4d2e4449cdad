//! Access checks and location lookups that nodes send to a coordinator.

use crate::{
    SessionId, UserId,
    account::Confidential,
    token::{Bearer, Role},
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, ops::Not};

/// Header with the token subject of the caller on whose behalf a server sends a request.
pub const ASKED_BY: &str = "microtome-asked-by";

/// A caller whose token a node has verified, and whose permissions are in the cluster state.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Reader {
    /// The token's role.
    pub role: Role,
    /// The token's subject.
    pub name: String,
    /// The token's space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// The token's session.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session: Option<SessionId>,
    /// The account, for a member of an identity provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<UserId>,
}

impl From<&Bearer> for Reader {
    fn from(bearer: &Bearer) -> Self {
        let Bearer { role, name, space, session, person, .. } = bearer.clone();
        Self { role, name, space, session, user: person.map(|person| person.user.clone()) }
    }
}

/// A token that a node is about to honour for a material.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenUse {
    /// The token.
    pub token: Confidential,
    /// What it is used for.
    pub purpose: TokenPurpose,
}

/// What a token is used for on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TokenPurpose {
    /// Reading the material.
    Read,
    /// Continuing its upload.
    Upload,
}

/// The query of a request for [`Located`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LocateQuery {
    /// Waits a few seconds for an upload to be stored. The request fails if the cluster has refused or lost it.
    pub until_stored: bool,
}

/// Current locations of a material.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Located {
    /// Base URLs of live nodes with a verified replica, the least loaded first.
    pub holders: Vec<String>,
    /// Other live nodes, whose replica is damaged. It may still have the piece that a repair needs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub damaged_holders: Vec<String>,
    /// Base URL of the node that is receiving or concatenating it, if any.
    #[serde(default)]
    pub receiving: Option<String>,
    /// Whether concatenation is pending. The material then exists even if no node has any of it yet.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub joining: bool,
    /// Whether its bytes must be restored from an archive first.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub archived: bool,
    /// Whether it is in the trash, so that only other nodes may read it.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_removed: bool,
    /// With [`LocateQuery::until_stored`], whether the wait has ended without the upload being stored.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_awaited: bool,
    /// With [`LocateQuery::until_stored`], whether two nodes have it.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub has_two_copies: bool,
    /// Public URLs of these servers, keyed by internal URL.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub public: BTreeMap<String, String>,
}

impl Located {
    /// For the answer to [`LocateQuery::until_stored`], the number for [`COPIES`](crate::tus::COPIES). `None` while the
    /// upload must not be acknowledged.
    pub const fn stored_copies(&self) -> Option<u32> {
        if self.is_awaited || self.joining || self.receiving.is_some() {
            return None;
        }
        Some(if self.has_two_copies { 2 } else { 1 })
    }
}

//! Whose rights a grant uses, and the credential with which it ends.

use crate::{SessionId, ShareId, Timestamp, UserId, material::Owner};
use jsonwebtoken::dangerous::insecure_decode_claims;
use serde::{Deserialize, Serialize};
use std::ops::Not;

/// What a grant depends on. It ends as soon as one of these does.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Parent {
    /// An account.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub account: Option<UserId>,
    /// A login or a service token.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub session: Option<SessionId>,
    /// A guest link.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub share: Option<ShareId>,
    /// The hash under which a token would be revoked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
    /// When that token expires. Absent if the grant may outlast it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ends_at: Option<Timestamp>,
}

/// The maker of a ticket, which carries this in its claim `by`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Grantor {
    /// Whose rights the token uses. `None` for an administrator or an anonymous reader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// Whether the maker had no token.
    #[serde(skip_serializing_if = "Not::not")]
    pub anonymous: bool,
    /// Whether the token also works while its material is in the trash.
    #[serde(skip_serializing_if = "Not::not")]
    pub even_in_trash: bool,
    /// The generation of the maker's account. A token that depends on no session ends when that rises.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub generation: Option<u32>,
    /// What the token depends on.
    #[serde(flatten)]
    pub parent: Parent,
}

impl Grantor {
    /// Reads the claim from a token that has been verified. Tokens that were signed by hand have none.
    pub fn of_verified(token: &str) -> Option<Self> {
        #[derive(Deserialize)]
        struct Claims {
            by: Grantor,
        }
        insecure_decode_claims::<Claims>(token).ok().map(|claims| claims.by)
    }
}

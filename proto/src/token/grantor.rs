//! Whose rights a grant uses, and the credential with which it ends.

use crate::{SessionId, ShareId, Timestamp, UserId, material::Owner};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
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
            by: ByClaim,
        }
        insecure_decode_claims::<Claims>(token).ok()?.by.into_grantor()
    }
}

/// The claim `by`. It is part of every tile's address, so the two longest fields have a short spelling.
#[derive(Serialize, Deserialize)]
pub(super) struct ByClaim {
    /// [`Parent::token`] in base64url.
    #[serde(skip_serializing_if = "Option::is_none")]
    hash: Option<String>,
    /// [`Parent::ends_at`] in Unix seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    exp: Option<i64>,
    #[serde(flatten)]
    rest: Grantor,
}

impl ByClaim {
    /// The only spelling that servers before protocol 11 read.
    pub(super) fn long(by: &Grantor) -> Self {
        Self { hash: None, exp: None, rest: by.clone() }
    }

    /// A field stays long if the short spelling would lose a part of it.
    pub(super) fn short(by: &Grantor) -> Self {
        let mut claim = Self::long(by);
        if let Some(Ok(hash)) = by.parent.token.as_ref().map(blake3::Hash::from_hex) {
            claim.hash = Some(URL_SAFE_NO_PAD.encode(hash.as_bytes()));
            claim.rest.parent.token = None;
        }
        if let Some(end) = claim.rest.parent.ends_at.take_if(|end| end.as_millis() % 1000 == 0) {
            claim.exp = Some(end.as_millis() / 1000);
        }
        claim
    }

    fn into_grantor(self) -> Option<Grantor> {
        let mut by = self.rest;
        if let Some(hash) = self.hash {
            let hash = blake3::Hash::from_slice(&URL_SAFE_NO_PAD.decode(hash).ok()?).ok()?;
            by.parent.token = Some(hash.to_string());
        }
        if let Some(end_s) = self.exp {
            by.parent.ends_at = Some(Timestamp::from_millis(end_s.saturating_mul(1000)));
        }
        Some(by)
    }
}

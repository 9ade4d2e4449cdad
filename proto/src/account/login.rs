//! Login, logout and the caller's identity.

use super::{Confidential, EMAIL_LEN_MAX, EMAIL_PATTERN, Membership, User};
use crate::{
    Timestamp,
    limits::{NAME_LEN_MAX, NAME_PATTERN, PASSWORD_LEN_MAX, PASSWORD_LEN_MIN, USER_NAME_CHARS_MAX},
    material::deserialize_present,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::ops::Not;

/// `POST /v1/login`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Login {
    /// The user name, case-insensitive.
    #[schemars(length(min = 1, max = USER_NAME_CHARS_MAX), regex(pattern = NAME_PATTERN))]
    pub name: String,
    /// Their password.
    #[schemars(length(max = PASSWORD_LEN_MAX))]
    pub password: Confidential,
}

/// `POST /v1/login/refresh`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Refresh {
    /// The refresh token from the last response. Each can be used once.
    pub refresh_token: Confidential,
}

/// Response to a login or refresh.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LoggedIn {
    /// For `Authorization: Bearer …`.
    pub access_token: Confidential,
    /// `Bearer`.
    pub token_type: String,
    /// Lifetime of the access token, in seconds.
    pub expires_in_s: u64,
    /// Valid only for the next refresh.
    pub refresh_token: Confidential,
    /// Lifetime of the refresh token, in seconds.
    pub refresh_expires_in_s: u64,
    /// The user who logged in.
    pub user: User,
}

/// `PUT /v1/me/password`. Ends all other sessions of the user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChangePassword {
    /// The current password.
    pub old: Confidential,
    /// The new password: 10 to 1024 bytes.
    #[schemars(length(min = PASSWORD_LEN_MIN, max = PASSWORD_LEN_MAX))]
    pub new: Confidential,
}

/// `PATCH /v1/me`: changes the caller's display name or e-mail address. Omitted fields are unchanged, and null clears a
/// field.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchMe {
    /// Display name.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub display_name: Option<Option<String>>,
    /// E-mail address for password resets.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = EMAIL_LEN_MAX), regex(pattern = EMAIL_PATTERN))]
    pub email: Option<Option<String>>,
    /// The current password. Needed with `email`, since that address can reset the password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = PASSWORD_LEN_MAX))]
    pub password: Option<Confidential>,
}

/// `GET /v1/me`: the caller's identity and permissions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Me {
    /// The token's role: `administrator`, `user` or `member`. `everybody` if tokens are not checked.
    pub role: String,
    /// The token's subject. For a user, this is the id.
    pub name: String,
    /// Whether the caller has full access.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub administrator: bool,
    /// The caller's account, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<User>,
    /// Their teams.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub teams: Vec<Membership>,
    /// The space that the token names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// When the token expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Timestamp>,
}

/// `POST /v1/tokens/revoke`: revokes a token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Revoke {
    /// The whole token.
    pub token: Confidential,
}

//! Users, their sessions and the tokens of service accounts.

use super::{Confidential, EMAIL_LEN_MAX, EMAIL_PATTERN};
use crate::limits::{
    ACCESS_TOKEN_S_MAX, NAME_LEN_MAX, NAME_PATTERN, PASSWORD_LEN_MAX, PASSWORD_LEN_MIN, USER_NAME_CHARS_MAX,
    USER_NAME_PATTERN,
};
use crate::{SessionId, Timestamp, UserId, material::deserialize_present};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::ops::Not;

/// Minimum length of a user search, in characters.
pub const SEARCH_CHARS_MIN: usize = 2;
/// Maximum length of a user search, in characters.
pub const SEARCH_CHARS_MAX: usize = 64;
/// Maximum results of a user search.
pub const SEARCH_RESULTS_MAX: usize = 20;

/// A user account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct User {
    /// Their identifier.
    pub id: UserId,
    /// Login name.
    pub name: String,
    /// Whether this is a service account, which has tokens and no password.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub service: bool,
    /// Whether they administer the cluster.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub administrator: bool,
    /// Whether the account is disabled.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub disabled: bool,
    /// When the account was created.
    pub created_at: Timestamp,
    /// Display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub display_name: Option<String>,
    /// E-mail address for password resets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    /// Their identity provider, if any. Such users log in there and have no password here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issuer: Option<String>,
    /// Time of the last login. For users of an identity provider, the last activity, to the hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_login_at: Option<Timestamp>,
    /// Time of their last request, to the hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_active_at: Option<Timestamp>,
    /// When deletion of the user and their files started. The account is deleted after the last file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removing_since: Option<Timestamp>,
}

/// A search result of `GET /v1/people`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FoundUser {
    /// The user.
    pub id: UserId,
    /// Login name.
    pub name: String,
    /// Display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub display_name: Option<String>,
}

/// `POST /v1/users`. The header `Idempotency-Key` makes a retry safe.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateUser {
    /// Login name: 1 to 64 characters, without control characters or surrounding whitespace. It must not look like an
    /// id.
    #[schemars(length(min = 1, max = USER_NAME_CHARS_MAX), regex(pattern = USER_NAME_PATTERN))]
    pub name: String,
    /// Initial password, 10 to 1024 bytes. Required for people, not allowed for service accounts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = PASSWORD_LEN_MIN, max = PASSWORD_LEN_MAX))]
    pub password: Option<Confidential>,
    /// Whether this is a service account, which has tokens and no password.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub service: bool,
    /// Whether they administer the cluster.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub administrator: bool,
    /// Display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub display_name: Option<String>,
    /// E-mail address for password resets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = EMAIL_LEN_MAX), regex(pattern = EMAIL_PATTERN))]
    pub email: Option<String>,
}

/// `PATCH /v1/users/{id}`. Omitted fields are unchanged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchUser {
    /// A new name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = USER_NAME_CHARS_MAX), regex(pattern = USER_NAME_PATTERN))]
    pub name: Option<String>,
    /// A new password; all sessions end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = PASSWORD_LEN_MIN, max = PASSWORD_LEN_MAX))]
    pub password: Option<Confidential>,
    /// Whether they administer the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub administrator: Option<bool>,
    /// Whether the account is disabled. Disabling ends all its sessions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disabled: Option<bool>,
    /// Display name. Null clears it.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub display_name: Option<Option<String>>,
    /// E-mail address for password resets. Null clears it.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = EMAIL_LEN_MAX), regex(pattern = EMAIL_PATTERN))]
    pub email: Option<Option<String>>,
}

/// An active login session, or a service account's token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Session {
    /// Its identifier.
    pub id: SessionId,
    /// Purpose of a service account's token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    /// When it was created.
    pub created_at: Timestamp,
    /// When it expires, unless it is refreshed.
    pub ends_at: Timestamp,
}

/// `POST /v1/users/{id}/tokens`: a token for a service account.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateAccessToken {
    /// Its purpose: 1 to 255 bytes of UTF-8 without control characters.
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub label: String,
    /// Lifetime in seconds, at most ten years.
    #[schemars(range(min = 1, max = ACCESS_TOKEN_S_MAX))]
    pub expires_in_s: u64,
}

/// A new token. It is shown only once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CreatedAccessToken {
    /// For `Authorization: Bearer …`.
    pub access_token: Confidential,
    /// `Bearer`.
    pub token_type: String,
    /// The token's session. Ending it revokes the token.
    pub session: Session,
}

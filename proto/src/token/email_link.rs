//! Tokens for links in e-mails. Unlike the cluster's access tokens, they have an audience, so
//! [`KeyRing::check`](super::KeyRing::check) rejects them.

use serde::{Deserialize, Serialize};

/// The purpose of a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    /// To register with the address that the link was sent to.
    #[serde(rename = "microtome-registration")]
    Registration,
    /// To set a new password.
    #[serde(rename = "microtome-password-reset")]
    PasswordReset,
}

/// The claims of a link token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// Its purpose.
    #[serde(rename = "aud")]
    pub purpose: Purpose,
    /// The address that registers, or the user whose password is reset.
    pub sub: String,
    /// Identifies the current password hash, so that the link stops working once the password changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proof: Option<String>,
    /// Issued at, seconds since 1970.
    pub iat: u64,
    /// Not valid after, seconds since 1970.
    pub exp: u64,
}

impl Link {
    /// A link that is valid for `seconds` from `now_s` (seconds since 1970).
    pub fn new(purpose: Purpose, subject: &str, now_s: u64, seconds: u64) -> Self {
        Self { purpose, sub: subject.to_owned(), proof: None, iat: now_s, exp: now_s.saturating_add(seconds) }
    }
}

//! Self-registration and password reset.

use super::{Confidential, EMAIL_LEN_MAX, EMAIL_PATTERN};
use crate::limits::{
    NAME_LEN_MAX, NAME_PATTERN, PASSWORD_LEN_MAX, PASSWORD_LEN_MIN, USER_NAME_CHARS_MAX, USER_NAME_PATTERN,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::{fmt, ops::Not, str::FromStr};

/// Longest token of a link or an invitation, in bytes.
pub const LINK_TOKEN_LEN_MAX: usize = 2048;

/// The registration policy.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RegistrationMode {
    /// Only cluster administrators can create accounts.
    #[default]
    Closed,
    /// People who were invited.
    Invitation,
    /// Invited people, and people with an e-mail address in an allowed domain.
    Domain,
    /// Anyone who can reach the cluster.
    Open,
}

impl RegistrationMode {
    const ALL: [Self; 4] = [Self::Closed, Self::Invitation, Self::Domain, Self::Open];

    /// Returns the name used in JSON and in the configuration.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Closed => "closed",
            Self::Invitation => "invitation",
            Self::Domain => "domain",
            Self::Open => "open",
        }
    }
}

impl fmt::Display for RegistrationMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for RegistrationMode {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|mode| mode.as_str() == text);
        found.ok_or_else(|| format!("'{text}' is not a registration mode: use closed, invitation, domain or open"))
    }
}

/// `GET /v1/register`: how people get an account here.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Registration {
    /// The registration policy.
    pub mode: RegistrationMode,
    /// The domains of e-mail addresses that may register, if `mode` is `domain`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub domains: Vec<String>,
    /// Whether a forgotten password can be reset by e-mail.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub password_reset: bool,
}

/// `POST /v1/register`: creates an account for the caller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Register {
    /// Login name: 1 to 64 characters, without control characters or surrounding whitespace. It must not look like an
    /// id.
    #[schemars(length(min = 1, max = USER_NAME_CHARS_MAX), regex(pattern = USER_NAME_PATTERN))]
    pub name: String,
    /// The password: 10 to 1024 bytes.
    #[schemars(length(min = PASSWORD_LEN_MIN, max = PASSWORD_LEN_MAX))]
    pub password: Confidential,
    /// Display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub display_name: Option<String>,
    /// E-mail address for password resets. Defaults to the address of the link or invitation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = EMAIL_LEN_MAX), regex(pattern = EMAIL_PATTERN))]
    pub email: Option<String>,
    /// The token from an invitation or registration e-mail. Required unless registration is open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = LINK_TOKEN_LEN_MAX))]
    pub token: Option<Confidential>,
}

/// `POST /v1/register/mail`: requests a link to register with an e-mail address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RegisterByMail {
    /// The address, in an allowed domain.
    #[schemars(length(max = EMAIL_LEN_MAX), regex(pattern = EMAIL_PATTERN))]
    pub email: String,
}

/// `POST /v1/login/forgotten`: requests a link to set a new password.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ForgottenPassword {
    /// The user's name or e-mail address.
    #[schemars(length(min = 1, max = EMAIL_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub user: String,
}

/// `POST /v1/login/reset`: sets a new password with the token from a reset link.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ResetPassword {
    /// The token in the link.
    #[schemars(length(max = LINK_TOKEN_LEN_MAX))]
    pub token: Confidential,
    /// The new password: 10 to 1024 bytes.
    #[schemars(length(min = PASSWORD_LEN_MIN, max = PASSWORD_LEN_MAX))]
    pub password: Confidential,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modes_round_trip() {
        for mode in RegistrationMode::ALL {
            assert_eq!(mode.as_str().parse(), Ok(mode));
            assert_eq!(serde_json::to_value(mode).unwrap(), mode.as_str());
        }
        assert!("everybody".parse::<RegistrationMode>().unwrap_err().contains("invitation"));
    }
}

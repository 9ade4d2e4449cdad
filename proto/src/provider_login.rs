//! Logging in at an identity provider, with OpenID Connect.

use crate::account::Confidential;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `GET /v1/login/options`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LoginOptions {
    /// The provider's name on the login button.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    /// The address at which people open the page, if it is configured or a provider returns to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub page_url: Option<String>,
    /// False if only the emergency administrator may use a password.
    pub passwords: bool,
    /// The time without input after which the page logs out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idle_s: Option<u64>,
}

/// A login in the browser. The page keeps `state` and `verifier` until the provider returns.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BrowserLogin {
    /// Where to go.
    pub url: String,
    /// The OAuth `state`, which the provider must return.
    pub state: String,
    /// The secret of PKCE.
    pub verifier: Confidential,
}

/// A login that the user confirms on any device (RFC 8628).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeviceLogin {
    /// Where the user goes.
    pub verification_uri: String,
    /// The code that the user enters there.
    pub user_code: String,
    /// The code with which the program polls.
    pub device_code: Confidential,
    /// Seconds between two requests; by default 5.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval: Option<u64>,
    /// Seconds until the codes end.
    pub expires_in: u64,
}

/// `POST /v1/login/provider`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FinishLogin {
    /// The provider's authorization code, or the device code.
    pub code: Confidential,
    /// Absent for a device.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verifier: Option<Confidential>,
}

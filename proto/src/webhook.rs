//! The secrets with which recipients verify webhooks.

use crate::account::Confidential;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `POST /v1/webhook-secrets`. The address travels in the body, because it may hold a secret itself.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[serde(deny_unknown_fields)]
pub struct WebhookAddress {
    /// The recipient's whole URL.
    pub url: String,
}

/// The secret of one address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct WebhookSecret {
    /// `whsec_` and 32 bytes in base64.
    pub secret: Confidential,
}

impl WebhookSecret {
    /// Wraps the text.
    pub const fn new(secret: String) -> Self {
        Self { secret: Confidential(secret) }
    }
}

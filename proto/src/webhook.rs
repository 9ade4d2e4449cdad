//! What the webhook of a space is sent, and the secrets with which recipients verify webhooks.

use crate::{MaterialId, account::Confidential};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What has happened to a file of a space.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FileEvent {
    /// It is in the space, and can be read.
    Stored,
    /// It is in the space, and was meant to be a slide, but cannot be shown.
    Unreadable,
    /// It is no longer in the space.
    Removed,
}

/// The body that the webhook of a space gets. Names may identify patients, so it has none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileMessage {
    /// What has happened.
    pub event: FileEvent,
    /// The space.
    pub space: String,
    /// The file.
    pub material: MaterialId,
    /// The id of an upload that has turned out to be this file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub former_id: Option<MaterialId>,
}

/// Returns the scheme, host and port of a URL. Its other parts may be secret.
pub fn origin_of(url: &str) -> Option<String> {
    let (scheme, rest) = url.split_once("://")?;
    let authority = rest.split(['/', '?', '#']).next()?;
    Some(format!("{scheme}://{}", authority.rsplit('@').next()?))
}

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

//! The list of stored credentials.

use crate::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The kind of a grant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum GrantKind {
    /// A login.
    Session,
    /// A token of a service account.
    ServiceToken,
    /// A consultation.
    #[serde(rename = "guest_link")]
    Consultation,
    /// A link to files.
    ShareLink,
    /// An S3 key pair.
    S3Key,
}

/// A credential, without its secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Grant {
    /// The id of the session or share.
    pub id: String,
    /// Its kind.
    pub kind: GrantKind,
    /// Name of the user or token whose rights it uses.
    pub parent: String,
    /// What it covers, in words.
    pub scope: String,
    /// Its purpose or recipient.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    /// When it was created.
    pub created_at: Timestamp,
    /// When it ends at the latest.
    pub expires_at: Timestamp,
    /// The last use of a share link or key pair, to within a minute.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub used_at: Option<Timestamp>,
    /// Why it does not work now, if so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspended: Option<String>,
}

/// Something that depends on a user, and needs a decision when their access ends: `GET /v1/users/{id}/leftovers`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Leftover {
    /// The id of a link, invitation, case, team, schedule or of the user, or the name of a space.
    pub id: String,
    /// What it is, in a sentence.
    pub text: String,
    /// Whether it still lets somebody in.
    pub gives_access: bool,
}

impl Leftover {
    /// One that lets nobody in.
    pub fn new(id: &impl ToString, text: String) -> Self {
        Self { id: id.to_string(), text, gives_access: false }
    }
}

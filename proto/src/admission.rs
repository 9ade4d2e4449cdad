//! Keys with which servers join a cluster: `/v1/admission-keys`.

use crate::{
    NodeId, Timestamp,
    account::Confidential,
    limits::{NAME_LEN_MAX, NAME_PATTERN},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Longest lifetime of a key for nodes, in seconds.
pub const ADMISSION_KEY_S_MAX: u64 = 3_650 * 86_400;
/// Maximum number of unexpired keys.
pub const ADMISSION_KEYS_MAX: usize = 10_000;

/// Whom a key lets in.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Admits {
    /// The first node that uses it.
    #[default]
    OneNode,
    /// Any number of nodes.
    Nodes,
    /// Nodes and coordinators, which get the secret. This is the join token of `cluster setup`, and lasts an hour at most.
    Servers,
}

impl Admits {
    /// Returns it in words.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::OneNode => "one node",
            Self::Nodes => "nodes",
            Self::Servers => "nodes and coordinators",
        }
    }
}

/// `POST /v1/admission-keys`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct CreateAdmissionKey {
    /// Whom it lets in.
    pub admits: Admits,
    /// Its purpose or holder.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub label: Option<String>,
    /// Its lifetime in seconds. Defaults to an hour.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = ADMISSION_KEY_S_MAX))]
    pub expires_in_s: Option<u64>,
}

/// A key for admitting servers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct AdmissionKey {
    /// Its id.
    pub id: String,
    /// Whom it lets in.
    pub admits: Admits,
    /// Its purpose or holder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    /// When it was made.
    pub created_at: Timestamp,
    /// The public name of the secret with which it ends.
    pub secret_id: String,
    /// When it ends by itself.
    pub expires_at: Timestamp,
    /// Whether an administrator has ended it.
    pub is_ended: bool,
    /// The last node that it has admitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_admitted: Option<NodeId>,
    /// The key itself, only in the response to its creation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Confidential>,
}

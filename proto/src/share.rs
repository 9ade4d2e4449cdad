//! Shares: links that give programs read access to the files of a space, a case or a material.

use crate::{CaseId, MaterialId, ShareId, Timestamp, account::Confidential};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The space, case or material of a share.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ShareTarget {
    /// The files of a space, including later ones.
    Space(String),
    /// The files of a case, including later ones.
    Case(CaseId),
    /// One material.
    Material(MaterialId),
}

impl fmt::Display for ShareTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Space(name) => write!(f, "space {name}"),
            Self::Case(id) => id.fmt(f),
            Self::Material(id) => id.fmt(f),
        }
    }
}

/// The body of `POST /v1/shares`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateShare {
    /// The space, case or material.
    pub target: ShareTarget,
    /// Lifetime in seconds.
    #[schemars(range(min = 1, max = crate::limits::LIFE_S_MAX))]
    pub expires_in_s: u64,
    /// The purpose or recipient of the link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = crate::limits::NAME_LEN_MAX))]
    pub label: Option<String>,
}

/// A share, without its link.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Share {
    /// Also the name under which the audit log shows its downloads.
    pub id: ShareId,
    /// The space, case or material.
    pub target: ShareTarget,
    /// The purpose or recipient of the link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    /// The creator's name. Empty if tokens are not checked.
    pub created_by: String,
    /// When it was created.
    pub created_at: Timestamp,
    /// When the link stops working.
    pub expires_at: Timestamp,
    /// The last use, to within a minute. Absent if it was never used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub used_at: Option<Timestamp>,
}

/// A new share with its link.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CreatedShare {
    /// The share.
    #[serde(flatten)]
    pub share: Share,
    /// The path of the link, valid on every server. It contains the token and is returned only once.
    pub path: Confidential,
}

//! Cases: materials of a team that belong together.

use crate::{
    CaseId, LastingId, TeamId, Timestamp,
    limits::{DESCRIPTION_LEN_MAX, LIFE_S_MAX, NAME_LEN_MAX, NAME_PATTERN},
    material::deserialize_present,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A case.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Case {
    /// Its identifier.
    pub id: CaseId,
    /// The team that owns it.
    pub team: TeamId,
    /// Its name.
    pub name: String,
    /// Its description.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// The creator: a user id or a token's subject.
    pub created_by: String,
    /// When it was created.
    pub created_at: Timestamp,
    /// Default seconds until a material expires, regardless of use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_in_s: Option<u64>,
    /// Default seconds without a read after which a material expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idle_expires_in_s: Option<u64>,
    /// Set if the case itself is held.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<crate::hold::Hold>,
    /// Its lasting identity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<LastingId>,
}

/// `POST /v1/cases`. The header `Idempotency-Key` makes a retry safe.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateCase {
    /// The team that will own it.
    pub team: TeamId,
    /// Its name: 1 to 255 bytes of UTF-8 without control characters.
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub name: String,
    /// Description: at most 4096 bytes of UTF-8.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = DESCRIPTION_LEN_MAX))]
    pub description: String,
    /// Default seconds until a material expires, regardless of use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = LIFE_S_MAX))]
    pub expires_in_s: Option<u64>,
    /// Default seconds without a read after which a material expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = LIFE_S_MAX))]
    pub idle_expires_in_s: Option<u64>,
    /// For a copy from another cluster, the original's identity. It gives no access to anything.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<LastingId>,
}

/// `PATCH /v1/cases/{id}`. Omitted fields are unchanged, and null clears an expiry. Existing materials keep their
/// expiry.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchCase {
    /// A new name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub name: Option<String>,
    /// A new description.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = DESCRIPTION_LEN_MAX))]
    pub description: Option<String>,
    /// Seconds until new materials expire, regardless of use. Null means never.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = LIFE_S_MAX))]
    pub expires_in_s: Option<Option<u64>>,
    /// Seconds without a read after which new materials expire. Null means never.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = LIFE_S_MAX))]
    pub idle_expires_in_s: Option<Option<u64>>,
}

/// How far the work on a case is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum CaseState {
    /// Nobody has begun.
    #[default]
    Open,
    /// Being read, or waiting for further slides.
    InProgress,
    /// Finished.
    Closed,
}

/// `PATCH /v1/cases/{id}/status`, which every member of the team may call. Omitted fields are unchanged.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchCaseStatus {
    /// The new state, for the whole team.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<CaseState>,
    /// Whether the caller has read the case. Closing implies it. A new file makes it unread again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read: Option<bool>,
}

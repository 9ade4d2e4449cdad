//! The review that follows a restore.

use crate::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `GET /v1/recovery/state`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RestoreState {
    /// When the cluster state last went back in time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored_at: Option<Timestamp>,
    /// Whether an administrator has yet to review it. Until then, a copy of its files may be newer than they are.
    pub awaits_review: bool,
}

/// `GET /v1/recovery/review`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Review {
    /// Whether a review is waiting.
    #[serde(flatten)]
    pub state: RestoreState,
    /// The findings. Empty unless a review is waiting.
    pub sections: Vec<ReviewSection>,
}

/// Findings of one kind.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReviewSection {
    /// One of `nodes`, `unknown`, `archives`, `changed`, `missing`, `due` and `suspended`.
    pub topic: String,
    /// Their meaning, and what to do.
    pub summary: String,
    /// Whether they keep the review from ending, unless it is forced.
    pub blocks: bool,
    /// The first 1,000, in words.
    pub items: Vec<String>,
}

/// `POST /v1/recovery/review/end`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct EndReview {
    /// Ends it although nodes have not reported, or have unknown files.
    pub force: bool,
    /// Ends all suspended links, key pairs, tokens, sessions and invitations for good.
    pub revoke: bool,
}

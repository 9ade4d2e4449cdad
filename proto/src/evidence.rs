//! What was seen of the cluster's health, and when: `GET /v1/alerts`.

use crate::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The result of one check. The most urgent comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum EvidenceState {
    /// A problem was seen. It is an alert.
    Failed,
    /// Nothing was seen recently. If this lasts and has a remedy, it becomes an alert.
    Unknown,
    /// The cluster does without this. It is only a hint.
    NotSetUp,
    /// It was recently seen to be in order.
    Good,
}

impl EvidenceState {
    /// Returns its name in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Failed => "failed",
            Self::Unknown => "unknown",
            Self::NotSetUp => "not_set_up",
            Self::Good => "good",
        }
    }
}

/// One of the things that must hold if all is well.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Evidence {
    /// What is checked, such as `disk` or `backup`. Later versions may add topics.
    pub topic: String,
    /// The server, archive or site. Empty for the whole cluster. Unique within a topic.
    pub subject: String,
    /// The result.
    pub state: EvidenceState,
    /// When it was seen, if ever.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seen_at: Option<Timestamp>,
    /// What was seen, in one sentence.
    pub summary: String,
    /// The recommended action, or empty.
    pub remedy: String,
}

/// Whether there is evidence, and none of it is failed or unknown.
pub fn is_all_well(evidence: &[Evidence]) -> bool {
    !evidence.is_empty()
        && evidence.iter().all(|item| matches!(item.state, EvidenceState::Good | EvidenceState::NotSetUp))
}

//! The form in which a case leaves its cluster: beside replicas, in archives, and on the way to a second site.

use crate::{
    CaseId, LastingId, TeamId, Timestamp, UserId, account::CaseState, space::PeriodsSetAt, worklist::CasePriority,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A case without its files and notes. Later versions may only add fields that have a default.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PortableCase {
    /// The same in every cluster.
    pub identity: LastingId,
    /// The team that owns it.
    pub team: TeamId,
    /// Its number.
    pub name: String,
    /// Its description.
    pub description: String,
    /// A user id or a token's subject.
    pub created_by: String,
    /// When it was created.
    pub created_at: Timestamp,
    /// Seconds until its files expire, unless they have an expiry of their own.
    pub expires_in_s: Option<u64>,
    /// Seconds without a read until they do.
    pub idle_expires_in_s: Option<u64>,
    /// When those two were changed.
    #[serde(default, skip_serializing_if = "PeriodsSetAt::is_never")]
    pub periods_set_at: PeriodsSetAt,
    /// How far the work is.
    pub state: CaseState,
    /// Who is to read it.
    pub assignee: Option<UserId>,
    /// How soon.
    pub priority: CasePriority,
    /// How many slides will come.
    pub expected_slides: Option<u32>,
    /// Whether their arrival has been announced.
    pub is_complete: bool,
}

/// The name of a case whose number another case of its team has.
pub fn distinct_name(name: &str, id: &CaseId) -> String {
    format!("{} ({id})", name.chars().take(crate::limits::NAME_LEN_MAX / 5).collect::<String>())
}

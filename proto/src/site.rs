//! What `microtome cluster replicate` tells the two clusters between which it copies: `/v1/sites`.

use crate::{
    TeamId, Timestamp,
    limits::{LIFE_S_MAX, NAME_LEN_MAX, NAME_PATTERN},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The metadata entry that marks a file as a copy from another site.
pub const REPLICATED_FROM: &str = "replicated_from";
/// Maximum number of [`Site`]s of a cluster.
pub const SITES_MAX: usize = 1_000;

/// What is replicated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum SiteScope {
    /// The files of a space.
    Space(#[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))] String),
    /// The cases of a team.
    Team(TeamId),
}

impl fmt::Display for SiteScope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Space(name) if name == crate::standby::WHOLE_CLUSTER => write!(f, "the whole cluster"),
            Self::Space(name) => write!(f, "the space '{name}'"),
            Self::Team(id) => write!(f, "the cases of {id}"),
        }
    }
}

/// One end of a replication.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SiteLink {
    /// The space or team in this cluster.
    pub scope: SiteScope,
    /// Whether this cluster receives the copies.
    pub is_target: bool,
    /// The other end: the target's URL or the source's cluster id, with its space or team.
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub peer: String,
}

impl fmt::Display for SiteLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.scope, if self.is_target { "from" } else { "to" }, self.peer)
    }
}

/// `PUT /v1/sites`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SiteSettings {
    /// The replication.
    pub link: SiteLink,
    /// Seconds for which the target keeps deleted and overwritten copies in its trash.
    #[schemars(range(min = 1, max = LIFE_S_MAX))]
    pub keep_s: u64,
    /// Seconds after its last complete round at which the target counts as behind.
    #[schemars(range(min = 1, max = LIFE_S_MAX))]
    pub max_delay_s: u64,
}

/// How a round of `replicate` has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RoundResult {
    /// The target has all that the source had when the round began.
    Complete,
    /// Something could not be copied.
    Incomplete,
    /// The source was restored, so nothing is overwritten or deleted.
    SourceRestored,
}

/// `PATCH /v1/sites`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SiteReport {
    /// The replication.
    pub link: SiteLink,
    /// How the round has ended.
    pub result: RoundResult,
    /// The round's duration in seconds.
    pub took_s: u32,
    /// The time of the source's restore, if the target has nothing left to protect from it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accepted_restore: Option<Timestamp>,
    /// What was wrong in the last round, in words.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finding: Option<String>,
}

/// What a cluster knows about a replication to or from another one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Site {
    /// Its identifier.
    pub id: String,
    /// The settings of the last round.
    pub settings: SiteSettings,
    /// The result of the last round. Absent until the first has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<RoundResult>,
    /// When the last complete round began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub complete_at: Option<Timestamp>,
    /// The time of the source's last restore that the target has accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accepted_restore: Option<Timestamp>,
    /// What was wrong in the last round, in words.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finding: Option<String>,
}

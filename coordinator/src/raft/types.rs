//! The openraft type configuration.

use crate::core::data::commands::{command::Proposal, outcome::Outcome};
use serde::{Deserialize, Serialize};

openraft::declare_raft_types!(
    /// Each log entry holds one proposal. Its outcome is returned to the proposer.
    pub(crate) TypeConfig:
        D = Proposal,
        R = Outcome,
        Node = openraft::BasicNode,
);

pub(crate) type LogId = openraft::alias::LogIdOf<TypeConfig>;
pub(crate) type Vote = openraft::alias::VoteOf<TypeConfig>;
pub(crate) type Entry = openraft::alias::EntryOf<TypeConfig>;
pub(crate) type StoredMembership = openraft::alias::StoredMembershipOf<TypeConfig>;
pub(crate) type SnapshotMeta = openraft::alias::SnapshotMetaOf<TypeConfig>;

/// Position of the applied state in the log. Stored as JSON with the state and in each snapshot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AppliedPosition {
    /// The last entry applied.
    pub(crate) applied: Option<LogId>,
    /// The last membership applied.
    pub(crate) membership: StoredMembership,
}

impl AppliedPosition {
    pub(crate) fn meta(self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.applied, last_membership: self.membership }
    }
}

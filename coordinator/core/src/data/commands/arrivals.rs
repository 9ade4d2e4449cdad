//! Log entries about files that were sent before.

use crate::data::records::materials::lineage::Scale;
use microtome_proto::{MaterialId, arrival::FollowOriginal, internal::ReplicaContents};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "change", rename_all = "snake_case")]
pub enum ArrivalCommand {
    /// Changes the key that a file has, or has left.
    Rename { material: MaterialId, from: String, to: String },
    /// Moves a copy like its original at another site.
    Follow { material: MaterialId, request: FollowOriginal },
    /// Stops showing its sender the key that a file has left.
    Withdraw { material: MaterialId },
    /// Gives a file the metadata that an upload of the same bytes states.
    Restate { material: MaterialId, metadata: BTreeMap<String, String> },
    /// Ends the wait of an upload that continues another.
    Settle { upload: MaterialId, found: Comparison },
}

/// How an upload relates to the earlier one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Comparison {
    /// It is a repeat, and the earlier one is intact or deleted.
    Equal,
    Completes(Scale),
    /// It lacks some of the earlier one.
    Differs,
    /// The earlier one cannot be read, or is no level of the new slide. Both stay.
    Unknown,
}

impl Comparison {
    pub fn of(earlier: &ReplicaContents, upload: &ReplicaContents) -> Self {
        if !earlier.hashes.is_subset(&upload.hashes) {
            return Self::Differs;
        }
        match (earlier.levels.first(), upload.levels.first()) {
            (None, _) => Self::Completes(Scale::SAME),
            (Some(&from), Some(&to)) if upload.levels.contains(&from) => Self::Completes(Scale { from, to }),
            _ => Self::Unknown,
        }
    }
}

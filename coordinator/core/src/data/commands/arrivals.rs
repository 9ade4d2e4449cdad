//! Log entries about files that were sent before.

use super::settle::Comparison;
use microtome_proto::{MaterialId, arrival::FollowOriginal};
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

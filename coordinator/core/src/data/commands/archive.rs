//! Commands for archiving and restoring.

use crate::data::records::archives::ScrubProgress;
use microtome_proto::{MaterialId, Timestamp};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "step", rename_all = "snake_case")]
pub enum ArchiveCommand {
    /// Starts archiving. A material that has been archived before returns to the same archive.
    Start {
        material: MaterialId,
        archive: String,
    },
    /// Records a verified copy, and deletes the replicas unless the material has been used since the start.
    Verified {
        material: MaterialId,
        archive: String,
    },
    /// Brings the bytes back to the nodes, or cancels archiving.
    Restore {
        material: MaterialId,
    },
    /// Records that the copy of a deleted material is gone.
    Deleted {
        material: MaterialId,
    },
    /// Records that a copy has this version of the description, or will get it when it is repaired.
    Described {
        material: MaterialId,
        version: u64,
    },
    /// Records why a copy is damaged, or that it no longer is.
    SetDamage {
        material: MaterialId,
        cause: Option<String>,
    },
    SetUsedLocations {
        archive: String,
        count: usize,
    },
    SetScrub {
        archive: String,
        scrub: ScrubProgress,
    },
    /// Records that the manifests were compared with a restored state.
    Compared {
        archive: String,
        restored_at: Timestamp,
        unknown: Option<MaterialId>,
    },
}

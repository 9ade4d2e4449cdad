//! Commands for archiving and restoring.

use microtome_proto::MaterialId;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "step", rename_all = "snake_case")]
pub enum ArchiveCommand {
    /// Starts archiving. A material that has been archived before returns to the same archive.
    Start { material: MaterialId, archive: String },
    /// Records a verified copy, and deletes the replicas unless the material has been used since the start.
    Verified { material: MaterialId, archive: String },
    /// Brings the bytes back to the nodes, or cancels archiving.
    Restore { material: MaterialId },
    /// Records that the copy of a deleted material is gone.
    Deleted { material: MaterialId },
}

//! Commands for the trash.

use microtome_proto::{CaseId, DeletionId, Generation, MaterialId, NodeId};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "deletion", rename_all = "snake_case")]
pub enum DeletionCommand {
    /// Records the leader's `keep_deleted`.
    SetPeriod {
        keep_s: Option<u64>,
    },
    DeleteFile {
        material: MaterialId,
        way: Way,
    },
    DeleteCase {
        case: CaseId,
        way: Way,
    },
    /// Moves a file of a deleted case to the trash, unless the case has come back.
    FollowCase {
        material: MaterialId,
    },
    /// Brings back a case, and those of the files that can return.
    Undo {
        case: Option<CaseId>,
        materials: Vec<MaterialId>,
    },
    /// Gives live files the keys back that others have taken.
    TakeKeysBack {
        materials: Vec<MaterialId>,
    },
    /// Deletes a kept case for good, and those of the files that are still kept and not held.
    Purge {
        case: Option<CaseId>,
        materials: Vec<MaterialId>,
    },
    /// See [`crate::safekeeping::erasure`]. A case's files come before it.
    Erase {
        cases: Vec<CaseId>,
        materials: Vec<MaterialId>,
    },
    /// Like [`Self::Purge`], for lack of room.
    GiveWay {
        materials: Vec<MaterialId>,
    },
    /// Deletes [stand-ins](crate::storage::trash::stand_ins), so that the trash need not give way.
    DropStandIns {
        replicas: Vec<(MaterialId, NodeId, Generation)>,
    },
    /// Deletes an upload that cannot be resumed, unless it is complete or has moved.
    EndCutUpload {
        material: MaterialId,
        generation: Generation,
    },
    /// Deletes a concatenation with its parts, unless a node has finished it.
    EndConcatenation {
        material: MaterialId,
    },
    /// Takes some kept files out of a space that is about to be removed.
    LeaveSpace {
        space: String,
        records: usize,
    },
}

/// Where a deleted file or case goes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Way {
    /// To what the same sender has deleted a moment ago. Most protocols cannot say where a command ends.
    Recent,
    /// To a new deletion.
    Apart,
    With(DeletionId),
    ForGood,
}

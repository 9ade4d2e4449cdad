//! Deletions that can be undone: `/v1/deletions`.

use crate::{CaseId, DeletionId, MaterialId, Problem, Timestamp, limits::PAGE_ITEMS_MAX, run::ResultCounts};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The response header that names the deletion by which a `DELETE` can be undone.
pub const DELETION_HEADER: &str = "microtome-deletion";

/// The query of a `DELETE` of a material or a case.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct DeleteOptions {
    /// Bypasses the trash, or deletes what is in it.
    pub for_good: Option<bool>,
    /// Begins a deletion that only requests with its id join. Otherwise a caller's requests without a minute's pause are one.
    pub apart: Option<bool>,
    /// Joins this deletion of the caller's.
    pub with: Option<DeletionId>,
}

/// `POST /v1/deletions`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct DeleteMaterials {
    /// They are deleted in this order.
    #[schemars(length(max = PAGE_ITEMS_MAX))]
    pub materials: Vec<MaterialId>,
}

/// `POST /v1/deletions/undo`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RestoreMaterials {
    /// Files in the trash, in any order.
    #[schemars(length(max = PAGE_ITEMS_MAX))]
    pub materials: Vec<MaterialId>,
    /// Gives them their keys, also if they are back already. Files that have these keys are overwritten. Of several
    /// with one key, the first gets it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replace: bool,
}

/// `GET /v1/trash`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Trash {
    /// For how many seconds it keeps a file.
    pub keep_s: u64,
    /// If files that people had deleted gave way for lack of room within that period, when the newest was deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reaches_back_to: Option<Timestamp>,
}

/// What has become of one of the files that a request deletes.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct DeletedMaterial {
    /// Why it was not deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<Problem>,
    /// The deletion by which this can be undone. Absent if it is final.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion: Option<DeletionId>,
    /// What has become of its results.
    pub results: ResultCounts,
    /// Whether its bytes stay in a source.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_in_source: bool,
}

/// The query of `GET /v1/deletions`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct DeletionsQuery {
    /// Only the deleted cases that were announced with this patient's id.
    pub patient: Option<String>,
    /// Only the deletions that have files of this space.
    pub space: Option<String>,
}

/// How files came into the trash.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DeletionKind {
    /// Somebody has deleted them.
    Files,
    /// Other files have taken their keys.
    Overwritten,
    /// Somebody has deleted their case.
    Case,
    /// Their expiry has passed.
    Expired,
    /// This cluster is or was a standby, and the first site no longer has them.
    FirstSite,
    /// They had arrived whole, and then a precondition or a quota refused them.
    Refused,
}

/// What one command has deleted, as far as it is still in the trash and the caller may bring it back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Deletion {
    /// Its identifier.
    pub id: DeletionId,
    /// What was done.
    pub kind: DeletionKind,
    /// When its last file was deleted.
    pub at: Timestamp,
    /// When the first of its files is deleted for good.
    pub until: Timestamp,
    /// Who did it. Empty if that is not known.
    pub by: String,
    /// Whether the caller did.
    pub is_own: bool,
    /// Number of files, without the results that follow them.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// The names of the first few spaces and cases.
    pub places: Vec<String>,
    /// The keys or names of the first few files.
    pub names: Vec<String>,
    /// The deleted case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub case: Option<CaseId>,
    /// Number of its files and results that were deleted for good for lack of room.
    #[serde(default)]
    pub gave_way: u64,
}

impl Deletion {
    /// One without files.
    pub const fn new(id: DeletionId, kind: DeletionKind, at: Timestamp, until: Timestamp) -> Self {
        Self {
            id,
            kind,
            at,
            until,
            by: String::new(),
            is_own: false,
            files: 0,
            bytes: 0,
            places: Vec::new(),
            names: Vec::new(),
            case: None,
            gave_way: 0,
        }
    }
}

/// One step of undoing or purging a deletion.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct DeletionStep {
    /// Number of files that are back, or deleted for good.
    pub done: u64,
    /// What has come back in another place or under another name.
    pub remarks: Vec<String>,
    /// For each file that stays in the trash, the reason.
    pub refused: Vec<String>,
    /// Repeat the request with this `cursor`. Absent after the last step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<String>,
}

//! Who reads which case, how urgently, and how far they are.

use crate::{
    MaterialId, TeamId,
    account::{Confidential, FoundUser},
    intake::{SlideIntake, Verdict},
    limits::NAME_LEN_MAX,
    material::deserialize_present,
    search::{FoundMaterial, SearchPage},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How soon a case must be read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum CasePriority {
    /// In its turn.
    #[default]
    Routine,
    /// Before the routine cases.
    Urgent,
}

/// `PATCH /v1/cases/{id}/assignment`, which every member of the team may call. Omitted fields are unchanged.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchAssignment {
    /// Name or id of a user who may work on the case. Null means nobody.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = NAME_LEN_MAX))]
    pub assignee: Option<Option<String>>,
    /// The number of slides with which the case is complete. Null means unknown.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1_000))]
    pub expected_slides: Option<Option<u32>>,
    /// The new priority.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<CasePriority>,
}

/// The order of found cases.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum CaseOrder {
    /// The latest activity first.
    #[default]
    Activity,
    /// Urgent cases first, and the oldest of each priority.
    Priority,
    /// Oldest first.
    Oldest,
    /// By number.
    Name,
}

/// Further parameters of `GET /v1/search/cases`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct WorklistQuery {
    /// Only the cases of the user with this name or id.
    #[schemars(length(max = NAME_LEN_MAX))]
    pub assignee: Option<String>,
    /// Only cases with an assignee, or only those without.
    pub assigned: Option<bool>,
    /// Only cases of this priority.
    pub priority: Option<CasePriority>,
    /// Only closed cases, or only the others.
    pub closed: Option<bool>,
    /// The order. Defaults to `activity`.
    pub sort: Option<CaseOrder>,
}

/// A further parameter of `GET /v1/search/materials`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct VerdictQuery {
    /// Only slides with this verdict.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict: Option<Verdict>,
}

/// One page of found materials.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "FoundMaterialPage")]
pub struct MaterialsWithProgress {
    /// The page.
    #[serde(flatten)]
    pub page: SearchPage<FoundMaterial>,
    /// Those that the caller has marked as seen.
    #[serde(default)]
    pub seen: Vec<MaterialId>,
    /// Those that have annotations.
    #[serde(default)]
    pub annotated: Vec<MaterialId>,
    /// The verdicts and numbers, by id.
    #[serde(default)]
    pub intake: BTreeMap<String, SlideIntake>,
    /// What the selection has left out, or could not compare. Absent without a selection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notes: Option<Vec<String>>,
}

/// The parameters of `GET /v1/me/colleagues`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ColleaguesQuery {
    /// Lists the writers and managers of this space instead, without their teams. The caller must be one of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
}

/// A person in one of the caller's teams.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Colleague {
    /// Their names.
    #[serde(flatten)]
    pub user: FoundUser,
    /// Those of their teams that the caller can see.
    pub teams: Vec<TeamId>,
}

/// What has arrived of a case, and what is left to do before it is finished.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct CaseProgress {
    /// The slides that count towards the expected ones. Rescans, damaged files and those of other cases do not.
    pub arrived: u64,
    /// The slides whose latest scan the caller has seen.
    pub seen: u64,
    /// The others, including those that are still uploading.
    pub unseen: u64,
    /// The slides in "Needs a case" that name this case.
    pub waiting: u64,
    /// The slides in it that name another case.
    pub foreign: u64,
    /// The questions on the case and its annotations that have no answer.
    pub open_questions: u64,
    /// The scans of which there is a later one.
    pub rescanned: Vec<MaterialId>,
}

/// `POST /v1/me/browser-key`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct BrowserKey {
    /// 32 bytes in hexadecimal. They differ between callers.
    pub key: Confidential,
}

impl BrowserKey {
    /// Wraps a key.
    pub const fn new(key: Confidential) -> Self {
        Self { key }
    }
}

//! Searches for materials and cases. They cover everything that the caller may read.

use crate::{
    CaseId, TeamId, Timestamp,
    account::{Case, CaseState, FoundUser},
    intake::SlideIntake,
    limits::{NAME_LEN_MAX, PAGE_ITEMS_MAX},
    material::Material,
    worklist::{CasePriority, CaseProgress},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The list that a material belongs in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum MaterialKind {
    /// Slides, including those that cannot be shown. Until a file has been read, its media type decides.
    Slide,
    /// Outputs of runs.
    Output,
    /// All other files.
    Other,
}

/// The order of search results. Materials that compare equal are listed newest first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum MaterialOrder {
    /// Newest first.
    #[default]
    Newest,
    /// Oldest first.
    Oldest,
    /// By name.
    Name,
    /// By the name of the case.
    Case,
    /// By the name of the uploader.
    Sender,
}

/// `GET /v1/search/materials`. All given conditions must hold.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct MaterialSearch {
    /// Words that must each occur in the name, barcode, case name or uploader's name. Letter case and accents are ignored.
    #[schemars(length(max = NAME_LEN_MAX))]
    pub q: Option<String>,
    /// Only slides, outputs or other files.
    pub kind: Option<MaterialKind>,
    /// Only the materials of this case.
    pub case: Option<CaseId>,
    /// Only materials that are in a case, or only those that are in none.
    pub in_case: Option<bool>,
    /// Part of the uploader's name.
    #[schemars(length(max = NAME_LEN_MAX))]
    pub sender: Option<String>,
    /// Only materials created at or after this time.
    pub from: Option<Timestamp>,
    /// Only materials created before this time.
    pub before: Option<Timestamp>,
    /// Only materials that nobody has used since this time.
    pub unused_since: Option<Timestamp>,
    /// Searches the trash instead.
    pub trashed: Option<bool>,
    /// The order. Defaults to `newest`.
    pub sort: Option<MaterialOrder>,
    /// Page size. Defaults to 100.
    #[schemars(range(min = 1, max = PAGE_ITEMS_MAX))]
    pub limit: Option<u32>,
    /// The `next_cursor` of the previous page.
    pub cursor: Option<String>,
}

/// `GET /v1/search/cases`. All given conditions must hold. The case with the latest activity comes first.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct CaseSearch {
    /// Words that must each occur in the name, the description, or a slide's name or barcode.
    #[schemars(length(max = NAME_LEN_MAX))]
    pub q: Option<String>,
    /// Only this case.
    pub id: Option<CaseId>,
    /// Only the cases of this team.
    pub team: Option<TeamId>,
    /// A file name or barcode that must begin with the whole name of the case. Separators may differ.
    #[schemars(length(max = NAME_LEN_MAX))]
    pub for_name: Option<String>,
    /// Part of the name of the case's creator, or of a slide's uploader.
    #[schemars(length(max = NAME_LEN_MAX))]
    pub person: Option<String>,
    /// Only cases in this state.
    pub state: Option<CaseState>,
    /// Only cases that the caller has marked as read, or only the others.
    pub read: Option<bool>,
    /// Start of a period in which the case or one of its slides was created.
    pub from: Option<Timestamp>,
    /// End of that period, exclusive.
    pub before: Option<Timestamp>,
    /// Page size. Defaults to 100.
    #[schemars(range(min = 1, max = PAGE_ITEMS_MAX))]
    pub limit: Option<u32>,
    /// The `next_cursor` of the previous page.
    pub cursor: Option<String>,
}

/// One page of search results.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "{T}Page")]
pub struct SearchPage<T> {
    /// The page's results.
    pub items: Vec<T>,
    /// Number of results on all pages.
    pub total: u64,
    /// Cursor of the next page. Absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<String>,
}

/// A material in search results.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct FoundMaterial {
    /// The material.
    pub material: Material,
    /// The name of its case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub case_name: Option<String>,
    /// Whether the caller may rename, move and delete it.
    pub may_change: bool,
}

/// A case in search results.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct FoundCase {
    /// The case.
    pub case: Case,
    /// How far the work on it is.
    pub state: CaseState,
    /// The name of its creator.
    pub creator: String,
    /// When it or its newest slide was created.
    pub active_at: Timestamp,
    /// Whether the caller has marked it as read since its last file arrived.
    pub read: bool,
    /// Number of slides.
    pub slide_count: u64,
    /// Its first 12 slides by name.
    pub slides: Vec<FoundMaterial>,
    /// Who is to read it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assignee: Option<FoundUser>,
    /// How soon.
    #[serde(default)]
    pub priority: CasePriority,
    /// Whether it has notes.
    #[serde(default)]
    pub has_notes: bool,
    /// The number of slides with which it is complete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected_slides: Option<u32>,
    /// Whether they have arrived.
    #[serde(default)]
    pub complete: bool,
    /// The verdicts and numbers of the listed slides.
    #[serde(default)]
    pub intake: BTreeMap<String, SlideIntake>,
    /// How far the caller is with it.
    #[serde(default)]
    #[schemars(skip_serializing_if = "crate::optional_in_schema")]
    pub progress: CaseProgress,
    /// Whether the caller may change its description.
    #[serde(default)]
    #[schemars(skip_serializing_if = "crate::optional_in_schema")]
    pub may_describe: bool,
}

//! What `microtome cluster replicate` reads and writes for one space or team: `/v1/copies`.

use crate::{
    CaseId, ClusterId, MaterialId, TeamId, Timestamp, annotation::AnnotationChange, announcement::Announcement,
    material::Material, portable_case::PortableCase, run::Output, site::SiteScope,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// Most items in one request.
pub const COPIED_ITEMS_MAX: usize = 500;

/// Asks what has changed in a space or team.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ChangesQuery {
    /// The space.
    pub space: Option<String>,
    /// The team, if no space is given.
    pub team: Option<TeamId>,
    /// That of the previous page. Without one, or with one that is too old, everything is listed.
    pub position: Option<String>,
}

/// A page of the cases and files that have changed.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ScopeChanges {
    /// Whether all earlier pages are void.
    pub begins_anew: bool,
    /// Cases.
    pub cases: Vec<ListedCase>,
    /// Files and uploads outside the trash.
    pub files: Vec<ListedFile>,
    /// Hashes of the ids of cases and files that are not there, or no longer.
    pub gone: Vec<String>,
    /// Where the next page begins.
    pub position: String,
    /// Whether that has more.
    pub more: bool,
}

/// Names a case or file only to those who know its id.
pub fn veiled(id: &str) -> String {
    blake3::hash(id.as_bytes()).to_hex()[..32].to_owned()
}

/// A case with the work on it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ListedCase {
    /// Its id.
    pub id: CaseId,
    /// The case.
    pub case: PortableCase,
    /// The assignee's name, by which another cluster knows them.
    pub assignee: Option<String>,
    /// The slides that will come.
    pub announcement: Option<Announcement>,
    /// Its notes and ties.
    pub work: ListedWork,
}

/// A file with the work on it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ListedFile {
    /// The file. It shows a key only while it lies under that.
    pub file: Material,
    /// Whether another file has its key.
    pub is_overwritten: bool,
    /// The number of the last change to its annotations, if that is known.
    pub annotations: Option<u64>,
    /// Its notes and ties.
    pub work: ListedWork,
}

/// What belongs to a case or file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ListedWork {
    /// Null if the caller may not read them.
    pub notes: Option<Vec<PortableNote>>,
    /// Its counterparts at other sites.
    pub ties: Vec<Tie>,
}

/// A note that names people as another cluster knows them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PortableNote {
    /// When it was written.
    pub at: Timestamp,
    /// Its text.
    pub text: String,
    /// The author's user name, if they have an account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
    /// Their display name at the time.
    pub signature: String,
    /// The annotation that it is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub annotation: Option<String>,
    /// The name of the user who is asked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Whether they have neither answered nor dismissed it.
    pub is_waiting: bool,
}

impl PortableNote {
    pub fn fingerprint(&self) -> String {
        note_fingerprint(self.at, &self.text)
    }
}

/// The same for a note and its copies.
pub fn note_fingerprint(at: Timestamp, text: &str) -> String {
    veiled(&format!("{} {text}", at.as_millis()))[..16].to_owned()
}

/// Joins a case or file to its counterpart at another site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Tie {
    /// The other cluster, with its space or team.
    pub peer: String,
    /// The id there.
    pub id: String,
    /// For each field, the last value that both had. It shows which of them has changed it since.
    pub agreed: BTreeMap<String, Agreed>,
}

/// A value that two sites had.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Agreed {
    /// Its hash.
    pub value: String,
    /// Since when.
    pub at: Timestamp,
    /// The cluster that was the source then.
    pub from: ClusterId,
}

/// Work from another site. It is stored whole or not at all, and a repeat changes nothing.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CopiedWork {
    /// The space or team in this cluster.
    pub scope: SiteScope,
    /// The items, in order.
    #[schemars(length(max = COPIED_ITEMS_MAX))]
    pub items: Vec<CopiedItem>,
}

/// One item of work. `on` is the id of a case or file in this cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum CopiedItem {
    /// Replaces the tie to that peer.
    Tie { on: String, tie: Tie },
    /// Adds a note, or ends the wait of its copy.
    Note { on: String, note: PortableNote },
    /// Deletes the copy of a note.
    DeletedNote { on: String, fingerprint: String },
    /// Changes an annotation in its author's name.
    Annotation { on: MaterialId, change: AnnotationChange, author: String, created_by: String, at: Timestamp },
    /// Makes copied files the results of copied inputs.
    Run(Box<CopiedRun>),
    /// Lists a conflict.
    Conflict(String),
}

/// A finished run, with the ids that its files have in this cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CopiedRun {
    /// Its pipeline.
    pub pipeline: String,
    /// Its name.
    pub name: String,
    /// Its parameters.
    pub parameters: Value,
    /// Its figures.
    pub result: Option<Value>,
    /// When it was submitted.
    pub created_at: Timestamp,
    /// When it ended.
    pub ended_at: Timestamp,
    /// Its inputs.
    pub inputs: Vec<MaterialId>,
    /// Its outputs.
    pub outputs: Vec<Output>,
}

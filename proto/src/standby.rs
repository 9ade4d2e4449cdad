//! What `microtome cluster replicate --all` says to a cluster and its standby: `/v1/standby`.

use crate::{
    ClusterId, MaterialId, Timestamp,
    limits::{LIFE_S_MAX, POPULATION_MAX},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Stands in place of a space's name in the list of replications.
pub const WHOLE_CLUSTER: &str = "(whole cluster)";
/// A page has about 1 MiB and one further record, and this leaves room for the largest.
pub const RECORD_PAGE_LEN_MAX: usize = 32 << 20;

/// How a cluster relates to another one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StandbyState {
    /// This cluster.
    pub cluster: ClusterId,
    /// The cluster that it mirrors. Meanwhile it refuses changes.
    pub stands_by_for: Option<ClusterId>,
    /// The cluster whose unsent changes it can still merge.
    pub took_over_from: Option<ClusterId>,
    /// Where it goes on reading that cluster's records.
    pub position: String,
    /// When its records were last equal to that cluster's.
    pub complete_at: Option<Timestamp>,
    /// Whether authentication is on.
    pub is_protected: bool,
    /// The number of its files.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// The number of its files in sources that have yet to be hashed. They are mirrored afterwards.
    #[serde(default)]
    pub unverified: u64,
    /// The number of conflicts that nobody has dismissed.
    pub conflicts: u64,
}

/// Makes a cluster a standby.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StandBy {
    /// The cluster to mirror.
    pub source: ClusterId,
    /// What becomes of this cluster's own contents.
    pub contents: OwnContents,
}

/// What becomes of the contents of a cluster that begins to stand by.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum OwnContents {
    /// It must have none.
    Empty,
    /// The source has taken over from it, and will merge them.
    Merged,
    /// The source is its standby, and will get the last of them before it takes over.
    HandedOver,
    /// Its files go to the trash, and all else is replaced.
    Replaced,
}

/// Ends a standby's wait.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TakeOver {
    /// Even if it has never had all records.
    pub force: bool,
}

/// How a page of records is taken.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PageOptions {
    /// Only counts the differences.
    pub dry_run: Option<bool>,
    /// Takes the records although their cluster has gone back in time.
    pub accept_restore: Option<bool>,
    /// Seconds for which deleted files stay in the trash.
    #[schemars(range(min = 1, max = LIFE_S_MAX))]
    pub keep_s: Option<u64>,
    /// The number of replicas of new files.
    #[schemars(range(min = 1, max = POPULATION_MAX))]
    pub population: Option<u32>,
}

/// The result of taking a page of records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TakenPage {
    /// Where the next page begins.
    pub position: String,
    /// Whether the records are now equal to those of the moment at which the page was read.
    pub is_last: bool,
    /// The number of its records.
    pub compared: u64,
    /// The number of records that differed.
    pub changed: u64,
    /// Its files that are new here, unless it is a part of a full comparison.
    pub new_files: Vec<MissingFile>,
}

/// A file whose bytes cannot be read here.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MissingFile {
    /// Its id.
    pub id: MaterialId,
    /// Its name.
    pub name: String,
    /// Its length in bytes.
    pub size: u64,
    /// False while a node that has it is only briefly silent.
    pub is_lost: bool,
}

/// A page of the files without bytes. A file can be listed twice.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MissingFiles {
    /// The files.
    pub items: Vec<MissingFile>,
    /// Absent on the last page.
    pub next_cursor: Option<String>,
    /// Whether a node has yet to say what it holds.
    pub awaits_nodes: bool,
    /// Lost nodes and failed disks, in words.
    pub faults: Vec<String>,
}

/// Something that two sites have changed in different ways.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Conflict {
    /// Its identifier.
    pub id: String,
    /// When it was found.
    pub at: Timestamp,
    /// What it is about, what stands, and what the other value was.
    pub text: String,
}

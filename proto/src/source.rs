//! Sources: folders and S3 buckets whose files are served where they are.

use crate::{
    MaterialId, NodeId, Timestamp,
    limits::{POPULATION_MAX, SCAN_EXAMPLES_MAX, SOURCE_PATTERNS_MAX},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Ends the ETag of a file that has no hash yet.
pub const UNVERIFIED_TAG_SUFFIX: &str = "-unverified";

/// `PUT /v1/sources/{space}`. What is left out stays as it was.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct AttachSource {
    /// A path or `s3://BUCKET/FOLDER`, within a root that the servers' configuration names.
    pub location: String,
    /// Seconds between scans: by default 60 for a folder and 900 for a bucket. With 0, only on request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scan_every_s: Option<u32>,
    /// Seconds after which a file is read whole again: by default 90 days for a folder. With 0, the default for a bucket, never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verify_every_s: Option<u32>,
    /// The nodes that may read it. If empty, all that reach it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nodes: Option<Vec<NodeId>>,
    /// Patterns of files and folders to leave out, such as `*.log` or `old/*`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = SOURCE_PATTERNS_MAX))]
    pub exclude: Option<Vec<String>>,
    /// Whether symbolic links that stay within the root are followed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follow_links: Option<bool>,
    /// The replicas that each file gets when it is first verified. By default none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(max = POPULATION_MAX))]
    pub population: Option<u32>,
}

/// `POST /v1/sources/{space}/scans`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct RequestScan {
    /// Believe that all files are gone, instead of taking that for a missing mount.
    pub accept_missing: bool,
    /// List the files again whose materials were deleted.
    pub restore_deleted: bool,
}

/// The source of a space.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Source {
    /// The space that has its files.
    pub space: String,
    /// Its path or URL.
    pub location: String,
    /// Whether it is no longer read.
    pub is_detached: bool,
    /// The nodes that reach it.
    pub readers: Vec<NodeId>,
    /// Why no node can read or scan it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// Its materials.
    pub totals: SourceTotals,
    /// The number of the last request for a scan.
    pub requested_scan: u64,
    /// The last scan that has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_scan: Option<SourceScan>,
    /// The last scan that has changed anything.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_changes: Option<SourceScan>,
    /// The files that wait for a person's answer. At most 1,000 are counted.
    #[serde(default)]
    pub questions: ScannedFiles,
    /// The materials whose last read has failed. At most 1,000 are counted.
    #[serde(default)]
    pub failed_reads: ScannedFiles,
    /// Patterns of files and folders that are left out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exclude: Vec<String>,
    /// Whether symbolic links that stay within the root are followed.
    #[serde(default)]
    pub follows_links: bool,
    /// The replicas that each file gets when it is first verified.
    #[serde(default)]
    pub population: u32,
}

/// Returns the path from one location to another that is the same or lies within it.
pub fn path_within(outer: &str, inner: &str) -> Option<String> {
    let names = |location: &str| -> Vec<String> {
        location.split('/').filter(|name| !matches!(*name, "" | ".")).map(str::to_owned).collect()
    };
    Some(names(inner).strip_prefix(&names(outer)[..])?.join("/"))
}

/// Counts the materials of a source.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct SourceTotals {
    /// Those whose files were there at the last scan.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// Those of them without a verified replica or archived copy.
    pub only_in_source: u64,
    /// Those of them that have yet to be hashed.
    pub unverified: u64,
    /// Their size.
    pub unverified_bytes: u64,
    /// Those whose files are missing or have changed, and of which there is no copy.
    pub offline: u64,
}

/// What a scan has found.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct SourceScan {
    /// It began after the request with this number.
    pub request: u64,
    /// When it ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<Timestamp>,
    /// How long it took.
    pub took_ms: u64,
    /// Why it was given up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// Files that have become materials.
    pub new: ScannedFiles,
    /// Files that have another path.
    pub moved: ScannedFiles,
    /// Paths that have other bytes, and so a new material.
    pub changed: ScannedFiles,
    /// Files that have gone since the scan before.
    pub missing: ScannedFiles,
    /// Files that were missing or changed, and are back.
    pub returned: ScannedFiles,
    /// Files that are still being written.
    pub waiting: ScannedFiles,
    /// Files, slides and folders that cannot be read.
    pub unreadable: ScannedFiles,
    /// Links, and hidden, empty and special files. Its examples count each kind.
    pub left_out: ScannedFiles,
    /// Folders whose files are separate materials, although they look like the parts of slides.
    pub ungrouped: ScannedFiles,
    /// Those of `left_out` that may be slides, such as links and lone parts.
    #[serde(default, skip_serializing_if = "ScannedFiles::is_empty")]
    pub overlooked: ScannedFiles,
    /// Files that lie beside a slide of their name, and may have its annotations.
    #[serde(default, skip_serializing_if = "ScannedFiles::is_empty")]
    pub annotation_files: ScannedFiles,
}

impl SourceScan {
    /// Returns the kinds of change with their names.
    pub const fn changes(&self) -> [(&'static str, &ScannedFiles); 5] {
        [
            ("new", &self.new),
            ("moved", &self.moved),
            ("changed", &self.changed),
            ("missing", &self.missing),
            ("returned", &self.returned),
        ]
    }

    /// Whether any material was added or changed.
    pub fn has_changes(&self) -> bool {
        self.changes().iter().any(|(_, files)| files.count > 0)
    }

    /// Such as `2 new, 1 moved, 0 changed, 0 missing, 0 returned`.
    pub fn summary(&self) -> String {
        self.changes().map(|(name, files)| format!("{} {name}", files.count)).join(", ")
    }
}

/// The files of one kind in a scan.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ScannedFiles {
    /// Their number.
    pub count: u64,
    /// The paths of the first ones, some with a reason.
    pub examples: Vec<String>,
}

impl ScannedFiles {
    /// Whether there is none.
    pub const fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Counts one more.
    pub fn add(&mut self, example: impl std::fmt::Display) {
        self.count += 1;
        if self.examples.len() < SCAN_EXAMPLES_MAX {
            self.examples.push(example.to_string());
        }
    }
}

/// What the last scan has found of a material's file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum SourceFileState {
    /// It is there.
    #[default]
    Present,
    /// It is nowhere in the source.
    Missing,
    /// Its path has other bytes, which are another material.
    Changed,
}

impl SourceFileState {
    /// Says why a material in this state is offline, if it is.
    pub const fn why_offline(self) -> &'static str {
        match self {
            Self::Present => "no node reaches its source",
            Self::Missing => "its file is missing in the source",
            Self::Changed => "its file in the source has other bytes now",
        }
    }
}

/// A material's file in a source.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct InSource {
    /// Whether it is there.
    pub state: SourceFileState,
    /// Whether it has been hashed as it is now.
    pub is_verified: bool,
    /// Whether there is neither a verified replica nor an archived copy.
    pub is_only_copy: bool,
    /// The base URLs of the nodes that serve it from the source.
    pub readers: Vec<String>,
    /// The material that this path had before its bytes changed. It keeps its annotations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier: Option<MaterialId>,
    /// Why its last read has failed. It goes when a read succeeds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
}

/// Returns the path of the slide whose annotations a file of ImageScope, ASAP, NDP.view or QuPath has, if `has_slide` knows one.
pub fn annotated_slide(path: &str, has_slide: impl Fn(&str) -> bool) -> Option<String> {
    let (stem, ending) = path.rsplit_once('.')?;
    if !["xml", "ndpa", "geojson"].iter().any(|known| ending.eq_ignore_ascii_case(known)) {
        return None;
    }
    let endings = ["svs", "ndpi", "tif", "tiff", "ome.tif", "ome.tiff", "scn", "bif", "czi", "qptiff", "mrxs", "vsi"];
    let mut slides = vec![stem.to_owned()];
    for ending in endings {
        slides.extend([format!("{stem}.{ending}"), format!("{stem}.{}", ending.to_uppercase())]);
    }
    slides.retain(|slide| has_slide(slide));
    // With `a.svs` and `a.tif`, nobody knows whose `a.xml` is.
    if slides.len() == 1 { slides.pop() } else { None }
}

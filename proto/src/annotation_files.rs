//! Import and export of a slide's annotations as a file.

use crate::Problem;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt, str::FromStr};

/// On an export, the corner of the slide's bounds as `X,Y`, unless that is 0,0.
pub const BOUNDS_OFFSET_HEADER: &str = "microtome-bounds-offset";

/// The point from which a file counts its coordinates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum AnnotationOrigin {
    /// The corner of the whole slide, as in OpenSlide and in stored annotations.
    Slide,
    /// The corner of the scanned area, as in QuPath.
    Bounds,
}

impl fmt::Display for AnnotationOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Slide => "slide",
            Self::Bounds => "bounds",
        })
    }
}

impl FromStr for AnnotationOrigin {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        [Self::Slide, Self::Bounds]
            .into_iter()
            .find(|origin| text.eq_ignore_ascii_case(&origin.to_string()))
            .ok_or("use 'slide' or 'bounds'")
    }
}

/// `POST /v1/materials/{id}/annotations/import`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ImportOptions {
    /// From where the file counts. The default is `slide`.
    pub origin: Option<AnnotationOrigin>,
    /// Replaces stored annotations that the file has with other content. Otherwise such a file is refused.
    pub replace: Option<bool>,
    /// Stores nothing, and adds a preview to the report.
    pub dry_run: Option<bool>,
}

/// The result of an import.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ImportReport {
    /// New annotations.
    pub added: u64,
    /// Stored annotations that got the file's content.
    pub replaced: u64,
    /// Annotations that were stored already.
    pub unchanged: u64,
    /// Objects whose shape was corrected or divided.
    pub repaired: u64,
    /// Objects that were left out.
    pub skipped: u64,
    /// Annotations that lie wholly outside the slide. They are stored too.
    pub outside: u64,
    /// Reasons for repairs, omissions and doubts, each with the number of objects.
    pub notes: BTreeMap<String, u64>,
    /// What `origin=bounds` adds to x and y. Absent if both origins give the same result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bounds_offset: Option<[i64; 2]>,
    /// The first and last version of each series of changes that the import has made.
    pub versions: Vec<[u64; 2]>,
    /// In a dry run, coarse outlines of some of the annotations.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub preview: Vec<Vec<[f64; 2]>>,
}

impl ImportReport {
    /// Counts an object under a reason.
    pub fn note(&mut self, reason: &str) {
        *self.notes.entry(reason.to_owned()).or_default() += 1;
    }

    /// Counts an object that is left out.
    pub fn skip(&mut self, reason: &str) {
        self.skipped += 1;
        self.note(&format!("skipped: {reason}"));
    }
}

/// A line of the response to an import with `progress=true`. The last is a report or a problem.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ImportEvent {
    /// The part that is done, from 0 to 1.
    Progress(f64),
    /// The import has succeeded.
    Report(ImportReport),
    /// The import has failed.
    Problem(Problem),
}

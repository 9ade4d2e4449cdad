//! Erasing a patient's data: `/v1/erasures`.

use crate::{CaseId, MaterialId, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Maximum number of cases and materials that one request names.
pub const ERASED_MAX: usize = 10_000;

/// `POST /v1/erasures`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Erase {
    /// Cases, with all their files. They may be in the trash, or deleted.
    pub cases: Vec<CaseId>,
    /// Further files. They may be in the trash, or deleted.
    pub materials: Vec<MaterialId>,
    /// Changes nothing, and returns the preview.
    pub dry_run: bool,
}

/// The preview or the receipt of an erasure.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Erasure {
    /// When it was done. Absent in a preview.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub erased_at: Option<Timestamp>,
    /// The numbers of the cases, or the ids of those that were deleted for good before.
    pub cases: Vec<String>,
    /// The files, without the results that follow them.
    pub materials: Vec<MaterialId>,
    /// Number of those results.
    pub results: u64,
    /// The holds that forbid it.
    pub held: Vec<String>,
    /// What it does not reach.
    pub remains: Vec<Remainder>,
}

/// Data that outlasts an erasure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Remainder {
    /// Where it is.
    pub place: String,
    /// What it is.
    pub what: String,
    /// What ends it.
    pub until: String,
}

impl Remainder {
    /// All three are plain words.
    pub fn new(place: impl Into<String>, what: impl Into<String>, until: impl Into<String>) -> Self {
        Self { place: place.into(), what: what.into(), until: until.into() }
    }
}

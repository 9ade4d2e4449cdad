//! Applies the expiry of a case or a space to the files that are already there: `POST /v1/expiry`.

use crate::{CaseId, MaterialId, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Number of files that one request looks at.
pub const FILES_PER_STEP: usize = 500;

/// Give a case or a space.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct ApplyExpiry {
    /// The case.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub case: Option<CaseId>,
    /// The space.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// Only these of its files.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = FILES_PER_STEP))]
    pub materials: Vec<MaterialId>,
    /// Changes the files. Otherwise they are only counted.
    pub apply: bool,
    /// The `next_cursor` of the previous step.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cursor: Option<u64>,
}

/// The files whose expiry is not that of their place.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ExpiryChanges {
    /// Number of files that the place's rule keeps longer.
    pub extended: u64,
    /// The earliest end that one of them has without the rule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_old_end: Option<Timestamp>,
    /// Number of files that it deletes sooner.
    pub shortened: u64,
    /// The earliest end that it gives to one of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_new_end: Option<Timestamp>,
    /// Number of further files that differ, but that the caller may not change.
    pub refused: u64,
    /// Repeat the request with this `cursor`. Absent after the last step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<u64>,
}

impl ExpiryChanges {
    /// Adds the files of a later step, and takes its cursor.
    pub fn add(&mut self, step: &Self) {
        self.extended += step.extended;
        self.shortened += step.shortened;
        self.refused += step.refused;
        self.first_old_end = self.first_old_end.into_iter().chain(step.first_old_end).min();
        self.first_new_end = self.first_new_end.into_iter().chain(step.first_new_end).min();
        self.next_cursor = step.next_cursor;
    }
}

//! What an information system says will come.

use crate::{CaseId, MaterialId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `POST /v1/teams/{id}/intake/announcements`. It replaces what was announced for the case before.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[serde(deny_unknown_fields)]
pub struct Announcement {
    /// The case's number. A missing case is created.
    pub accession: String,
    /// The Patient ID that its DICOM slides must have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub patient_id: Option<String>,
    /// All of its slides, at most 1,000.
    pub slides: Vec<AnnouncedSlide>,
}

/// A glass slide that will be scanned.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[serde(deny_unknown_fields)]
pub struct AnnouncedSlide {
    /// Its whole barcode, in any form. Slides with different stains may share one.
    pub barcode: String,
    /// The part of the specimen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part: Option<String>,
    /// The block.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub block: Option<String>,
    /// The stain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stain: Option<String>,
}

/// Which of a case's announced slides are there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct AnnouncedCase {
    /// The case.
    pub case: CaseId,
    /// For each that has arrived, one scan.
    pub arrived: Vec<MaterialId>,
    /// The others, in the announced order.
    pub missing: Vec<AnnouncedSlide>,
    /// What was last announced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub announced: Option<Announcement>,
}

impl AnnouncedCase {
    /// Returns a case for which nothing is announced.
    pub const fn new(case: CaseId) -> Self {
        Self { case, arrived: Vec::new(), missing: Vec::new(), announced: None }
    }
}

//! What a node finds in an uploaded file.

use crate::material::Content;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The kind of a file, and what the leader records about it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inspection {
    /// The kind of file.
    #[serde(flatten)]
    pub content: Content,
    /// For an image, whether its format or structure says that it is tissue. A policy gives out nothing else.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shows_tissue: Option<bool>,
    /// For a DICOM slide with valid UIDs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dicom: Option<DicomSeries>,
}

/// The searchable attributes of a slide that arrived as DICOM.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DicomSeries {
    /// The Series Instance UID.
    pub uid: String,
    /// Attributes of the patient and the study, in DICOM's JSON model.
    pub study: Map<String, Value>,
    /// Those of the series.
    pub series: Map<String, Value>,
}

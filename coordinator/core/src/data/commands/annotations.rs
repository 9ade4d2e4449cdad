//! The fields of the command that changes annotations.

use microtome_proto::MaterialId;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnnotationEdits {
    pub material: MaterialId,
    /// The author's display name, which outlives the account.
    pub author: String,
    pub edits: Vec<AnnotationEdit>,
}

/// A validated [`AnnotationChange`](microtome_proto::annotation::AnnotationChange).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnnotationEdit {
    pub id: String,
    pub replaces: Option<u64>,
    /// GeoJSON as text, so that every coordinator stores the same digits.
    pub feature: Option<String>,
}

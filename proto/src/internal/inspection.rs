//! What a node finds in an uploaded file.

use crate::material::Content;
use serde::{Deserialize, Serialize};

/// Servers before protocol 8 send and read only the content.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inspection {
    /// The kind of file.
    #[serde(flatten)]
    pub content: Content,
    /// For an image, whether its format or structure says that it is tissue. A policy gives out nothing else.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shows_tissue: Option<bool>,
}

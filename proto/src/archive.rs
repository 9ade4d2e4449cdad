//! Archives: folders and S3 buckets that keep unused materials instead of the nodes.

use crate::{MaterialId, limits::ARCHIVE_RECOVERY_BATCH_MAX};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Where a material's bytes are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ArchiveState {
    /// On the nodes, and being copied to the archive and verified.
    Archiving,
    /// Only in the archive.
    Archived,
    /// Being copied from the archive to a node.
    Restoring,
    /// On the nodes and in the archive.
    Restored,
}

/// A material's copy in an archive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ArchiveStatus {
    /// The archive's name in the configuration.
    pub name: String,
    /// Where the bytes are.
    pub state: ArchiveState,
    /// Progress of archiving or restoring, 0 to 100.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub percent: Option<u8>,
    /// Whether the last attempt failed. It is repeated automatically, and an alert tells administrators the cause.
    pub failing: bool,
}

/// A JPEG image that is kept beside an archived slide.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Preview {
    /// The whole slide within 512 × 512 pixels.
    Thumbnail,
    /// The whole slide within 4096 × 4096 pixels.
    Overview,
    /// The photograph of the label.
    Label,
}

impl Preview {
    /// All previews.
    pub const ALL: [Self; 3] = [Self::Thumbnail, Self::Overview, Self::Label];

    /// Its name in a URL.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Thumbnail => "thumbnail",
            Self::Overview => "overview",
            Self::Label => "label",
        }
    }
}

/// A page of `GET /v1/recovery/archives/{name}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ArchiveListing {
    /// Can be empty although more pages follow.
    pub materials: Vec<MaterialId>,
    /// The `after` parameter for the next page, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<MaterialId>,
}

/// `POST /v1/recovery/archives/{name}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RecoverFromArchive {
    /// The materials to recover.
    #[schemars(length(max = ARCHIVE_RECOVERY_BATCH_MAX))]
    pub materials: Vec<MaterialId>,
}

/// The result of recovering one material from an archive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ArchiveRecovery {
    /// The material.
    pub material: MaterialId,
    /// Whether the cluster now knows its archived copy.
    pub recovered: bool,
    /// The adjustments made, or the reason why it was not recovered.
    pub notes: Vec<String>,
}

//! The fields that a replica keeps from the start of its transfer.

use microtome_proto::{Generation, MaterialId, material::Owner, recovery::VersionedDescription, tus};
use serde::{Deserialize, Serialize};

/// Stored flattened, in `incoming.json` and then in `manifest.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReplicaSpec {
    pub(crate) material: MaterialId,
    /// Generation of the replica's assignment.
    pub(crate) generation: Generation,
    /// The material's name when the replica was created.
    pub(crate) name: String,
    pub(crate) media_type: String,
    /// The `Upload-Concat` header of the creation request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) concat: Option<String>,
    /// The uploader, unless that was an administrator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) owner: Option<Owner>,
    /// The `Upload-Metadata` header of the creation request, if this node received the upload and the header is not too
    /// long.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) metadata: Option<String>,
    /// Allows recovering the material from the replica alone. `None` if an older version created the replica and no
    /// coordinator has sent a description since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) description: Option<VersionedDescription>,
}

impl ReplicaSpec {
    /// Whether this is an upload part. Parts are hidden from users.
    pub(crate) fn is_partial(&self) -> bool {
        self.concat.as_deref() == Some(tus::PARTIAL)
    }

    /// Whether the file is concatenated from parts.
    pub(crate) fn is_final(&self) -> bool {
        self.concat.as_deref().is_some_and(tus::is_final)
    }
}

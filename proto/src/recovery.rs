//! Recovery of replicas whose materials are missing from the cluster state.

use crate::{
    Generation, MaterialId, NodeId, PipelineId, Timestamp,
    internal::InventoryEntry,
    material::{Origin, Owner, StorageOptions},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::ops::Not;

mod as_upload;
mod stored_description;
mod versioned_description;

use stored_description::StoredDescription;
pub use stored_description::{EmbeddedEntries, LINEAGE_ENTRY};
pub use versioned_description::{DescriptionExchange, DescriptionPart, PartVersions, VersionedDescription};

/// Maximum materials listed or recovered by one request.
pub const RECOVERY_PAGE_MAX: usize = 250;

/// Maximum descriptions that a node requests at once.
pub const DESCRIPTIONS_MAX: usize = 256;

/// Metadata stored with each replica, from which the material's record can be rebuilt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredDescription", into = "StoredDescription")]
pub struct MaterialDescription {
    /// Its name.
    pub name: String,
    /// Its media type.
    pub media_type: String,
    /// When it was created.
    pub created_at: Timestamp,
    /// Desired number of replicas.
    pub population: u32,
    /// The owner, unless it is an administrator.
    pub owner: Option<Owner>,
    /// Space, key, case, expiry and metadata.
    pub terms: StorageOptions,
    /// The run that created it.
    pub origin: Option<Origin>,
    /// The pipeline whose package it is.
    pub package_of: Option<PipelineId>,
    /// What coordinators keep in it for themselves.
    pub embedded: EmbeddedEntries,
}

impl MaterialDescription {
    /// Returns the FNV-1a hash of the JSON as 16 hexadecimal digits. Nodes include it in their inventory, so that only
    /// changed descriptions are sent to them.
    pub fn fingerprint(&self) -> String {
        fingerprint(self)
    }
}

fn fingerprint(description: &impl Serialize) -> String {
    let json = serde_json::to_vec(description).unwrap_or_default();
    let hash = json
        .iter()
        .fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3));
    format!("{hash:016x}")
}

/// A replica whose material is missing from the cluster state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnknownCopy {
    /// The replica.
    pub held: InventoryEntry,
    /// The material's description. If `held` has no fingerprint, this has only what older versions stored: name, media
    /// type, owner and the replica's creation time.
    pub description: VersionedDescription,
    /// Whether it is an upload part that was never concatenated.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_part: bool,
}

/// Query parameters for listing unknown replicas.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct PageAfter {
    /// The page starts after this material.
    #[serde(default)]
    pub after: Option<MaterialId>,
}

/// A page of a node's unknown replicas, sorted by material id.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnknownCopies {
    /// At most [`RECOVERY_PAGE_MAX`].
    pub copies: Vec<UnknownCopy>,
    /// Whether this is the last page.
    pub last: bool,
}

/// A material to recover or list, with all its replicas.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundMaterial {
    /// Its id.
    pub material: MaterialId,
    /// Size in bytes.
    pub size: u64,
    /// Its BLAKE3.
    pub blake3: String,
    /// The stored description.
    pub description: VersionedDescription,
    /// Node and generation of each replica.
    pub copies: Vec<(NodeId, Generation)>,
}

/// A file on nodes that the cluster does not know: `GET /v1/recovery`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UnknownMaterial {
    /// Its id, which it keeps when it is recovered.
    pub material: MaterialId,
    /// Its name.
    pub name: String,
    /// Its length in bytes.
    pub size: u64,
    /// BLAKE3 of its bytes.
    pub blake3: String,
    /// When it was created. For a replica from an older version, this is the replica's creation time.
    pub created_at: Timestamp,
    /// Its space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// Its key there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The owner, unless it is an administrator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// The nodes that hold a replica.
    pub nodes: Vec<NodeId>,
    /// Whether it can be recovered, or was.
    pub recoverable: bool,
    /// The properties that cannot be restored exactly, and their replacements.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}

/// A page of files that the cluster does not know, or that were recovered or deleted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RecoveryPage {
    /// The files, in the order of their ids.
    pub items: Vec<UnknownMaterial>,
    /// Pass this as `after` to get the next page. Absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<MaterialId>,
    /// Number of unknown replicas on all reachable nodes, as last reported.
    pub unknown_copies: u64,
    /// Unreachable nodes, whose replicas are not listed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub silent_nodes: Vec<NodeId>,
}

/// `POST /v1/recovery`: recovers a page of files that the cluster does not know, or deletes some of them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Recover {
    /// The `next` of the previous response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<MaterialId>,
    /// Permanently deletes these materials instead of recovering any. Only unknown materials are accepted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = RECOVERY_PAGE_MAX))]
    pub delete: Vec<MaterialId>,
}

/// `POST /internal/v1/nodes/{id}/descriptions`: a node requests the descriptions to store with its replicas.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DescriptionsRequest {
    /// At most [`DESCRIPTIONS_MAX`].
    pub materials: Vec<MaterialId>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fingerprint_changes_with_each_field_that_can_change() {
        let first = MaterialDescription {
            name: "a.svs".to_owned(),
            media_type: "image/tiff".to_owned(),
            created_at: Timestamp::from_millis(1),
            population: 2,
            owner: None,
            terms: StorageOptions::default(),
            origin: None,
            package_of: None,
            embedded: EmbeddedEntries::default(),
        };
        let renamed = MaterialDescription { name: "b.svs".to_owned(), ..first.clone() };
        let more = MaterialDescription { population: 3, ..first.clone() };
        let ending = StorageOptions { expires_at: Some(Timestamp::from_millis(9)), ..StorageOptions::default() };
        let ending = MaterialDescription { terms: ending, ..first.clone() };
        let all = [&first, &renamed, &more, &ending].map(MaterialDescription::fingerprint);
        assert_eq!(all.iter().collect::<std::collections::HashSet<_>>().len(), 4);
        assert_eq!(all[0].len(), 16);
    }
}

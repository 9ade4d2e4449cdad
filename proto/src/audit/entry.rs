//! An entry of the audit log with its names and hashes.

use crate::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An entry of the audit log, `GET /v1/audit`. Names are those at the time of the action. An entry from before the hash
/// chain has no hashes, and today's names.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "AuditEntry")]
pub struct ChainedEntry {
    /// Consecutive sequence number. It jumps when the cluster is restored.
    pub sequence: u64,
    /// Time of the action.
    pub at: Timestamp,
    /// The actor: a user id, a share id, a token's subject or `(automatic)`. Empty if tokens are not checked.
    pub by: String,
    /// The user's name, or who made the share. For a ticket that names a user, `MAKER for USER`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub by_name: String,
    /// The client's address, if known.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub address: String,
    /// The action, such as `delete_material`.
    pub act: String,
    /// Id or name of the affected object.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub object: String,
    /// Further details.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
    /// The object's name, if `object` is an id.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub object_name: String,
    /// The shared material, if the object is a share of one.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub material: String,
    /// The name of `material`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub material_name: String,
    /// `SPACE/KEY`, or `SPACE/NAME`, of a file in a space.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub path: String,
    /// The id of the case that the entry is about, or that has the file.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub case: String,
    /// The name of `case`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub case_name: String,
    /// The hash of the entry before this one. Empty at the start of the chain.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub previous: String,
    /// BLAKE3 of all other fields, in hexadecimal.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub hash: String,
}

impl ChainedEntry {
    /// The fields from `by` to `previous`, in the order of the hash and of the CSV columns.
    pub(super) fn texts(&self) -> [&str; 13] {
        [
            &self.by,
            &self.by_name,
            &self.address,
            &self.act,
            &self.object,
            &self.detail,
            &self.object_name,
            &self.material,
            &self.material_name,
            &self.path,
            &self.case,
            &self.case_name,
            &self.previous,
        ]
    }

    /// Returns what `hash` must be. Stored logs depend on this function, so it can never change.
    pub fn compute_hash(&self) -> String {
        self.hash_with(&self.texts())
    }

    /// Hashes the number, the time and `texts`. Each text follows its length, so no byte can move to its neighbour.
    pub(super) fn hash_with(&self, texts: &[&str]) -> String {
        let mut bytes = Vec::with_capacity(512);
        bytes.extend(self.sequence.to_le_bytes());
        bytes.extend(self.at.as_millis().to_le_bytes());
        for text in texts {
            bytes.extend((text.len() as u64).to_le_bytes());
            bytes.extend_from_slice(text.as_bytes());
        }
        blake3::hash(&bytes).to_hex().to_string()
    }
}

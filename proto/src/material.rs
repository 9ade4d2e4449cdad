//! Materials (stored files) and their replicas.

use crate::{
    CaseId, Generation, LastingId, MaterialId, NodeId, RunId, Timestamp,
    archive::ArchiveStatus,
    arrival::Arrival,
    hold::Hold,
    limits::{
        FILE_KEY_LEN_MAX, FILE_KEY_PATTERN, LIFE_S_MAX, MATERIAL_SIZE_MAX, MEDIA_TYPE_LEN_MAX, MEDIA_TYPE_PATTERN,
        METADATA_ENTRIES_MAX, NAME_LEN_MAX, NAME_PATTERN, POPULATION_MAX, SLIDE_PARTS_MAX,
    },
};
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use std::{collections::BTreeMap, ops::Not};

/// State of a material. Derived from its replicas, never stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum MaterialState {
    /// The upload is in progress, or waits for its second copy.
    Receiving,
    /// It has as many live, verified replicas as its population, or one in a cluster that has only ever had one node.
    Ready,
    /// It is readable, but has fewer live replicas than its population.
    Degraded,
    /// No node with a verified replica is reachable.
    Unavailable,
    /// Its bytes are in the archive only.
    Archived,
    /// Deleted. Its replicas are being removed.
    Deleting,
}

/// State of a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ReplicaState {
    /// Receiving the client's upload.
    Receiving,
    /// Being cloned from other replicas.
    Copying,
    /// Complete, durable and matching the material's hash.
    Verified,
    /// Some bytes are damaged on disk and not yet repaired. The replica does not count towards the population, but its
    /// other bytes are readable.
    Damaged,
    /// To be deleted. The node has not confirmed the deletion yet.
    Dropping,
}

/// One copy of a material on one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Replica {
    /// The node.
    pub node: NodeId,
    /// Current state.
    pub state: ReplicaState,
    /// Fences late reports about an earlier assignment.
    pub generation: Generation,
    /// The base URL of the node, where its bytes and tiles can be fetched.
    pub url: String,
    /// Whether the node is up.
    pub live: bool,
    /// Bytes received so far during an upload or clone, as last reported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offset: Option<u64>,
    /// Status of the upload check, if the file is complete and waiting for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<String>,
}

/// The run that created a material.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Origin {
    /// The run.
    pub run: RunId,
    /// The run's attempt. Outputs of an abandoned attempt are deleted.
    pub attempt: Generation,
}

/// Owner of an upload. Tokens with this space and name have access to it, as do administrators.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
pub struct Owner {
    /// The token's space. Empty for a local user.
    pub space: String,
    /// The token's subject, which is the id for a user. Empty if it has none.
    pub name: String,
}

/// A material's space, key, case, expiry and metadata.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "Terms")]
pub struct StorageOptions {
    /// The space that contains it. Without one, it belongs only to its owner and administrators.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// The key under which the space serves it once its first replica is verified.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// Optional precondition on the key, evaluated when the first replica is verified.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub condition: Option<Condition>,
    /// The case that it belongs to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub case: Option<CaseId>,
    /// When it expires, regardless of use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Timestamp>,
    /// Seconds without a read after which it expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub idle_s: Option<u64>,
    /// Its attributes, sent with it or attached later, such as `{"batch": "2412"}`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
}

/// Precondition for writing to a key, from `If-Match` or `If-None-Match`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Condition {
    /// The key must not exist.
    Nothing,
    /// The key must exist.
    Something,
    /// The current file must have one of these BLAKE3 hashes.
    AnyOf(Vec<String>),
}

/// How an accepted file was checked before it was published.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CheckResult {
    /// The program and the host of the service that checked it.
    pub by: Vec<String>,
    /// The reason that the program gave for skipping the scan, for example a size limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_scanned: Option<String>,
}

/// The result of inspecting an uploaded file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Content {
    /// A slide or another image that the viewer can show.
    Slide {
        /// The barcode that the scanner has stored in the file.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        barcode: Option<String>,
    },
    /// A file that was meant to be a slide, but cannot be shown.
    Unreadable {
        /// The cause and the remedy, for the person who uploaded it.
        reason: String,
        /// The slide reader's error.
        detail: String,
    },
    /// Any other file.
    Other,
}

/// `PUT /v1/materials/{id}/case`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MoveMaterial {
    /// The new case. Without one, only the uploader and administrators see the material.
    pub case: Option<CaseId>,
}

/// A stored file.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Material {
    /// Its identifier.
    pub id: MaterialId,
    /// The name given by the uploader. Never a path.
    pub name: String,
    /// Its length in bytes.
    pub size: u64,
    /// Whether the uploader has yet to declare the length. If so, `size` is a placeholder of 0.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub size_unknown: bool,
    /// Its media type, from the uploader or guessed from the name.
    pub media_type: String,
    /// BLAKE3 of its bytes, 64 hexadecimal digits; absent until they have arrived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blake3: Option<String>,
    /// Current state.
    pub state: MaterialState,
    /// Desired number of replicas.
    pub population: u32,
    /// Number of verified replicas on nodes that are up.
    pub population_live: u32,
    /// Its replicas.
    pub replicas: Vec<Replica>,
    /// When it was created.
    pub created_at: Timestamp,
    /// Space, key, case, expiry and metadata.
    #[serde(flatten)]
    pub terms: StorageOptions,
    /// The uploader: a user name, or a token's claims in the form `partner (user1)`. Absent for an administrator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// When it was last viewed, downloaded, analysed or restored, to within an hour. With idle expiry, any read counts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub used_at: Option<Timestamp>,
    /// Result of the upload check, if the cluster has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<CheckResult>,
    /// Inspection result. Absent until a node has read it, and for the outputs of runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<Content>,
    /// If it is in the trash, the time until which it can be restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trashed_until: Option<Timestamp>,
    /// Its copy in an archive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<ArchiveStatus>,
    /// Protection against deletion.
    #[serde(flatten)]
    pub hold: Hold,
    /// The run that created it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
    /// Where to send its bytes, while they are still arriving. In the answer to its creation, this address has a ticket
    /// that writes the upload, and needs no other token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload_url: Option<String>,
    /// The slide's page in the viewer, a path on this server.
    pub view: String,
    /// Its lasting identity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<LastingId>,
    /// Where it came from. Absent for results, and if only the sender is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub arrival: Option<Arrival>,
    /// For a slide of several files, the files and folders that it was made from.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<String>,
    /// The earlier upload with which it has yet to be compared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub continues: Option<MaterialId>,
    /// The more complete slide that has taken its place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub completed_by: Option<MaterialId>,
    /// The earlier ids of a slide that was completed later, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub predecessors: Vec<MaterialId>,
    /// Whether it has left the place where it arrived.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_moved: bool,
    /// When a person of this cluster has moved it to where it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placed_at: Option<Timestamp>,
    /// The names in `metadata` whose values were set after the upload. Exports and runs do not get them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attached: Vec<String>,
    /// Set if its file lies in a source. Its population is 0 until it is given replicas.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<crate::source::InSource>,
    /// Its own part of `legal_hold` and `keep_until`. Set only if a case or a space holds it too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_hold: Option<Hold>,
    /// In the list of the trash, the deletion that has put it there. Its id then leads to nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion: Option<crate::DeletionId>,
    /// Whether it has no expiry of its own. Its `expires_at` and `idle_s` then follow from its case or space.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub follows_place: bool,
    /// Whether it is an upload that is acknowledged only once two nodes have it.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub awaits_second_copy: bool,
    /// Whether one node has all of such an upload. It can be viewed by its id, but is not stored yet.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub has_arrived: bool,
    /// Whether it was acknowledged with one copy, because no other node could take it. This ends with its second copy.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub accepted_with_one_copy: bool,
}

impl Material {
    /// Returns the material with only the metadata that came with its upload.
    pub fn without_attached(&self) -> Self {
        let mut material = self.clone();
        for name in std::mem::take(&mut material.attached) {
            material.terms.metadata.remove(&name);
        }
        material
    }
}

/// `POST /v1/materials`. The header `Idempotency-Key` makes a retry safe.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateMaterial {
    /// Name: 1 to 255 bytes of UTF-8 without control characters. Never a path.
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub name: String,
    /// Length in bytes, at most 1 TiB.
    #[schemars(range(max = MATERIAL_SIZE_MAX))]
    pub size: u64,
    /// Media type. Guessed from the name by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = MEDIA_TYPE_LEN_MAX), regex(pattern = MEDIA_TYPE_PATTERN))]
    pub media_type: Option<String>,
    /// Expected BLAKE3 hash as 64 hexadecimal digits, if known. It verifies the upload. If the file with the given `key` or
    /// `path` has this hash, that file is the answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = "^[0-9A-Fa-f]{64}$"))]
    pub blake3: Option<String>,
    /// Answers with a file of the same space or case that has the hash `blake3`, instead of creating one. That file keeps
    /// its name.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skip_if_stored: bool,
    /// Desired number of replicas. Defaults to the cluster's setting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = POPULATION_MAX))]
    pub population: Option<u32>,
    /// The space to store it in. By default that of the token, if it names one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub space: Option<String>,
    /// The key under which the space serves it once its first replica is verified. Slashes separate segments.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = FILE_KEY_LEN_MAX), regex(pattern = FILE_KEY_PATTERN))]
    pub key: Option<String>,
    /// The case that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub case: Option<CaseId>,
    /// For goup's clients: at `/files/`, a token with goup's claim uploads to `public` unless this is true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub private: Option<bool>,
    /// Seconds from its completion until it expires, regardless of use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = LIFE_S_MAX))]
    pub expires_in_s: Option<u64>,
    /// Seconds without a read after which it expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = LIFE_S_MAX))]
    pub idle_expires_in_s: Option<u64>,
    /// Searchable metadata, such as `{"batch": "2412"}`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = METADATA_ENTRIES_MAX))]
    pub metadata: BTreeMap<String, String>,
    /// Preferred node for the upload, by id or name, such as `storage-1`. With a trailing `!`, the upload is rejected
    /// if that node cannot accept it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX + 1))]
    pub node: Option<String>,
    /// Preferred zone. A trailing `!` makes it mandatory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX + 1))]
    pub zone: Option<String>,
    /// Preferred node label, such as `disk=ssd`. A trailing `!` makes it mandatory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 2 * NAME_LEN_MAX + 2))]
    pub label: Option<String>,
    /// The run attempt that creates it. Only nodes set this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub origin: Option<Origin>,
    /// For a copy from another cluster, the original's identity. It gives no access to anything.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<LastingId>,
    /// Instead of `key`, the file's path at the sender. With `space` it becomes the key, but replaces no other file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = FILE_KEY_LEN_MAX), regex(pattern = FILE_KEY_PATTERN))]
    pub path: Option<String>,
    /// For a slide of several files, the files and folders at the top of its archive. They can be fetched beside its key.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = SLIDE_PARTS_MAX), inner(length(min = 1, max = NAME_LEN_MAX), regex(pattern = FILE_KEY_PATTERN)))]
    pub parts: Vec<String>,
    /// The caller's earlier upload of this file to the same place. Equal bytes return into it. Bytes that contain all of it
    /// take its place, with its identity, notes, annotations and links. Any other id is ignored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub continues: Option<MaterialId>,
    /// The application's user who will send the file. The audit log shows this name beside the caller's. Only for service
    /// accounts, and for those who may share the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX))]
    pub user: Option<String>,
}

/// `PATCH /v1/materials/{id}`. Omitted fields are unchanged.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchMaterial {
    /// A new name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub name: Option<String>,
    /// Desired number of replicas, 1 to 16.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = POPULATION_MAX))]
    pub population: Option<u32>,
    /// Seconds from now until it expires, regardless of use. Null means never.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = LIFE_S_MAX))]
    pub expires_in_s: Option<Option<u64>>,
    /// Seconds without a read after which it expires. Null means never.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = LIFE_S_MAX))]
    pub idle_expires_in_s: Option<Option<u64>>,
    /// Drops its own expiry, so that the periods of its case or space apply, counted from now.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub follows_place: bool,
}

/// Distinguishes null from a missing field with a default: null becomes `Some(None)`.
///
/// # Errors
/// Fails if the value has the wrong type.
pub fn deserialize_present<'de, T: Deserialize<'de>, D: Deserializer<'de>>(value: D) -> Result<Option<T>, D::Error> {
    T::deserialize(value).map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn null_is_distinguished_from_a_missing_field() {
        let patch = |text| serde_json::from_str::<PatchMaterial>(text).unwrap();
        let (absent, never, soon) = (patch("{}"), patch(r#"{"expires_in_s":null}"#), patch(r#"{"expires_in_s":7}"#));
        assert_eq!((absent.expires_in_s, never.expires_in_s, soon.expires_in_s), (None, Some(None), Some(Some(7))));
        for patch in [absent, never, soon] {
            let text = serde_json::to_string(&patch).unwrap();
            assert_eq!(serde_json::from_str::<PatchMaterial>(&text).unwrap(), patch, "{text}");
        }
    }
}

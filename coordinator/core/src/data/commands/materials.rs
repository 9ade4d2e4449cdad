//! The fields of the commands that create a material.

use crate::data::records::{materials::spec::MaterialSpec, node_selector::NodeSelector};
use microtome_proto::{MaterialId, NodeId, internal::S3Checksums, material::Origin};
use serde::{Deserialize, Serialize};
use std::ops::Not;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NewUpload {
    /// Random id from the proposer. `None` before protocol 7, when ids came from a counter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<MaterialId>,
    /// The caller's `Idempotency-Key`: the same key gives the same material.
    pub request: Option<String>,
    #[serde(flatten)]
    pub spec: MaterialSpec,
    /// The hash declared by the uploader.
    #[serde(rename = "blake3")]
    pub expected_blake3: Option<String>,
    /// Size in bytes.
    pub size: u64,
    /// Whether the size is unknown until the first replica is verified.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub size_deferred: bool,
    /// See [`UploadContext::is_single_request`](microtome_proto::internal::UploadContext::is_single_request).
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_single_request: bool,
    /// What its sender demands of the node that receives it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub demands: Vec<NodeSelector>,
    /// The run attempt that creates the material.
    pub origin: Option<Origin>,
    /// Whether this is a partial upload, to be concatenated later.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub partial: bool,
    /// The node that receives the upload.
    pub node: NodeId,
    /// Whether it becomes live only with its [second copy](crate::storage::second_copies).
    #[serde(default, skip_serializing_if = "Not::not")]
    pub awaits_second_copy: bool,
    /// The node that takes that copy. Without one, the planner looks for one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub second_node: Option<NodeId>,
    /// Those of an S3 object that a node has already received.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub s3_checksums: Option<Box<S3Checksums>>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NewConcatenation {
    /// See [`NewUpload::id`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<MaterialId>,
    /// The caller's `Idempotency-Key`.
    pub request: Option<String>,
    #[serde(flatten)]
    pub spec: MaterialSpec,
    /// The hash declared by the uploader.
    #[serde(rename = "blake3")]
    pub expected_blake3: Option<String>,
    /// The parts in order. All must be complete and unclaimed.
    pub parts: Vec<MaterialId>,
    /// The `Upload-Concat` header as received.
    #[serde(rename = "given")]
    pub upload_concat_header: String,
    /// The node that concatenates the parts.
    pub node: NodeId,
    /// See [`NewUpload::awaits_second_copy`].
    #[serde(default, skip_serializing_if = "Not::not")]
    pub awaits_second_copy: bool,
}

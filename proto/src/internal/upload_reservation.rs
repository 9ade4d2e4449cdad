//! Disk space reservations for uploads.

use crate::{CaseId, Code, Generation, MaterialId, Problem, material::Owner, recovery::MaterialDescription};
use serde::{Deserialize, Serialize};
use std::ops::Not;

/// Size of an upload with deferred length.
pub const SIZE_DEFERRED: u64 = u64::MAX;
/// The room that a node needs to begin such an upload.
pub const DEFERRED_ROOM: u64 = 64 << 20;
/// The header with which a server creates an upload that is a [single request](UploadContext::is_single_request).
pub const SINGLE_REQUEST: &str = "microtome-single-request";

/// Reserves space on a node before the coordinator directs the client there. Idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reserve {
    /// The material.
    pub material: MaterialId,
    /// The assignment's generation.
    pub generation: Generation,
    /// Length in bytes, or [`SIZE_DEFERRED`].
    pub size: u64,
    /// The material's name.
    pub name: String,
    /// Its media type.
    pub media_type: String,
    /// The expected hash, if the uploader gave one.
    #[serde(default)]
    pub blake3: Option<String>,
    /// The original `Upload-Concat` header, echoed to clients: [`crate::tus::PARTIAL`], or that of a concatenated
    /// upload, which accepts no data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub concat: Option<String>,
    /// The owner, unless it is an administrator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// The original `Upload-Metadata` header, echoed to clients. Absent if it exceeds
    /// [`crate::limits::UPLOAD_METADATA_KEPT_LEN_MAX`], or if the reservation was rebuilt from the cluster state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<String>,
    /// Further context for the upload check.
    #[serde(default, skip_serializing_if = "UploadContext::is_none")]
    pub belonging: UploadContext,
    /// Set if the node is draining. If no data has arrived, it releases the upload and responds with `no_space`.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub gives_back: bool,
    /// The description to store with the replica.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<MaterialDescription>,
    /// Set for the second copy of an upload: the base URL of the node from which to take the bytes as they arrive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follows: Option<String>,
}

/// `GET /internal/v1/blobs/{id}/arriving`: bytes of an upload, as soon as the node has them.
///
/// The answer has the file's hash as its `ETag` once the node's own copy is complete. An empty range waits for that.
/// After a few seconds without the bytes, the answer is `locked` if the upload goes on, and otherwise `upload_idle`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArrivingRange {
    /// Offset of the first byte.
    pub start: u64,
    /// Offset after the last byte.
    pub end: u64,
}

/// Origin and destination of an upload.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UploadContext {
    /// The target space.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// The case that it belongs to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub case: Option<CaseId>,
    /// Whether it is the output of a run. Outputs are not checked.
    #[serde(skip_serializing_if = "Not::not")]
    pub is_output: bool,
    /// Whether its bytes come in one request that nobody can resume, as those of a PUT do.
    #[serde(skip_serializing_if = "Not::not")]
    pub is_single_request: bool,
    /// Whether the node's own copy is not enough to acknowledge it.
    #[serde(skip_serializing_if = "Not::not")]
    pub wants_two_copies: bool,
}

impl UploadContext {
    /// Whether all fields have their defaults.
    pub fn is_none(&self) -> bool {
        *self == Self::default()
    }
}

impl Reserve {
    /// Whether it is concatenated from parts.
    pub fn is_final(&self) -> bool {
        self.concat.as_deref().is_some_and(crate::tus::is_final)
    }
}

/// What the sender hears of a whole upload that its precondition or a quota has refused.
pub fn refused_upload(id: &MaterialId, code: Code) -> Problem {
    let reason = match code {
        Code::QuotaExceeded => "it exceeds the quota of its space",
        _ => "the file under its key does not match the precondition",
    };
    Problem::new(code, format!("{id} was uploaded but then deleted: {reason}"))
}

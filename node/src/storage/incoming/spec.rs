//! The specification of an upload or clone, stored as `incoming.json`.

use crate::storage::blobs::{ReplicaSpec, parse_hash};
use microtome_proto::{
    Timestamp,
    internal::{Reserve, SIZE_DEFERRED, UploadContext},
    limits::MATERIAL_SIZE_MAX,
};
use serde::{Deserialize, Serialize};
use std::ops::Not;

const VERSION: u32 = 1;
/// Version for deferred-length uploads. Older releases reject it instead of misreading the file.
const VERSION_WITHOUT_SIZE: u32 = 2;
/// Version for parts, concatenations and uploads with an owner, for the same reason.
const VERSION_OF_PARTS: u32 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum TransferKind {
    /// From a client, in order.
    Upload,
    /// From other nodes, in ranges.
    Clone,
    /// A clone of an upload that is still arriving, and whose hash is known only at the end.
    SecondCopy,
}

/// Contents of `incoming.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TransferSpec {
    version: u32,
    #[serde(rename = "way")]
    pub(crate) kind: TransferKind,
    #[serde(flatten)]
    pub(crate) replica: ReplicaSpec,
    /// Size in bytes, or the maximum material size if it is deferred.
    pub(crate) size: u64,
    /// Whether the client declares the size later.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub(crate) size_deferred: bool,
    /// Expected hash. Always set for a clone, and never for a second copy.
    #[serde(default)]
    pub(crate) blake3: Option<String>,
    /// See [`Reserve::belonging`].
    #[serde(default, skip_serializing_if = "UploadContext::is_none")]
    #[serde(rename = "belonging")]
    pub(crate) context: UploadContext,
    pub(crate) created_at: Timestamp,
}

impl TransferSpec {
    /// Creates the specification of an upload from the coordinator's reservation.
    pub(crate) fn upload(reserve: Reserve) -> Self {
        let size_deferred = reserve.size == SIZE_DEFERRED;
        let has_concat_or_owner = reserve.concat.is_some() || reserve.owner.is_some();
        let Reserve { material, generation, name, media_type, concat, owner, metadata, description, .. } = reserve;
        Self {
            version: version(size_deferred, has_concat_or_owner),
            kind: TransferKind::Upload,
            replica: ReplicaSpec {
                material,
                generation,
                name,
                media_type,
                concat,
                owner,
                metadata,
                description: description.map(Into::into),
            },
            size: if size_deferred { MATERIAL_SIZE_MAX } else { reserve.size },
            size_deferred,
            blake3: reserve.blake3,
            context: reserve.belonging,
            created_at: Timestamp::now(),
        }
    }

    /// Creates the specification of a clone. `reserve` must include the hash, unless it follows an upload.
    pub(crate) fn clone_of(reserve: Reserve) -> Self {
        if reserve.follows.is_some() {
            // An announced hash is only the sender's word.
            return Self { kind: TransferKind::SecondCopy, blake3: None, ..Self::upload(reserve) };
        }
        Self { kind: TransferKind::Clone, ..Self::upload(reserve) }
    }

    pub(crate) fn is_second_copy(&self) -> bool {
        self.kind == TransferKind::SecondCopy
    }

    /// Returns a copy with the deferred size set.
    pub(super) fn with_size(&self, size: u64) -> Self {
        let has_concat_or_owner = self.replica.concat.is_some() || self.replica.owner.is_some();
        Self { version: version(false, has_concat_or_owner), size, size_deferred: false, ..self.clone() }
    }

    pub(super) fn read(bytes: &[u8]) -> Result<Self, String> {
        let spec: Self = serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
        if ![VERSION, VERSION_WITHOUT_SIZE, VERSION_OF_PARTS].contains(&spec.version) {
            return Err(format!("unsupported version {}", spec.version));
        }
        match &spec.blake3 {
            Some(hash) if parse_hash(hash).is_none() => Err(format!("'{hash}' is not a BLAKE3 hash")),
            None if spec.kind == TransferKind::Clone => Err("the clone has no expected hash".to_owned()),
            _ => Ok(spec),
        }
    }
}

fn version(size_deferred: bool, has_concat_or_owner: bool) -> u32 {
    match (has_concat_or_owner, size_deferred) {
        (true, _) => VERSION_OF_PARTS,
        (false, true) => VERSION_WITHOUT_SIZE,
        (false, false) => VERSION,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_proto::Generation;

    /// Written by version 0.1.0. Must stay readable.
    const WRITTEN_BY_0_1: &str = r#"{"version":1,"way":"upload","material":"m-0123456789","generation":7,"size":3,
        "name":"a.svs","media_type":"image/tiff","blake3":null,"created_at":"2026-11-22T10:00:00.000Z"}"#;

    #[test]
    fn a_spec_from_version_0_1_is_readable() {
        let spec = TransferSpec::read(WRITTEN_BY_0_1.as_bytes()).unwrap();
        assert_eq!((spec.kind, spec.replica.generation, spec.size), (TransferKind::Upload, Generation(7), 3));
    }

    #[test]
    fn parts_and_concatenations_use_a_newer_format_version() {
        let plain = TransferSpec::read(WRITTEN_BY_0_1.as_bytes()).unwrap();
        assert!(!plain.replica.is_final());
        for (concat, is_final) in [("partial", false), ("final;/v1/uploads/m-a", true)] {
            let mut spec = plain.clone();
            spec.replica.concat = Some(concat.to_owned());
            let spec = spec.with_size(3);
            let read = TransferSpec::read(&serde_json::to_vec(&spec).unwrap()).unwrap();
            assert_eq!((read.version, read.replica.is_final()), (VERSION_OF_PARTS, is_final));
        }
    }

    #[test]
    fn invalid_specs_are_rejected() {
        let newer = WRITTEN_BY_0_1.replace("\"version\":1", "\"version\":4");
        let hash = WRITTEN_BY_0_1.replace("null", "\"zz\"");
        let clone = WRITTEN_BY_0_1.replace("\"upload\"", "\"clone\"");
        for text in [newer, hash, clone, String::new()] {
            assert!(TransferSpec::read(text.as_bytes()).is_err(), "{text}");
        }
    }
}

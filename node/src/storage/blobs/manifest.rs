//! Metadata stored with each complete replica.

use super::{hash_tree::Leaf, replica_spec::ReplicaSpec};
use microtome_proto::Timestamp;
use serde::{Deserialize, Serialize};

/// File format version.
pub(crate) const MANIFEST_VERSION: u32 = 1;

/// Contents of `manifest.json`. It is written only after the file, leaves and spine are durable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Manifest {
    /// Always [`MANIFEST_VERSION`].
    pub(crate) version: u32,
    #[serde(flatten)]
    pub(crate) replica: ReplicaSpec,
    /// Size in bytes.
    pub(crate) size: u64,
    /// BLAKE3 hash as 64 hexadecimal digits.
    pub(crate) blake3: String,
    /// Creation time of the replica.
    pub(crate) created_at: Timestamp,
}

impl Manifest {
    /// Parses `manifest.json`.
    ///
    /// # Errors
    /// Returns a message if the file is malformed or has an unsupported version.
    pub(crate) fn read(bytes: &[u8]) -> Result<Self, String> {
        let manifest: Self = serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
        if manifest.version != MANIFEST_VERSION {
            return Err(format!("unsupported version {} (expected {MANIFEST_VERSION})", manifest.version));
        }
        manifest.root().ok_or_else(|| format!("'{}' is not a BLAKE3 hash", manifest.blake3))?;
        Ok(manifest)
    }

    /// The hash as bytes.
    pub(crate) fn root(&self) -> Option<Leaf> {
        parse_hash(&self.blake3)
    }
}

/// Parses a hash of 64 hexadecimal digits.
pub(crate) fn parse_hash(text: &str) -> Option<Leaf> {
    blake3::Hash::from_hex(text).ok().map(|hash| *hash.as_bytes())
}

/// Formats a hash in hexadecimal.
pub(crate) fn format_hash(hash: &Leaf) -> String {
    blake3::Hash::from_bytes(*hash).to_hex().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_proto::Generation;

    /// Written by version 0.1.0. Must stay readable.
    const WRITTEN_BY_0_1: &str = r#"{"version":1,"material":"m-0123456789","generation":7,"size":3,
        "blake3":"6437b3ac38465133ffb63b75273a8db548c558465d79db03fd359c6cd5bd9d85",
        "name":"a.svs","media_type":"image/tiff","created_at":"2026-11-22T10:00:00.000Z"}"#;

    #[test]
    fn a_manifest_from_version_0_1_is_readable() {
        let manifest = Manifest::read(WRITTEN_BY_0_1.as_bytes()).unwrap();
        assert_eq!(manifest.replica.generation, Generation(7));
        assert_eq!(manifest.root().as_ref(), Some(blake3::hash(b"abc").as_bytes()));
    }

    #[test]
    fn invalid_manifests_are_rejected() {
        let newer = WRITTEN_BY_0_1.replace("\"version\":1", "\"version\":2");
        let hash = WRITTEN_BY_0_1.replace("6437", "zzzz");
        for text in [newer.as_str(), hash.as_str(), "", "{}", "[1"] {
            assert!(Manifest::read(text.as_bytes()).is_err(), "{text}");
        }
    }
}

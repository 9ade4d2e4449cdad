//! The metadata entry that marks a file at the target as a copy: `replicated_from=CLUSTER/SPACE/MATERIAL`.
//!
//! Ties and identities say which file a copy follows. The entry does so for an unfinished upload, and for earlier versions.

use super::names::normalised;
use microtome_proto::{
    ClusterId,
    limits::{METADATA_ENTRIES_MAX, METADATA_LEN_MAX},
    material::Material,
    site::REPLICATED_FROM,
};
use std::collections::BTreeMap;

/// Marks the copies of one space.
pub(super) struct Marker {
    pub(super) prefix: String,
}

impl Marker {
    pub(super) fn new(cluster: &ClusterId, space: &str) -> Self {
        Self { prefix: format!("{cluster}/{}", normalised(space)) }
    }

    pub(super) fn naming(&self, original: &str) -> String {
        format!("{}/{original}", self.prefix)
    }

    /// Returns the metadata for a copy of `file`. It lacks the marker if that would exceed the limits.
    pub(super) fn metadata_for(&self, file: &Material) -> BTreeMap<String, String> {
        let mut metadata = file.terms.metadata.clone();
        metadata.insert(REPLICATED_FROM.to_owned(), self.naming(file.id.as_str()));
        let len: usize = metadata.iter().map(|(key, value)| key.len() + value.len()).sum();
        if metadata.len() > METADATA_ENTRIES_MAX || len > METADATA_LEN_MAX {
            metadata.remove(REPLICATED_FROM);
        }
        metadata
    }

    /// Returns the id of the original, if `copy` was replicated from this space.
    pub(super) fn original_of<'a>(&self, copy: &'a Material) -> Option<&'a str> {
        let (prefix, id) = copy.terms.metadata.get(REPLICATED_FROM)?.rsplit_once('/')?;
        (prefix == self.prefix).then_some(id)
    }
}

/// Returns a file's metadata without any marker.
pub(super) fn user_metadata(file: &Material) -> impl Iterator<Item = (&String, &String)> {
    file.terms.metadata.iter().filter(|(key, _)| *key != REPLICATED_FROM)
}

/// Returns the id of the file, in any cluster, of which `file` is a copy.
pub(super) fn copied_from(file: &Material) -> Option<&str> {
    Some(file.terms.metadata.get(REPLICATED_FROM)?.rsplit_once('/')?.1)
}

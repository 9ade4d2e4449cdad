//! What a material remembers of its file in a source.

use super::MaterialRecord;
use crate::data::encoding::tables::is_default;
use microtome_proto::{
    MaterialId, Timestamp,
    internal::sources::{ListedItem, NewFile},
    source::SourceFileState,
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceFile {
    /// Names the source, also after the material has left that space.
    pub space: String,
    pub item: ListedItem,
    pub state: SourceFileState,
    pub found_in: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verified_at: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier: Option<MaterialId>,
    /// Tells its content from others before it has a hash.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sample: Option<String>,
    /// Width and height of level 0, once it is hashed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub picture: Option<[u64; 2]>,
    /// Why its last read has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// Whether work depends on its hash.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_wanted: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub awaits_verdict: bool,
    /// The earlier slide of which a person has said that it is another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub differs_from: Option<MaterialId>,
}

/// Asks whether a file is an earlier slide.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Question {
    pub earlier: MaterialId,
    /// It names no file, because one may be erased.
    pub reason: String,
    /// Width and height of the file's level 0.
    pub picture: Option<[u64; 2]>,
    /// Set for a file that is not listed meanwhile.
    pub withheld: Option<NewFile>,
}

impl SourceFile {
    pub(crate) fn modified_at(&self) -> Option<Timestamp> {
        // A bucket has only the other time.
        let nanoseconds = [self.item.stamp.modified, self.item.stamp.changed].into_iter().find(|time| *time > 0)?;
        Some(Timestamp::from_millis(nanoseconds / 1_000_000))
    }
}

impl MaterialRecord {
    /// Says what has become of its file in a source, if that was its only copy.
    pub(crate) fn offline_state(&self) -> &'static str {
        match self.source.as_ref().map(|file| file.state) {
            Some(SourceFileState::Missing) if self.is_only_in_source() => "missing",
            Some(SourceFileState::Changed) if self.is_only_in_source() => "changed",
            _ => "",
        }
    }

    /// Its file in a source, if that was there at the last scan.
    pub fn present_source(&self) -> Option<&SourceFile> {
        self.source.as_deref().filter(|file| file.state == SourceFileState::Present && !self.is_deleted())
    }

    pub fn is_only_in_source(&self) -> bool {
        self.source.is_some() && self.verified().next().is_none() && self.verified_archive().is_none()
    }

    /// Stands for the bytes in ETags and digests. That of a file in a source stays when the file is hashed.
    pub fn content_tag(&self) -> String {
        if self.source.is_some() {
            return blake3::hash(format!("{} {}", self.sequence, self.created_at).as_bytes()).to_hex().to_string();
        }
        self.blake3.clone().unwrap_or_default()
    }
}

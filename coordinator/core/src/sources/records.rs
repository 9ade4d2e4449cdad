//! Sources, and what a material remembers of its file in one.

use crate::{
    materials::records::MaterialRecord,
    state::{key_encoding, tables::table},
};
use microtome_proto::{
    MaterialId, NodeId, Timestamp,
    internal::sources::{CheckPosition, KnownFile, ListedItem, SourcePlace},
    source::{SourceFileState, SourceScan, SourceTotals},
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceSettings {
    pub place: SourcePlace,
    /// For people.
    pub location: String,
    pub scan_every_s: u32,
    pub verify_every_s: u32,
    /// Empty means all.
    pub nodes: Vec<NodeId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceRecord {
    pub settings: SourceSettings,
    pub is_detached: bool,
    pub scans: Scans,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scans {
    pub requested: u64,
    /// The last request that accepts the loss of all files.
    pub accepting: u64,
    pub ended: u64,
    pub revision: String,
    pub landmarks: Vec<String>,
    pub last: Option<SourceScan>,
    pub last_changes: Option<SourceScan>,
}

impl Scans {
    pub fn failure(&self) -> Option<&String> {
        self.last.as_ref()?.failure.as_ref()
    }

    /// The last request that a scan has followed.
    pub(super) fn answered(&self) -> u64 {
        self.last.as_ref().map_or(0, |scan| scan.request)
    }

    pub(super) fn accepts_missing(&self) -> bool {
        self.accepting > self.answered()
    }
}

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
}

impl MaterialRecord {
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

table!(
    /// By space.
    Sources, 0x95, String => SourceRecord,
    |space| space.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    deleted_with: Space,
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);
table!(
    /// The materials of each source. A deleted one leaves what identifies its file, so that no scan brings it back.
    SourceFiles, 0x96, (String, MaterialId) => Option<KnownFile>,
    |key| [key_encoding::text(&key.0), key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (space, rest) = key_encoding::take_text(bytes)?;
        Some((space, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    deleted_with: Nothing("it outlasts its material, and goes with its source"),
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: OF_THIS_CLUSTER,
    erasure: No("it keeps a scan from bringing the file back, so the receipt names it"),
);
table!(
    /// Index: the present files of each source, in the order in which they are hashed.
    SourceChecks, 0x97, (String, CheckPosition) => (),
    |key| [key_encoding::text(&key.0), key.1.0.to_be_bytes().to_vec(), key_encoding::material(&key.1.1)].concat(),
    |bytes| {
        let (space, rest) = key_encoding::take_text(bytes)?;
        let (turn, rest) = rest.split_first_chunk()?;
        Some((space, (u64::from_be_bytes(*turn), key_encoding::exact(key_encoding::take_material(rest))?)))
    },
    index_of: Materials,
);
table!(
    /// By space.
    TotalsOfSources, 0x98, String => SourceTotals,
    |space| space.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    index_of: Materials,
);

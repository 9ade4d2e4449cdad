//! Sources, and what a material remembers of its file in one.

use crate::materials::records::Materials;
use crate::{
    materials::records::MaterialRecord,
    state::{
        key_encoding,
        tables::{is_default, table},
    },
};
use microtome_proto::{
    MaterialId, NodeId, Timestamp,
    internal::sources::{CheckPosition, KnownFile, ListedItem, NewFile, ScanNote, SourcePlace},
    source::{ScannedFiles, SourceFileState, SourceScan, SourceTotals},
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
    #[serde(default, skip_serializing_if = "is_default")]
    pub exclude: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub follows_links: bool,
    /// Each file gets it with its first hash.
    #[serde(default, skip_serializing_if = "is_default")]
    pub population: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceRecord {
    pub settings: SourceSettings,
    pub is_detached: bool,
    pub scans: Scans,
    /// The spaces that served folders within it before it did. It leaves those to them.
    #[serde(default, skip_serializing_if = "is_default")]
    pub nested: Vec<String>,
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
    /// See [`ScanOrder::outside_changes`](microtome_proto::internal::sources::ScanOrder::outside_changes).
    #[serde(default, skip_serializing_if = "is_default")]
    pub outside_changes: u64,
    /// The files that the present scan has missed, and whose copies have taken their place.
    #[serde(default, skip_serializing_if = "is_default")]
    pub moved_by_copying: ScannedFiles,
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
table!(
    /// Index: the files of all sources by their samples.
    SourceSamples, 0x99, (String, MaterialId) => (),
    |key| [key_encoding::text(&key.0), key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (sample, rest) = key_encoding::take_text(bytes)?;
        Some((sample, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: Materials,
);
table!(
    /// What scans have left out, and what people have had them ignore, by space and path.
    ScanNotes, 0x9a, (String, String) => ScanNote,
    |key| key_encoding::texts(&key.0, &key.1), |bytes| key_encoding::take_texts(bytes),
    deleted_with: Space,
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: OF_THIS_CLUSTER,
    erasure: No("it names files in the source, which an erasure does not reach"),
);
table!(
    /// By space and file. One that has settled itself stays until a scan ends.
    SourceQuestions, 0x9b, (String, MaterialId) => Question,
    |key| [key_encoding::text(&key.0), key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (space, rest) = key_encoding::take_text(bytes)?;
        Some((space, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    deleted_with: Space,
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: OF_THIS_CLUSTER,
    erasure: No("it names files in the source, which an erasure does not reach"),
);

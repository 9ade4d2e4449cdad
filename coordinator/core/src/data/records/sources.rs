//! Tables for sources and their files.

use crate::data::{
    encoding::{
        key_encoding,
        tables::{is_default, table},
    },
    records::materials::{Materials, source_file::Question},
};
use microtome_proto::{
    MaterialId, NodeId,
    internal::sources::{CheckPosition, KnownFile, ScanNote, SourcePlace},
    source::{ScannedFiles, SourceScan, SourceTotals},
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

    pub(crate) fn accepts_missing(&self) -> bool {
        self.accepting > self.answered()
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

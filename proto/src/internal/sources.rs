//! What nodes ask and tell the leader about sources.

#![allow(missing_docs, reason = "only what a name does not say is described")]

use super::Inspection;
use crate::{
    MaterialId,
    account::Confidential,
    intake::ScanReport,
    recovery::MaterialDescription,
    source::{SourceFileState, SourceScan},
    source_findings::FindingKind,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, ops::Not};

/// `POST /internal/v1/nodes/{id}/sources`. Each variant names its response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SourceCall {
    /// By space. Returns a list of [`SourceOrder`].
    Poll(BTreeMap<String, Reach>),
    /// Returns an [`OpenOrder`], if the node is to read this material from its source.
    Open(MaterialId),
    /// A read has found that the file is not as it was listed.
    Doubt(MaterialId),
    /// Why a read has failed, or that one has succeeded since.
    Read(MaterialId, Option<String>),
    /// From the keeper of this space's source.
    Upkeep(String, Upkeep),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Upkeep {
    /// Returns a [`ScanOrder`], if a scan is due.
    BeginScan {
        is_first: bool,
    },
    /// Returns a list of [`KnownFile`], which is empty at the end.
    Known {
        after: Option<MaterialId>,
    },
    /// Returns the next revision.
    Record {
        revision: String,
        changes: Vec<FileChange>,
    },
    EndScan {
        scan: Box<SourceScan>,
        landmarks: Vec<String>,
    },
    /// Returns a list of paths with their [`ScanNote`], which is empty at the end.
    Notes {
        after: Option<String>,
    },
    /// Returns a list of [`CheckPosition`] with [`SourceMaterial`].
    Due {
        task: FileTask,
        after: Option<CheckPosition>,
    },
    Checked(Vec<CheckedFile>),
    Sampled(Vec<SampledFile>),
}

/// What the keeper does with single files. No task waits for another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FileTask {
    Sample,
    /// Those that somebody uses or has worked on.
    HashWanted,
    /// The other unverified ones, and those whose last check is too old.
    Hash,
    /// Judges the quality of the scan.
    Judge,
    /// Reads those again whose last read has failed.
    Retry,
}

/// Orders the files that wait to be hashed.
pub type CheckPosition = (u64, MaterialId);

/// What a node sees of a source.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reach {
    pub problem: Option<String>,
    /// Whether it has one of the landmarks.
    pub is_familiar: bool,
    /// Why a file cannot be hashed.
    pub check_failure: Option<String>,
}

/// Nodes may have the same root at different paths.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourcePlace {
    pub root: String,
    pub folder: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceOrder {
    pub space: String,
    pub place: SourcePlace,
    /// Some paths from the last scan, by which the share is told from the folder that it is mounted on.
    pub landmarks: Vec<String>,
    /// Whether this node scans and hashes.
    pub is_keeper: bool,
    pub rules: ListingRules,
}

/// What belongs to a source.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListingRules {
    pub exclude: Vec<String>,
    pub follows_links: bool,
    /// The folders that other spaces serve, with those spaces.
    pub nested: BTreeMap<String, String>,
}

/// What a scan has found at a path that is no material's.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ScanNote {
    pub kind: FindingKind,
    pub reason: String,
}

impl ScanNote {
    pub fn new(kind: FindingKind, reason: impl Into<String>) -> Self {
        Self { kind, reason: reason.into() }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanOrder {
    pub request: u64,
    /// Changes with the known files, so that nothing is recorded from an outdated comparison.
    pub revision: String,
    pub accepts_missing: bool,
    /// Counts the changes that no scan has made. A listing that was compared before the last one must be compared again.
    #[serde(default)]
    pub outside_changes: u64,
}

/// What a listing says about a file, or about all files of a slide. Times are in nanoseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Stamp {
    pub size: u64,
    /// 0 in a bucket.
    pub modified: i64,
    /// The time that programs cannot set.
    pub changed: i64,
    /// In a bucket, a digest of the ETag.
    pub inode: u64,
}

impl Stamp {
    /// Whether one file seems to have become the other without being written to.
    pub const fn has_inode_of(&self, other: &Self) -> bool {
        self.inode == other.inode && self.size == other.size && self.modified == other.modified
    }
}

/// Stands for the empty name in a key such as `a//b`. No key has these bytes, because keys are UTF-8.
pub const EMPTY_NAME: &[u8] = b"\xff\xfe\xff";

/// Returns the bytes of a [path](ListedItem::path).
pub fn path_bytes(path: &str) -> Vec<u8> {
    let mut pieces = path.split('%');
    let mut bytes = pieces.next().unwrap_or_default().as_bytes().to_vec();
    for piece in pieces {
        let (digits, rest) = piece.split_at_checked(2).unwrap_or(("", piece));
        bytes.extend(u8::from_str_radix(digits, 16));
        bytes.extend(rest.as_bytes());
    }
    bytes
}

/// Like [`path_bytes`], with the empty names as they are in the key.
pub fn plain_path_bytes(path: &str) -> Vec<u8> {
    let bytes = path_bytes(path);
    let names = bytes.split(|byte| *byte == b'/').map(|name| if name == EMPTY_NAME { &[] } else { name });
    names.collect::<Vec<_>>().join(&b'/')
}

/// Returns a [path](ListedItem::path) for people.
pub fn shown_path(path: &str) -> String {
    String::from_utf8_lossy(&plain_path_bytes(path)).into_owned()
}

/// A file, or a slide of several.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ListedItem {
    /// Within the source. `%` and bytes that are not UTF-8 are percent-encoded.
    pub path: String,
    pub stamp: Stamp,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parts: Option<Box<ItemParts>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ItemParts {
    /// The files and folders beside the item's path, the main file first. A folder ends in `/`.
    pub names: Vec<String>,
    /// Their names in the slide's archive. They outlast a renaming, so that its hash does.
    pub archived_as: Vec<String>,
    /// Whether subfolders of those folders belong to it.
    pub is_deep: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownFile {
    pub material: MaterialId,
    pub item: ListedItem,
    pub state: SourceFileState,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blake3: Option<String>,
    /// See [`SampledFile::sample`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sample: Option<String>,
    /// The number of the scan that listed it first.
    pub found_in: u64,
    /// Whether anybody has added to its material, moved it or deleted it.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub has_work: bool,
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_deleted: bool,
    /// Whether somebody has deleted it, or moved it to the trash or out of the space.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_withdrawn: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FileChange {
    New(NewFile),
    Found {
        material: MaterialId,
        item: ListedItem,
        key: String,
        /// Whether its hash has yet to be compared.
        is_unsure: bool,
        /// Only in log entries of protocol 9: the material that the file became when it was copied, before its original was removed.
        copy: Option<MaterialId>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        sample: Option<String>,
    },
    /// New bytes in the place of a withdrawn file. They are not listed before a person has answered.
    Doubted(NewFile),
    /// The same without a question. Only log entries of protocol 9 have it.
    Withheld(ListedItem),
    Gone {
        material: MaterialId,
        state: SourceFileState,
        /// Whether nobody expects it back, so that only work keeps its material.
        #[serde(default, skip_serializing_if = "Not::not")]
        is_spent: bool,
    },
    /// Sets or removes the note on a path.
    Note(String, Option<ScanNote>),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewFile {
    pub item: ListedItem,
    pub key: String,
    pub size: u64,
    /// The material that has last had its path.
    pub earlier: Option<MaterialId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sample: Option<String>,
    /// Width and height of level 0, if a question may follow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub picture: Option<[u64; 2]>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceMaterial {
    pub material: MaterialId,
    pub item: ListedItem,
    pub size: u64,
    pub blake3: Option<String>,
    pub description: MaterialDescription,
    #[serde(default)]
    pub has_sample: bool,
    /// Whether its last read has failed.
    #[serde(default)]
    pub has_failed: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenOrder {
    pub space: String,
    pub file: SourceMaterial,
    /// The base URLs of the nodes that may have its hashes, and the ticket for them.
    pub peers: Vec<String>,
    pub ticket: Option<Confidential>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckedFile {
    pub material: MaterialId,
    /// The result is of no use if a scan has found another stamp meanwhile.
    pub stamp: Stamp,
    pub blake3: String,
    pub inspection: Option<Inspection>,
    pub scan: Option<ScanReport>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sample: Option<String>,
    /// Width and height of level 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub picture: Option<[u64; 2]>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SampledFile {
    pub material: MaterialId,
    pub stamp: Stamp,
    /// A digest of its size, both its ends and two pieces between them. It does not depend on any name.
    pub sample: String,
}

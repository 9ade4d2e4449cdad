//! What nodes ask and tell the leader about sources.

#![allow(missing_docs, reason = "only what a name does not say is described")]

use super::Inspection;
use crate::{
    MaterialId,
    account::Confidential,
    intake::ScanReport,
    recovery::MaterialDescription,
    source::{SourceFileState, SourceScan},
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
    /// Returns a list of [`CheckPosition`] with [`SourceMaterial`].
    Unchecked {
        are_wanted: bool,
        after: Option<CheckPosition>,
    },
    Checked(Vec<CheckedFile>),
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
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanOrder {
    pub request: u64,
    /// Changes with the known files, so that nothing is recorded from an outdated comparison.
    pub revision: String,
    pub accepts_missing: bool,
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
    /// The number of the scan that listed it first.
    pub found_in: u64,
    /// Whether anybody has added to its material, moved it or deleted it.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub has_work: bool,
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_annotated: bool,
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_deleted: bool,
    /// Whether somebody has deleted it, or moved it to the trash or out of the space.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_withdrawn: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FileChange {
    New {
        item: ListedItem,
        key: String,
        size: u64,
        earlier: Option<MaterialId>,
    },
    Found {
        material: MaterialId,
        item: ListedItem,
        key: String,
        /// Whether its hash has yet to be compared.
        is_unsure: bool,
        /// The material that the file became when it was copied, before its original was removed.
        copy: Option<MaterialId>,
    },
    /// New bytes in the place of a withdrawn file. They count as deleted.
    Withheld(ListedItem),
    Gone {
        material: MaterialId,
        state: SourceFileState,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceMaterial {
    pub material: MaterialId,
    pub item: ListedItem,
    pub size: u64,
    pub blake3: Option<String>,
    pub description: MaterialDescription,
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
}

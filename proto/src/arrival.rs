//! Where files came from, and what a sender may ask about them.

use crate::{
    CaseId, MaterialId, Timestamp,
    limits::{FILE_KEY_LEN_MAX, FILE_KEY_PATTERN, PAGE_ITEMS_MAX},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use unicode_normalization::UnicodeNormalization as _;

/// Where an upload came from. Its sender is the material's owner.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Arrival {
    /// The space that it was sent to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// Its key there, or else its path at the sender.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The AE title of a DICOM sender.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ae_title: Option<String>,
}

/// A file of a space, or one that the caller has sent there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ArrivedFile {
    /// Its key, or the key that it has left.
    pub key: String,
    /// Its material.
    pub material: MaterialId,
    /// Its length in bytes.
    pub size: u64,
    /// BLAKE3 of its bytes.
    pub blake3: String,
    /// Whether it has a verified copy. If not, send it again.
    pub is_present: bool,
    /// Whether it should have two copies, and has one. A sender should then keep its own.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_second_copy: bool,
    /// Whether it has left the space.
    pub has_left: bool,
    /// Whether the caller has sent it.
    pub is_own: bool,
    /// Whether it is still being compared with the upload that it continues.
    pub is_settling: bool,
    /// For a slide of several files, the files and folders that it was made from.
    pub parts: Vec<String>,
}

impl ArrivedFile {
    /// Returns an entry in which all flags are false.
    pub const fn new(key: String, material: MaterialId, size: u64, blake3: String) -> Self {
        Self {
            key,
            material,
            size,
            blake3,
            is_present: false,
            lacks_second_copy: false,
            has_left: false,
            is_own: false,
            is_settling: false,
            parts: Vec::new(),
        }
    }
}

/// A page of arrivals: first the files that are in the space, then those that have left.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct ArrivedFiles {
    /// The files.
    pub items: Vec<ArrivedFile>,
    /// Cursor of the next page. Absent on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<String>,
}

/// Says that a file has another path at its sender now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[serde(deny_unknown_fields)]
pub struct RenameFile {
    /// The key under which it was sent.
    #[schemars(length(min = 1, max = FILE_KEY_LEN_MAX), regex(pattern = FILE_KEY_PATTERN))]
    pub from: String,
    /// Its new key. If another file has that, both are kept.
    #[schemars(length(min = 1, max = FILE_KEY_LEN_MAX), regex(pattern = FILE_KEY_PATTERN))]
    pub to: String,
    /// BLAKE3 of its bytes.
    #[schemars(regex(pattern = "^[0-9A-Fa-f]{64}$"))]
    pub blake3: String,
}

impl RenameFile {
    /// Returns the request.
    pub const fn new(from: String, to: String, blake3: String) -> Self {
        Self { from, to, blake3 }
    }
}

/// Says that the original of a copy is in another case now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[serde(deny_unknown_fields)]
pub struct FollowOriginal {
    /// This cluster's copy of that case.
    pub case: CaseId,
    /// The copy's `placed_at` as the caller has seen it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placed_at: Option<Timestamp>,
    /// The new value of the copy's metadata entry `replicated_from`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replicated_from: Option<String>,
}

impl FollowOriginal {
    /// Returns the request for a copy that nobody has moved.
    pub const fn new(case: CaseId) -> Self {
        Self { case, placed_at: None, replicated_from: None }
    }
}

/// Uploads by their ids.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[serde(deny_unknown_fields)]
pub struct SentMaterials {
    /// At most 1,000.
    #[schemars(length(max = PAGE_ITEMS_MAX))]
    pub materials: Vec<MaterialId>,
}

/// Returns the path of the main file or the folder from which the key of a slide was made.
pub fn slide_path(key: &str) -> Option<&str> {
    [".slide.zip", ".zip", ".tar"].iter().find_map(|ending| key.strip_suffix(ending))
}

/// Returns, for each part of the slide under `key`, its own path in the space and its path in the slide's archive.
///
/// A slide that is one folder takes its name from the key. Files that name each other cannot be renamed, so they have
/// paths of their own only while the key is named after one of them.
pub fn part_paths<'a>(key: &str, parts: &'a [String]) -> Vec<(String, &'a str)> {
    let Some(path) = slide_path(key) else {
        return Vec::new();
    };
    let (folder, name) = path.split_at(path.rfind('/').map_or(0, |slash| slash + 1));
    match parts {
        _ if matches!(name, "" | "." | "..") => Vec::new(),
        [only] => vec![(path.nfc().collect(), only)],
        _ if parts.iter().any(|part| part.nfc().eq(name.nfc())) => {
            parts.iter().map(|part| (format!("{folder}{part}").nfc().collect(), part.as_str())).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns the own path in the space of a file in a slide's archive, given the slide's [`part_paths`].
pub fn own_path(parts: &[(String, &str)], file: &str) -> Option<String> {
    for (path, part) in parts {
        if let Some(rest) = file.strip_prefix(part)
            && (rest.is_empty() || rest.starts_with('/'))
        {
            return Some(format!("{path}{rest}"));
        }
    }
    None
}

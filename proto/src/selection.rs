//! Selections, which say which files are meant.

use crate::{MaterialId, columns::ColumnDescription, material::FullMaterial};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The files that the caller may read, and for which all given fields hold.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Selection {
    /// Only the files of this space.
    pub space: Option<String>,
    /// Only the files whose keys begin like this.
    pub prefix: Option<String>,
    /// Conditions such as `diagnosis in (ILC, IDC) and age >= 50`.
    pub filter: Option<String>,
    /// Says that the files are about to be changed or deleted. A filter with an empty value is then refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to_change: Option<bool>,
}

impl Selection {
    /// Each argument is the field of its name.
    pub const fn new(space: Option<String>, prefix: Option<String>, filter: Option<String>) -> Self {
        Self { space, prefix, filter, to_change: None }
    }
}

/// How `GET /v1/selection` arranges its files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct SelectionOrder {
    /// The column to sort by. Defaults to `path`. Empty cells come last.
    pub sort: Option<String>,
    /// Reverses the order.
    pub descending: Option<bool>,
    /// Begins the page a few files before this one, and lists only slides.
    pub around: Option<MaterialId>,
    /// Gives the cells as their columns are described, and adds the main figures of each file's results.
    pub described: Option<bool>,
}

/// A page of a selection.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct SelectionPage {
    /// The page's files.
    pub items: Vec<SelectionRow>,
    /// Number of files before this page.
    pub offset: u64,
    /// Number of files on all pages.
    pub total: u64,
    /// Number of slides among them.
    pub slides: u64,
    /// The columns that have values in the space, as filters name them.
    pub columns: Vec<String>,
    /// With `described`: how the attributes among them are read, as far as that is known.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub descriptions: Vec<ColumnDescription>,
    /// The first 1,000 folders directly below the prefix, with their numbers of selected files.
    pub folders: BTreeMap<String, u64>,
    /// Number of all such folders.
    pub folder_count: u64,
    /// What was left out, or could not be compared.
    pub notes: Vec<String>,
    /// Cursor of the next page. Absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<String>,
}

/// A selected file.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct SelectionRow {
    /// The file.
    pub material: FullMaterial,
    /// Its values by column, without empty ones.
    pub cells: BTreeMap<String, String>,
}

impl SelectionRow {
    /// Each argument is the field of its name.
    pub const fn new(material: FullMaterial, cells: BTreeMap<String, String>) -> Self {
        Self { material, cells }
    }
}

/// The later fields of a page of found materials.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct SearchAdditions {
    /// What the selection has left out, or could not compare. Absent without a selection.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub notes: Option<Vec<String>>,
}

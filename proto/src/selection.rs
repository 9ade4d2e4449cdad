//! Selections, which say which files are meant.

use crate::{BatchId, CaseId, MaterialId, columns::ColumnDescription, intake::DefectKind, material::Material};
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
    /// Whether `prefix` must end at a `/` or be a whole path. One that matches only within a name is then refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub whole_names: Option<bool>,
    /// Says that the files are about to be changed or deleted. A filter is then refused if it has an empty value, or takes
    /// files in several places that it does not name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to_change: Option<bool>,
    /// With `to_change`: the files may lie in any number of places.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub everywhere: Option<bool>,
    /// Says that both live files and those in the trash will be changed. Either list is then checked with the other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub with_trash: Option<bool>,
}

impl Selection {
    /// Each argument is the field of its name.
    pub const fn new(space: Option<String>, prefix: Option<String>, filter: Option<String>) -> Self {
        Self { space, prefix, filter, whole_names: None, to_change: None, everywhere: None, with_trash: None }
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
    /// Begins the page after so many files. A cursor, and a file that `around` finds, go first.
    pub offset: Option<u32>,
    /// Only the inputs of this batch's runs.
    pub batch: Option<BatchId>,
    /// Adds `values`, which sums up this column.
    pub values: Option<String>,
    /// Adds `points`, with the numbers in this column.
    pub plot: Option<String>,
    /// With `plot`: the column that gives each point its `x`.
    pub against: Option<String>,
    /// Lists up to 100,000 files in `brief`, instead of a few in `items`.
    pub brief: Option<bool>,
}

/// What a program needs to know of a selected file to change it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct BriefFile {
    /// Its identifier.
    pub id: MaterialId,
    /// Its space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// Its key, in Unicode's composed form.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// Its case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub case: Option<CaseId>,
    /// Whether a run has made it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_result: bool,
}

impl BriefFile {
    /// One in no place.
    pub const fn new(id: MaterialId) -> Self {
        Self { id, space: None, key: None, case: None, is_result: false }
    }
}

/// What all selected files have in one column.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ColumnValues {
    /// The 100 most frequent values, in natural order. Values that differ only in letter case are one.
    pub counts: Vec<ValueCount>,
    /// Number of different values.
    pub distinct: u64,
    /// Number of files without a value.
    pub empty: u64,
    /// Number of files whose value is a number.
    pub numbers: u64,
    /// The least of the numbers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub least: Option<f64>,
    /// The greatest of the numbers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub greatest: Option<f64>,
}

/// A value of a column.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ValueCount {
    /// As one of its files spells it.
    pub value: String,
    /// Number of files that have it.
    pub files: u64,
}

/// A slide in a plot.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct PlotPoint {
    /// The slide.
    pub material: MaterialId,
    /// Its path.
    pub path: String,
    /// Its number in the column `plot`.
    pub y: f64,
    /// Its value in the column `against`. Empty if it has none.
    pub x: String,
    /// That value, if it is a number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub x_number: Option<f64>,
}

impl PlotPoint {
    /// Each argument is the field of its name.
    pub const fn new(material: MaterialId, path: String, y: f64) -> Self {
        Self { material, path, y, x: String::new(), x_number: None }
    }
}

/// A page of a selection.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct SelectionPage {
    /// The page's files.
    pub items: Vec<SelectionRow>,
    /// With `brief`: the page's files.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub brief: Vec<BriefFile>,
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
    /// With `described`: the columns that have results.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub result_columns: Vec<String>,
    /// With `described` and a space: whether the caller may upload there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub may_upload: Option<bool>,
    /// With `described` and a space: whether the caller may analyse its files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub may_analyse: Option<bool>,
    /// The first 1,000 folders directly below the prefix, with their numbers of selected files.
    pub folders: BTreeMap<String, u64>,
    /// Number of all such folders.
    pub folder_count: u64,
    /// What was left out, or could not be compared.
    pub notes: Vec<String>,
    /// With `values`: what that column has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub values: Option<ColumnValues>,
    /// With `plot`: the slides that have a number there. More than 5,000 are refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub points: Option<Vec<PlotPoint>>,
    /// Cursor of the next page. Absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<String>,
}

/// A selected file.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct SelectionRow {
    /// The file.
    pub material: Material,
    /// Its values by column, without empty ones.
    pub cells: BTreeMap<String, String>,
    /// With `described`: whether the caller may change it and its attributes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub may_change: Option<bool>,
    /// With `described`: what the check of its scan has found.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub defects: Vec<DefectKind>,
}

impl SelectionRow {
    /// Each argument is the field of its name.
    pub const fn new(material: Material, cells: BTreeMap<String, String>) -> Self {
        Self { material, cells, may_change: None, defects: Vec::new() }
    }
}

//! Attaches the rows of a spreadsheet to files: `POST /v1/attributes/import`.

use crate::attributes::{AttributeChanges, Findings};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How to read a sheet. What is omitted is found out, and if that is unsure, the error asks for it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct AttachOptions {
    /// The column that names the slides.
    pub by: Option<String>,
    /// What that column has.
    #[serde(rename = "match")]
    pub match_kind: Option<MatchKind>,
    /// The slides' attribute that has the values of that column.
    pub attribute: Option<String>,
    /// Also looks for a column that matches as `start` or `attribute`. Version 0.8.0 cannot read such a report.
    pub any_key: Option<bool>,
    /// The sheet of a workbook.
    pub sheet: Option<String>,
    /// The row with the names of the columns, counted from 1.
    pub header_row: Option<u32>,
    /// How to read `03/04/2026`.
    pub dates: Option<DateOrder>,
    /// How to read `1,234` and `1.234`.
    pub decimal: Option<DecimalSign>,
    /// Columns whose text is never taken for dates or numbers, one on each line.
    pub text: Option<String>,
    /// Columns that are not attached, one on each line.
    pub omit: Option<String>,
    /// The columns that are attached, one on each line. By default all.
    pub only: Option<String>,
    /// The encoding of a text file that is not Unicode, such as `windows-1251`.
    pub encoding: Option<String>,
    /// Only reports.
    pub dry_run: Option<bool>,
    /// Stores the rest even if rows are ambiguous, or files cannot be changed.
    pub partial: Option<bool>,
}

/// What names a row's slides.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum MatchKind {
    /// The file's name, with or without its ending, and with as many of its folders as needed.
    #[default]
    Name,
    /// Like `name`, but a whole path goes before one that only ends so.
    Path,
    /// A barcode of the slide.
    Barcode,
    /// The number of a case, for all its slides.
    Case,
    /// A folder, for all slides below it.
    Folder,
    /// The start of names up to a separator, for all such slides.
    Start,
    /// The value of an attribute, for all slides that have it.
    Attribute,
}

/// The order in a date that ends with its year.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum DateOrder {
    /// Day, month, year.
    Dmy,
    /// Month, day, year.
    Mdy,
}

/// The sign before a number's fraction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum DecimalSign {
    /// `1.5`
    Point,
    /// `1,5`
    Comma,
}

/// What a sheet has changed, or would change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct AttachReport {
    /// Whether the files have the values now. If not, nothing was changed.
    pub stored: bool,
    /// The sheet's name. Empty for a text file.
    pub sheet: String,
    /// The row with the names of the columns.
    pub header_row: u32,
    /// The column that names the slides.
    pub by: String,
    /// What that column has.
    #[serde(rename = "match")]
    pub match_kind: MatchKind,
    /// The slides' attribute that has the values of that column.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attribute: Option<String>,
    /// The attributes.
    pub columns: Vec<String>,
    /// Rows that have their slides.
    pub matched: Findings,
    /// Rows that match no slide.
    pub unmatched: Findings,
    /// Rows that match several slides, or the same as another row with other values. They are left out.
    pub ambiguous: Findings,
    /// Selected slides that get no row.
    pub slides_without_row: Findings,
    /// What becomes of the matched files.
    pub changes: AttributeChanges,
    /// The columns in which earlier values give way.
    #[serde(default)]
    pub overwritten: Vec<OverwrittenColumn>,
    /// How the sheet was read, and what of it is left out.
    pub notes: Vec<String>,
}

/// What a sheet does to the earlier values of one attribute.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct OverwrittenColumn {
    /// The attribute.
    pub name: String,
    /// Values that give way to another.
    pub replaced: u64,
    /// Values that an empty cell removes.
    pub removed: u64,
    /// A few different changes, each with a file, its old value and its new one.
    pub examples: Vec<String>,
}

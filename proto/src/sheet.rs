//! Attaches the rows of a spreadsheet to files: `POST /v1/attributes/import`.

use crate::{
    Timestamp,
    attributes::{AttributeChanges, Findings},
    columns::ColumnDescription,
    text::one_line,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const EXAMPLES_MAX: usize = 3;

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
    /// Also looks for a column that matches as `start` or `attribute`.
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
    /// Columns that are stored as they are written, but may have any type, one on each line.
    pub verbatim: Option<String>,
    /// Each column lists the slides of one group. They get its title as the attribute of this name.
    pub lists: Option<String>,
    /// Columns that are not attached, one on each line.
    pub omit: Option<String>,
    /// The columns that are attached, one on each line. By default all that are not hidden.
    pub only: Option<String>,
    /// Takes only the rows that have this value in this column, written as `COLUMN=VALUE`.
    pub rows: Option<String>,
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
    /// How those with values are read from now on.
    #[serde(default)]
    pub descriptions: Vec<ColumnDescription>,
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

impl OverwrittenColumn {
    /// Counts the change of a file's value. An empty one is none.
    pub fn add(&mut self, path: &str, old: &str, new: &str) {
        if new.is_empty() {
            self.removed += 1;
        } else {
            self.replaced += 1;
        }
        if self.examples.len() == EXAMPLES_MAX {
            return;
        }
        let change = match (old, new) {
            ("", _) => format!(": '{new:.60}' returns"),
            (_, "") => format!(": '{old:.60}' is removed"),
            _ => format!(": '{old:.60}' becomes '{new:.60}'"),
        };
        let change = one_line(&change);
        if !self.examples.iter().any(|example| example.ends_with(&change)) {
            self.examples.push(one_line(path) + &change);
        }
    }
}

/// `POST /v1/attributes/undo`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct UndoSheet {
    /// Only reports.
    pub dry_run: bool,
    /// Refuses if the last sheet is no longer that of this report's `attached_at`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attached_at: Option<Timestamp>,
}

/// What undoing the last sheet has changed, or would change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct UndoReport {
    /// Whether the files have their earlier values again.
    pub stored: bool,
    /// When the sheet was attached.
    pub attached_at: Timestamp,
    /// Number of files that it has changed.
    pub files: u64,
    /// The columns in which its values give way.
    pub overwritten: Vec<OverwrittenColumn>,
    /// What stays as it is.
    pub notes: Vec<String>,
}

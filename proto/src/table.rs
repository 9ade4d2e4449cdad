//! The table that joins files with their attributes and results: `GET /v1/table`.

use crate::Problem;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Which results a table has. By default, the newest of each analysis.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct TableQuery {
    /// Only the results of this pipeline, as `NAME` or `NAME@VERSION`.
    pub pipeline: Option<String>,
    /// Instead of a selection, the files and results of these batches, separated by commas.
    pub batches: Option<String>,
    /// Gives attributes as their columns are described: with their type and position, and without the marks for missing
    /// values.
    pub described: Option<bool>,
    /// Of each pipeline only the newest version, under names without the version.
    pub newest: Option<bool>,
    /// A row for each mark that was drawn on the files, in place of their results.
    pub marks: Option<bool>,
}

/// Values by the [key](TableColumn::key) of their column. Attributes are always text here.
pub type TableRow = serde_json::Map<String, serde_json::Value>;

/// A line of the response. A table without its `end` is incomplete.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum TableLine {
    /// The part that is done, from 0 to 1.
    Progress(f64),
    /// A file, or one of its regions.
    Row(TableRow),
    /// The columns are known only now.
    End(TableEnd),
    /// The table has failed.
    Problem(Problem),
}

/// Describes the rows that came before it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TableEnd {
    /// In their order.
    pub columns: Vec<TableColumn>,
    /// What is left out, missing or failed.
    pub notes: Vec<String>,
}

/// A column of a table.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TableColumn {
    /// Its name in the rows.
    pub key: String,
    /// Its name for people. No other column has it.
    pub title: String,
    /// The narrowest type that holds all its values. That of a described attribute may not fit some, which a note counts.
    pub kind: ColumnKind,
    /// Whether its numbers are per cent.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_percent: bool,
    /// The value of the rows that lack it.
    pub otherwise: serde_json::Value,
}

/// The type of a column.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ColumnKind {
    /// True or false.
    Boolean,
    /// Whole numbers, without leading zeros.
    Integer,
    /// Any numbers.
    Number,
    /// Anything.
    #[default]
    Text,
    /// Such as `2026-01-31` or `2026-01-31 14:30:00`. Only a table with `described` has it.
    Date,
}

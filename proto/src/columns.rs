//! What the text in a column of attributes means: `POST /v1/columns`.

use jiff::civil::{Date, DateTime};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// These stand for a missing value wherever they occur. They come from spreadsheets, R, the GDC and TCGA's tables.
const SURE_MARKS: [&str; 19] = [
    "#N/A",
    "#REF!",
    "#VALUE!",
    "#DIV/0!",
    "#NAME?",
    "#NUM!",
    "#NULL!",
    "#NV",
    "N/A",
    "<NA>",
    "'--",
    "[Not Available]",
    "[Not Applicable]",
    "[Not Evaluated]",
    "[Not Submitted]",
    "[Unknown]",
    "[Discrepancy]",
    "[Pending]",
    "[Completed]",
];
/// Programs write these for any missing value. Among words they may still be words: `NA` is also North America.
pub const MARKS_OF_PROGRAMS: [&str; 3] = ["NA", "NaN", "NULL"];
/// For each of true and false, the words that a column of truth values may have.
const TRUTH_WORDS: [(bool, [&str; 9]); 2] = [
    (true, ["true", "wahr", "vrai", "yes", "ja", "y", "t", "1", "1.0"]),
    (false, ["false", "falsch", "faux", "no", "nein", "n", "f", "0", "0.0"]),
];

/// The type of an attribute's values.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ValueType {
    /// Anything, also ids that consist of digits.
    #[default]
    Text,
    /// Numbers, also with a percent sign.
    Number,
    /// True or false.
    Truth,
    /// A day, or a day with its time.
    Date,
}

/// How an attribute's values are read in one space, in one team's cases, or among one person's own files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ColumnDescription {
    /// The attribute.
    pub name: String,
    /// The type of its values.
    #[serde(rename = "type")]
    pub value_type: ValueType,
    /// The texts that stand for a missing value, in any letter case.
    pub missing: Vec<String>,
    /// The texts of which a person has said that they are values.
    pub words: Vec<String>,
    /// Whether a person has chosen the type. Otherwise each sheet with this column finds it anew.
    pub is_chosen: bool,
    /// Whether all its numbers are whole.
    pub is_whole: bool,
    /// Whether all its numbers have a percent sign.
    pub is_percent: bool,
}

impl ColumnDescription {
    /// Whether a stored text stands for no value.
    pub fn is_missing(&self, text: &str) -> bool {
        text.is_empty() || self.missing.iter().any(|mark| mark.eq_ignore_ascii_case(text))
    }

    /// Returns a stored text as tables have it: a number without its percent sign, and `yes` as `TRUE`.
    /// It is empty if the value is missing, and unchanged if it does not have the type.
    pub fn shown<'a>(&self, text: &'a str) -> &'a str {
        if self.is_missing(text) {
            return "";
        }
        match self.value_type {
            ValueType::Number if quantity(text).is_some() => text.trim_end_matches('%').trim_end(),
            ValueType::Truth => match truth(text) {
                Some(true) if !text.eq_ignore_ascii_case("true") => "TRUE",
                Some(false) if !text.eq_ignore_ascii_case("false") => "FALSE",
                _ => text,
            },
            _ => text,
        }
    }
}

impl ValueType {
    /// Whether a text can be read as this type.
    pub fn fits(self, text: &str) -> bool {
        match self {
            Self::Text => true,
            Self::Number => quantity(text).is_some(),
            Self::Truth => truth(text).is_some(),
            Self::Date => moment(text).is_some(),
        }
    }

    /// As in "is no number".
    pub const fn noun(self) -> &'static str {
        match self {
            Self::Text => "text",
            Self::Number => "number",
            Self::Truth => "truth value",
            Self::Date => "date",
        }
    }
}

/// Whether a text stands for a missing value in a column of any type. The GDC's `--` does, but beside `++` it is a score.
pub fn is_sure_mark(text: &str, column_has_scores: bool) -> bool {
    SURE_MARKS.iter().any(|mark| mark.eq_ignore_ascii_case(text)) || (text == "--" && !column_has_scores)
}

/// Whether a text is like `+`, `++` or `+/-`.
pub fn is_score(text: &str) -> bool {
    text.contains('+') && text.chars().all(|sign| "+-/()".contains(sign))
}

/// Returns the size of a text, also of `007` and `12%`.
pub fn quantity(text: &str) -> Option<f64> {
    let number: f64 = text.trim_end_matches('%').trim_end().parse().ok()?;
    if number.is_finite() { Some(number) } else { None }
}

/// Reads a word such as `False`, `yes` or `1`.
pub fn truth(text: &str) -> Option<bool> {
    for (value, words) in TRUTH_WORDS {
        if words.iter().any(|word| word.eq_ignore_ascii_case(text)) {
            return Some(value);
        }
    }
    None
}

/// Reads `2026-01-31`, also with a time behind it. A time with a zone is left alone, because the zone would be lost.
pub fn moment(text: &str) -> Option<DateTime> {
    let day: Date = text.get(..10).filter(|day| day.as_bytes()[4] == b'-')?.parse().ok()?;
    if text.len() == 10 {
        return Some(day.into());
    }
    if text[10..].contains(['+', '-', '[']) { None } else { text.parse().ok() }
}

/// `POST /v1/columns`. It applies in each place that has selected files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct CorrectColumns {
    /// The attributes. Without any, `missing` and `words` apply to all that have such a text.
    pub columns: Vec<String>,
    /// Their type from now on.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub value_type: Option<ValueType>,
    /// Texts that stand for a missing value from now on.
    pub missing: Vec<String>,
    /// Texts that are values from now on.
    pub words: Vec<String>,
    /// The position of the first among all attributes, counted from 1. The others follow it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub position: Option<u32>,
}

/// The descriptions after a correction.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct CorrectedColumns {
    /// Those of the corrected columns.
    pub descriptions: Vec<ColumnDescription>,
    /// What is doubtful in them.
    pub notes: Vec<String>,
}

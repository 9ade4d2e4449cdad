//! Entries, filters, exports and the verification of the audit log.

mod chain;
mod entry;
mod export;

pub use chain::{AuditHead, CHAIN_OLDER_ENTRIES, ChainVerifier, OlderEntries, Verification};
pub use entry::ChainedEntry;
pub use export::{ExportVerifier, ExportWriter};

use crate::{Timestamp, account::AuditEntry};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Selects the entries that match all given fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AuditFilter {
    /// Name or id of a user, or a token's subject.
    pub user: Option<String>,
    /// Id or name of the affected object, such as a material id, or a name or `SPACE/KEY` that a file has or had.
    pub object: Option<String>,
    /// An action, such as `view_material`.
    pub action: Option<String>,
    /// Only entries from this time on.
    pub from: Option<Timestamp>,
    /// Only entries before this time.
    pub before: Option<Timestamp>,
    /// Id or name of a case. Selects its entries, and those of every file that is or was in it.
    pub case: Option<String>,
}

/// What a page of the audit log says about the search itself.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct AuditRemarks {
    /// A sentence for each filter that can match nothing, such as a name that nothing has ever had. No entries then do not mean "nobody".
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unknown: Vec<String>,
    /// What the entries leave out, in sentences.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<String>,
    /// Whether the page is empty because the names are still being looked up. Go on with `next_cursor`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_preparing: bool,
}

/// One page of a list.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Page")]
pub struct AuditPage {
    /// The page's entries, in the list's own order.
    pub items: Vec<ChainedEntry>,
    /// Cursor of the next page. Absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<String>,
    /// What is known of the names in the search.
    #[serde(flatten)]
    pub remarks: AuditRemarks,
}

/// The file format of an export.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum AuditFormat {
    /// Comma-separated values in UTF-8, with a header line.
    Csv,
    /// One JSON object per line.
    Jsonl,
}

impl AuditFormat {
    /// Its file extension, and its name in a URL.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Csv => "csv",
            Self::Jsonl => "jsonl",
        }
    }

    /// The text before the first entry. Without the byte-order mark, Excel would not read CSV as UTF-8.
    pub const fn header(self) -> &'static str {
        match self {
            Self::Csv => "\u{feff}sequence,at,by,by_name,address,act,object,detail\r\n",
            Self::Jsonl => "",
        }
    }

    /// Formats an entry, with its line ending and without the hashes that [`ExportWriter`] adds.
    pub fn line(self, entry: &AuditEntry) -> String {
        let AuditEntry { sequence, at, by, by_name, address, act, object, detail } = entry;
        match self {
            Self::Csv => {
                let texts = [by, by_name, address, act, object, detail].map(|text| csv_field(text));
                format!("{sequence},{at},{}\r\n", texts.join(","))
            }
            Self::Jsonl => format!("{}\n", serde_json::json!(entry)),
        }
    }
}

/// Quotes a text. An apostrophe keeps spreadsheets from evaluating one that looks like a formula.
pub fn csv_field(text: &str) -> String {
    let apostrophe = if is_formula(text) { "'" } else { "" };
    // A writer for one cell, because a writer quotes all cells alike, and numbers and times have no quotes.
    let mut writer = csv::WriterBuilder::new()
        .quote_style(csv::QuoteStyle::Always)
        .buffer_capacity(text.len() + 8)
        .from_writer(Vec::new());
    // Writing to memory cannot fail.
    let _ = writer.write_record([format!("{apostrophe}{text}")]);
    String::from_utf8_lossy(&writer.into_inner().unwrap_or_default()).trim_end_matches('\n').to_owned()
}

/// Returns whether a spreadsheet would run this text.
pub fn is_formula(text: &str) -> bool {
    text.trim_start().starts_with(['=', '+', '-', '@'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_name_stays_text_in_a_spreadsheet() {
        assert_eq!(csv_field("a, \"b\"; c"), "\"a, \"\"b\"\"; c\"");
        for formula in ["=1+1", "+1", "-1", "@SUM(A1)", "\t=1"] {
            assert_eq!(csv_field(formula), format!("\"'{formula}\""));
        }
    }
}

//! Writes and verifies exports of the audit log.
//!
//! The log's own chain cannot show that an export has lost its newest entries, or any entry of a selection. So each
//! line also has a `line_hash` of its entry, of the line above, and of whether it is the last. A closing line would be
//! simpler, but programs expect an entry on every line.

use super::{AuditFormat, ChainVerifier, ChainedEntry, Verification, csv_field, is_formula};
use serde::{Deserialize, Serialize};

/// Without the byte-order mark, Excel would not read CSV as UTF-8.
const CSV_HEADER: &str = "\u{feff}sequence,at,by,by_name,address,act,object,detail,object_name,material,material_name,\
                          path,case,case_name,previous,hash,line_hash\r\n";
/// Prefixes of the line hashes of the whole log and of a selection.
const WHOLE: &str = "whole:";
const PART: &str = "part:";

#[derive(Serialize, Deserialize)]
struct Line {
    #[serde(flatten)]
    entry: ChainedEntry,
    line_hash: String,
}

fn line_hash(entry: &ChainedEntry, above: &str, whole_log: bool, is_last: bool) -> String {
    let (extent, end) = (if whole_log { WHOLE } else { PART }, if is_last { "last" } else { "" });
    extent.to_owned() + &entry.hash_with(&[&entry.compute_hash(), &entry.hash, above, extent, end])
}

/// Formats entries, newest first.
#[derive(Debug)]
pub struct ExportWriter {
    format: AuditFormat,
    whole_log: bool,
    above: String,
    /// Written once it is known whether it is the last.
    waiting: Option<ChainedEntry>,
}

impl ExportWriter {
    /// Starts an export of the whole log or of a selection.
    pub fn new(format: AuditFormat, whole_log: bool) -> Self {
        Self { format, whole_log, above: String::new(), waiting: None }
    }

    /// The text before the first entry.
    pub fn header(&self) -> &'static str {
        match self.format {
            AuditFormat::Csv => CSV_HEADER,
            AuditFormat::Jsonl => "",
        }
    }

    /// Returns the next part of the text. `is_end` says that no entries follow these.
    pub fn write(&mut self, entries: impl IntoIterator<Item = ChainedEntry>, is_end: bool) -> String {
        let mut text = String::new();
        for next in entries.into_iter().map(Some).chain(is_end.then_some(None)) {
            let Some(entry) = std::mem::replace(&mut self.waiting, next) else { continue };
            self.above = line_hash(&entry, &self.above, self.whole_log, self.waiting.is_none());
            text += &match self.format {
                AuditFormat::Csv => {
                    let texts = entry.texts().map(quote).join(",");
                    format!("{},{},{texts},{},{}\r\n", entry.sequence, entry.at, entry.hash, self.above)
                }
                AuditFormat::Jsonl => format!("{}\n", serde_json::json!(Line { entry, line_hash: self.above.clone() })),
            };
        }
        text
    }
}

/// Whether a text looks like a formula behind the apostrophe that [`csv_field`] adds.
fn is_escaped(text: &str) -> bool {
    text.starts_with('\'') && is_formula(text.trim_start_matches('\''))
}

/// Like [`csv_field`], but reversible.
fn quote(text: &str) -> String {
    if is_escaped(text) { csv_field(&format!("'{text}")) } else { csv_field(text) }
}

fn parse_csv(record: &str) -> Option<Line> {
    let mut records = csv::ReaderBuilder::new().has_headers(false).from_reader(record.as_bytes()).into_records();
    let record = records.next()?.ok()?;
    // A lone carriage return starts a row that a spreadsheet shows, and that no hash covers.
    if records.next().is_some() {
        return None;
    }
    let mut fields = record.iter().map(|text| &text[usize::from(is_escaped(text))..]);
    let mut object = serde_json::Map::new();
    object.insert("sequence".to_owned(), fields.next()?.parse::<u64>().ok()?.into());
    for column in CSV_HEADER.trim_end().split(',').skip(1) {
        object.insert(column.to_owned(), fields.next()?.into());
    }
    serde_json::from_value(object.into()).ok().filter(|_| fields.next().is_none())
}

/// Checks an export in either format, line by line.
#[derive(Debug)]
pub struct ExportVerifier {
    chain: ChainVerifier,
    is_csv: bool,
    lines: u64,
    /// The start of a CSV record that has a line break within quotes.
    record: String,
    is_in_quotes: bool,
    above: String,
    has_ended: bool,
}

impl ExportVerifier {
    /// Maximum length of an entry in an export, in bytes.
    pub const ENTRY_LEN_MAX: usize = 16 << 20;

    /// Starts to check an export that must contain entries with the given hashes.
    pub fn new(expected_hashes: Vec<String>) -> Self {
        let (chain, record, above) = (ChainVerifier::new(expected_hashes), String::new(), String::new());
        Self { chain, is_csv: false, lines: 0, record, is_in_quotes: false, above, has_ended: false }
    }

    /// Checks the next line, which includes its line ending. Returns `false` if the rest cannot be checked.
    pub fn add_line(&mut self, line: &str) -> bool {
        self.lines += 1;
        let number = self.lines;
        let [bare, header] = [line, CSV_HEADER].map(|text| text.trim_start_matches('\u{feff}').trim_end());
        if number == 1 && bare == header {
            self.is_csv = true;
            return true;
        }
        self.record += line;
        self.is_in_quotes ^= self.is_csv && line.matches('"').count() % 2 == 1;
        if self.is_in_quotes && self.record.len() < Self::ENTRY_LEN_MAX {
            return true;
        }
        let record = std::mem::take(&mut self.record);
        let parsed = match record.trim_end() {
            "" => return true,
            record if self.is_csv => parse_csv(record),
            record => serde_json::from_str(record).ok(),
        };
        let Some(Line { entry, line_hash: found }) = parsed else {
            self.record = record;
            return false;
        };
        if self.above.is_empty() {
            self.chain.result.whole_log = found.starts_with(WHOLE);
        }
        self.chain.add(&entry);
        let fits = |is_last| found == line_hash(&entry, &self.above, self.chain.result.whole_log, is_last);
        let is_followed = fits(false);
        if !is_followed && !fits(true) {
            self.chain.fault(format!("line {number} was changed or moved, or a line above it was removed"));
        }
        (self.above, self.has_ended) = (found, !is_followed);
        true
    }

    /// Checks that the file is complete.
    pub fn finish(mut self) -> Verification {
        let number = self.lines;
        if !self.record.is_empty() {
            self.chain.fault(format!(
                "line {number} is not an entry with hashes, and the rest was not checked: the file is damaged, is no \
                 export of the audit log, or was exported by a version without hashes"
            ));
            return self.chain.result;
        }
        if self.chain.result.entries == 0 {
            self.chain.fault("the file has no entries: all were removed, or none matched its filter".to_owned());
        } else if !self.has_ended {
            self.chain.fault(format!("lines after line {number} are missing"));
        }
        self.chain.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a chain with these details, newest first.
    fn log(details: &[&str]) -> Vec<ChainedEntry> {
        let mut entries: Vec<ChainedEntry> = Vec::new();
        for (sequence, detail) in (1..).zip(details) {
            let previous = entries.first().map(|entry| entry.hash.clone()).unwrap_or_default();
            let (by_name, detail) = ("ada L".to_owned(), (*detail).to_owned());
            let entry = ChainedEntry { sequence, by_name, detail, previous, ..ChainedEntry::default() };
            entries.insert(0, ChainedEntry { hash: entry.compute_hash(), ..entry });
        }
        entries
    }

    fn export(format: AuditFormat, whole_log: bool, entries: Vec<ChainedEntry>) -> Vec<String> {
        let mut writer = ExportWriter::new(format, whole_log);
        let text = writer.header().to_owned() + &writer.write(entries, false) + &writer.write([], true);
        text.split_inclusive('\n').map(str::to_owned).collect()
    }

    fn faults(lines: &[String]) -> Vec<String> {
        let mut verifier = ExportVerifier::new(Vec::new());
        let _ = lines.iter().all(|line| verifier.add_line(line));
        verifier.finish().faults
    }

    #[test]
    fn any_text_survives_an_export() {
        let entries = log(&["=1", "'=1", "''=1", "'a", " -1", "' +", "a,\"b\"\r\n\nc", "\"", "", "Ä\u{feff}\0"]);
        for format in [AuditFormat::Csv, AuditFormat::Jsonl] {
            assert_eq!(faults(&export(format, true, entries.clone())), [""; 0]);
        }
    }

    #[test]
    fn csv_quotes_every_text_and_nothing_else() {
        let entries = log(&["=\"7\",\n8"]);
        let hash = entries[0].hash.clone();
        let line = export(AuditFormat::Csv, true, entries)[1..].concat();
        let texts = "\"\",\"ada L\",\"\",\"\",\"\",\"'=\"\"7\"\",\n8\",\"\",\"\",\"\",\"\",\"\",\"\",\"\"";
        assert!(line.starts_with(&format!("1,1970-01-01T00:00:00.000Z,{texts},{hash},whole:")), "{line}");
        assert!(line.ends_with("\r\n"), "{line}");
    }

    #[test]
    fn a_row_behind_a_lone_carriage_return_is_found() {
        let mut lines = export(AuditFormat::Csv, true, log(&["x"]));
        lines[1] = lines[1].replace("\r\n", "\r2,added\r\n");
        assert!(faults(&lines)[0].starts_with("line 2 is not an entry"));
    }

    #[test]
    fn every_changed_removed_repeated_or_moved_line_is_found_also_in_a_selection() {
        for (format, step) in
            [(AuditFormat::Csv, 1), (AuditFormat::Csv, 2), (AuditFormat::Jsonl, 1), (AuditFormat::Jsonl, 2)]
        {
            let lines = export(format, step == 1, log(&["x"; 6]).into_iter().step_by(step).collect());
            assert_eq!(faults(&lines), [""; 0]);
            let edits: [fn(&mut Vec<String>, usize); 5] = [
                |lines, at| lines[at] = lines[at].replace("ada L", "eve").replace("by,", "to,"),
                |lines, at| drop(lines.remove(at)),
                |lines, at| lines.truncate(at),
                |lines, at| lines.insert(at, lines[at].clone()),
                |lines, at| lines.swap(at, at.abs_diff(1)),
            ];
            for (edit, at) in edits.iter().flat_map(|edit| (0..lines.len()).map(move |at| (edit, at))) {
                let mut edited = lines.clone();
                edit(&mut edited, at);
                assert!(!faults(&edited).is_empty(), "{edited:#?}");
            }
        }
    }

    #[test]
    fn an_intact_export_of_a_damaged_log_fails() {
        let mut entries = log(&["x"; 3]);
        entries.remove(1);
        assert_eq!(faults(&export(AuditFormat::Csv, true, entries)), ["entries between 1 and 3 are missing"]);
    }
}

//! Reads CSV and TSV, whatever their encoding and separator.

use crate::grid::{Grid, MARGIN, Row};
use encoding_rs::{Encoding, WINDOWS_1252};

/// Of equally good ones the last is taken, because commas also occur in numbers and names.
const SEPARATORS: [u8; 4] = *b"|,;\t";
/// The reader takes all that follows an open quote for one cell. This last line shows whether that has happened.
const LAST_LINE: &str = "\0";

pub(crate) fn read(bytes: Vec<u8>, encoding: Option<&str>) -> Result<Grid, String> {
    let mut grid = Grid::default();
    let mut text = decode(&bytes, encoding, &mut grid.notes)?;
    // A large file is in memory only once.
    drop(bytes);
    if text.contains(LAST_LINE) {
        return Err(
            "it is no CSV, TSV or XLSX file, or is UTF-16 without a byte-order mark: save it as XLSX, or as CSV UTF-8"
                .to_owned(),
        );
    }
    if text.contains('\r') {
        text = text.replace("\r\n", "\n").replace('\r', "\n");
    }
    let separator = match text.as_bytes() {
        [b's', b'e', b'p', b'=', stated, b'\n', ..] => *stated,
        _ => SEPARATORS.into_iter().max_by_key(|separator| regularity(&text, *separator)).unwrap_or(b','),
    };
    grid.separator = Some(separator);
    grid.has_open_end = !text.ends_with('\n');
    text.reserve_exact(2);
    text.extend(["\n", LAST_LINE]);
    let mut number = 0;
    for record in records(&text, separator) {
        let record = record.map_err(|error| format!("it cannot be read as CSV: {error}"))?;
        let start = record.position().map_or(0, |position| position.byte() as usize);
        // The reader skips empty lines, and a spreadsheet counts them.
        number += 1 + text[start..].bytes().take_while(|byte| *byte == b'\n').count() as u32;
        if &record[0] == LAST_LINE {
            break;
        }
        let mut row = Row::new(number);
        for (column, cell) in record.iter().enumerate() {
            if cell.ends_with(LAST_LINE) {
                return Err(format!(
                    "cell {} begins with a quote that is never closed: remove that",
                    row.address(column)
                ));
            }
            // Exports put an apostrophe before text that a spreadsheet would run.
            match cell.strip_prefix('\'') {
                Some(guarded) if microtome_proto::audit::is_formula(guarded) => row.set(column, guarded, false)?,
                _ => row.set(column, cell, false)?,
            }
        }
        let breaks = record.as_slice().matches('\n').count();
        if breaks > 0 {
            let lines: Vec<_> = text[start..].trim_start_matches('\n').lines().take(breaks + 1).collect();
            if lines.iter().take(2).all(|line| line.split(char::from(separator)).count() == record.len()) {
                grid.rows_of_several_lines.push((number, lines.join("\n")));
            }
        }
        grid.push(row)?;
        grid.field_counts.resize(grid.rows.len(), record.len());
    }
    Ok(grid)
}

fn records(text: &str, separator: u8) -> csv::StringRecordsIntoIter<&[u8]> {
    csv::ReaderBuilder::new()
        .delimiter(separator)
        .has_headers(false)
        .flexible(true)
        .from_reader(text.as_bytes())
        .into_records()
}

/// Returns how many of the first rows the separator splits.
fn regularity(text: &str, separator: u8) -> usize {
    let start = &text[..text.floor_char_boundary(1 << 20)];
    let counts: Vec<_> = records(start, separator)
        .take(4 * MARGIN)
        .flatten()
        .map(|record| record.len())
        .filter(|count| *count > 1)
        .collect();
    // Those with the usual number of fields count twice.
    counts.len() + counts.iter().map(|count| counts.iter().filter(|other| *other == count).count()).max().unwrap_or(0)
}

fn decode(bytes: &[u8], label: Option<&str>, notes: &mut Vec<String>) -> Result<String, String> {
    if let Some(label) = label {
        let encoding = Encoding::for_label(label.as_bytes())
            .ok_or_else(|| format!("there is no encoding '{label:.40}': write it like windows-1250"))?;
        let (text, _, has_errors) = encoding.decode(bytes);
        return if has_errors { Err(format!("it is not in the encoding {label}")) } else { Ok(text.into_owned()) };
    }
    let (text, encoding, has_errors) = microtome_text::decode_file(bytes);
    if has_errors {
        return Err(format!(
            "it begins as {}, but does not go on so: save it as XLSX, or as CSV UTF-8",
            encoding.name()
        ));
    }
    if encoding == WINDOWS_1252 {
        notes.push(note_on_code_page(bytes, &text)?);
    }
    Ok(text.into_owned())
}

/// Says that the file is read as Windows-1252, or refuses it if that gives nonsense.
fn note_on_code_page(bytes: &[u8], text: &str) -> Result<String, String> {
    let mut words = text.split(|letter: char| letter.is_ascii() && !letter.is_ascii_alphanumeric());
    let example = words.find(|word| !word.is_ascii()).unwrap_or_default();
    // Western languages have no such runs of special letters, and the encoding has no such controls.
    let is_foreign = bytes.split(u8::is_ascii).any(|run| run.len() >= 4)
        || text.contains(|letter| ('\u{80}'..='\u{9f}').contains(&letter));
    if is_foreign && !bytes.contains(&0) {
        return Err(format!(
            "its encoding is unknown, and gives words like '{example:.20}': save it as XLSX, or give --encoding, such as windows-1251, shift_jis or gbk"
        ));
    }
    Ok(format!("the file is read as Windows-1252: if '{example:.40}' looks wrong, give --encoding"))
}

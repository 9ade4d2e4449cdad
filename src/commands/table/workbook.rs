//! Writes a table as XLSX. Unlike CSV, that tells a spreadsheet program which cells are text.

use crate::{commands::table::SpooledTable, terminal::note};
use anyhow::{Context as _, ensure};
use microtome_proto::{
    columns::{moment, quantity, truth},
    table::{ColumnKind, TableColumn},
};
use rust_xlsxwriter::{ExcelDateTime, Format, Workbook, Worksheet, XlsxError};
use serde_json::Value;
use std::path::Path;

/// Excel's limit, without the header.
const ROWS_MAX: u64 = (1 << 20) - 1;
/// In letters.
const WIDTH_MIN: usize = 12;
const WIDTH_MAX: usize = 40;
/// Spreadsheet programs disagree about earlier days.
const FIRST_YEAR: i16 = 1901;

struct Formats {
    /// What somebody types into such a cell stays text too.
    text: Format,
    percent: Format,
    day: Format,
    time: Format,
}

pub(super) fn write(path: &Path, table: &SpooledTable) -> anyhow::Result<()> {
    ensure!(
        table.len <= ROWS_MAX,
        "a workbook takes {ROWS_MAX} rows, and the table has {}: write .parquet or .csv",
        table.len
    );
    let bold = Format::new().set_bold();
    let formats = Formats {
        text: Format::new().set_num_format("@"),
        percent: Format::new().set_num_format("0.0#%"),
        day: Format::new().set_num_format("yyyy-mm-dd"),
        time: Format::new().set_num_format("yyyy-mm-dd hh:mm:ss"),
    };
    let mut book = Workbook::new();
    let sheet = book.add_worksheet_with_low_memory()?;
    sheet.set_freeze_panes(1, 0)?;
    for (position, column) in (0..).zip(&table.columns) {
        let is_name = matches!(column.key.as_str(), "path" | "name");
        // A date that does not fit is shown as ###.
        let narrowest = if column.kind == ColumnKind::Date { "2026-01-31 14:30:00".len() } else { WIDTH_MIN };
        let width = if is_name { WIDTH_MAX } else { column.title.len().clamp(narrowest, WIDTH_MAX) + 2 };
        sheet.set_column_width(position, width as f64)?;
        sheet.write_string_with_format(0, position, &column.title, &bold)?;
    }
    for (line, row) in (1..).zip(table.rows()) {
        for ((position, column), value) in (0..).zip(&table.columns).zip(row?) {
            write_cell(sheet, (line, position), &value, column, &formats).with_context(|| {
                format!("'{}' does not fit into row {}: write .parquet or .csv", column.title, line + 1)
            })?;
        }
    }
    if let Some(column) = table.columns.iter().find(|column| column.is_percent) {
        note(&format!("a workbook keeps 12% as 0.12, as in '{}'. Filters, CSV and Parquet have 12", column.title));
    }
    Ok(book.save(path)?)
}

fn write_cell(
    sheet: &mut Worksheet,
    (line, position): (u32, u16),
    value: &Value,
    column: &TableColumn,
    formats: &Formats,
) -> Result<(), XlsxError> {
    let text = match value {
        Value::Null => return Ok(()),
        Value::Bool(is_true) => return sheet.write_boolean(line, position, *is_true).map(drop),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    match column.kind {
        ColumnKind::Integer | ColumnKind::Number if let Some(number) = quantity(&text) => {
            if column.is_percent {
                sheet.write_number_with_format(line, position, number / 100.0, &formats.percent)?
            } else {
                sheet.write_number(line, position, number)?
            }
        }
        ColumnKind::Boolean if let Some(is_true) = truth(&text) => sheet.write_boolean(line, position, is_true)?,
        ColumnKind::Date if let Some(time) = moment(&text).filter(|time| time.year() >= FIRST_YEAR) => {
            let written = ExcelDateTime::parse_from_str(&time.strftime("%FT%T").to_string())?;
            let format = if time == time.start_of_day() { &formats.day } else { &formats.time };
            sheet.write_datetime_with_format(line, position, written, format)?
        }
        _ => sheet.write_string_with_format(line, position, text, &formats.text)?,
    };
    Ok(())
}

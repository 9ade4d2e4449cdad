//! Writes a table as XLSX. Unlike CSV, that tells a spreadsheet program which cells are text.

use crate::commands::table::SpooledTable;
use anyhow::{Context as _, ensure};
use microtome_proto::table::ColumnKind;
use rust_xlsxwriter::{Format, Workbook, Worksheet, XlsxError};
use serde_json::Value;
use std::path::Path;

/// Excel's limit, without the header.
const ROWS_MAX: u64 = (1 << 20) - 1;
/// In letters.
const WIDTH_MIN: usize = 12;
const WIDTH_MAX: usize = 40;

pub(super) fn write(path: &Path, table: &SpooledTable) -> anyhow::Result<()> {
    ensure!(
        table.len <= ROWS_MAX,
        "a workbook takes {ROWS_MAX} rows, and the table has {}: write .parquet or .csv",
        table.len
    );
    let bold = Format::new().set_bold();
    // What somebody types into such a cell stays text too.
    let as_text = Format::new().set_num_format("@");
    let mut book = Workbook::new();
    let sheet = book.add_worksheet_with_low_memory();
    sheet.set_freeze_panes(1, 0)?;
    for (position, column) in (0..).zip(&table.columns) {
        let is_name = matches!(column.key.as_str(), "path" | "name");
        let width = if is_name { WIDTH_MAX } else { column.title.len().clamp(WIDTH_MIN, WIDTH_MAX) + 2 };
        sheet.set_column_width(position, width as f64)?;
        sheet.write_string_with_format(0, position, &column.title, &bold)?;
    }
    for (line, row) in (1..).zip(table.rows()) {
        for ((position, column), value) in (0..).zip(&table.columns).zip(row?) {
            write_cell(sheet, (line, position), &value, column.kind, &as_text).with_context(|| {
                format!("'{}' does not fit into row {}: write .parquet or .csv", column.title, line + 1)
            })?;
        }
    }
    Ok(book.save(path)?)
}

fn write_cell(
    sheet: &mut Worksheet,
    (line, position): (u32, u16),
    value: &Value,
    kind: ColumnKind,
    as_text: &Format,
) -> Result<(), XlsxError> {
    let text = match value {
        Value::Null => return Ok(()),
        Value::Bool(is_true) => return sheet.write_boolean(line, position, *is_true).map(drop),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    if matches!(kind, ColumnKind::Integer | ColumnKind::Number)
        && let Ok(number) = text.parse::<f64>()
    {
        sheet.write_number(line, position, number)?;
    } else {
        sheet.write_string_with_format(line, position, text, as_text)?;
    }
    Ok(())
}

//! `table` and `batches table`: files, attributes and results as CSV, XLSX, Parquet or JSON.

mod parquet_file;
mod spooled;
mod workbook;

use self::spooled::SpooledTable;
use crate::{
    commands::{
        Context,
        arguments::selection::{NO_MATCH, SelectionArgs},
    },
    terminal::{note, pluralise},
};
use anyhow::Context as _;
use clap::Args;
use microtome_proto::{
    BatchId,
    audit::{csv_field, is_formula},
    selection::Selection,
    table::TableQuery,
};
use serde_json::Value;
use std::{
    fs::File,
    io::{BufWriter, Write as _},
    path::{Path, PathBuf},
};

#[derive(Debug, Args)]
pub(crate) struct TableArgs {
    #[command(flatten)]
    selection: SelectionArgs,
    /// Only the results of this pipeline
    #[arg(long, value_name = "NAME")]
    pipeline: Option<String>,
    /// Of each pipeline only the newest version, under names without the version
    #[arg(long)]
    newest: bool,
    /// A row for each mark that was drawn on the slides, in place of their results
    #[arg(long, conflicts_with_all = ["pipeline", "newest"])]
    marks: bool,
    /// Write a .csv, .xlsx or .parquet file instead of printing CSV
    #[arg(short, long, value_name = "FILE", value_parser = parse_output)]
    output: Option<PathBuf>,
}

fn parse_output(text: &str) -> Result<PathBuf, &'static str> {
    let path = PathBuf::from(text);
    if ["csv", "xlsx", "parquet"].iter().any(|ending| has_ending(&path, ending)) {
        Ok(path)
    } else {
        Err("it must end in .csv, .xlsx or .parquet")
    }
}

fn has_ending(path: &Path, ending: &str) -> bool {
    path.extension().is_some_and(|own| own.eq_ignore_ascii_case(ending))
}

pub(super) async fn run(context: &Context, options: TableArgs) -> anyhow::Result<()> {
    let mut query = TableQuery::default();
    query.pipeline = options.pipeline;
    query.newest = options.newest.then_some(true);
    query.marks = options.marks.then_some(true);
    query.described = described(context, options.output.as_deref());
    let table = SpooledTable::fetch(context, &options.selection.to_request(), &query).await?;
    if table.len == 0 && !options.marks {
        note(NO_MATCH);
    }
    let Some(path) = options.output else { return print(context, &table) };
    let written = if has_ending(&path, "csv") {
        save_csv(&path, &table)
    } else if has_ending(&path, "xlsx") {
        workbook::write(&path, &table)
    } else {
        parquet_file::write(&path, &table)
    };
    written.with_context(|| format!("cannot write {}", path.display()))?;
    let summary = serde_json::json!({ "path": path, "rows": table.len });
    context.terminal.record_or_line(&summary, &format!("{} in {}", pluralise(table.len, "row", "rows"), path.display()))
}

pub(super) async fn of_batches(context: &Context, batches: &[BatchId], parquet: Option<&Path>) -> anyhow::Result<()> {
    let mut query = TableQuery::default();
    query.batches = Some(batches.iter().map(BatchId::as_str).collect::<Vec<_>>().join(","));
    query.described = described(context, parquet);
    let table = SpooledTable::fetch(context, &Selection::default(), &query).await?;
    let Some(path) = parquet else { return print(context, &table) };
    parquet_file::write(path, &table).with_context(|| format!("cannot write {}", path.display()))
}

/// Programs that read `--json` get attributes as the text that was typed.
const fn described(context: &Context, file: Option<&Path>) -> Option<bool> {
    if context.terminal.json && file.is_none() { None } else { Some(true) }
}

fn print(context: &Context, table: &SpooledTable) -> anyhow::Result<()> {
    if !context.terminal.json {
        return write_csv(table, |line| context.terminal.data(line));
    }
    context.terminal.document(&table.objects()?)
}

fn save_csv(path: &Path, table: &SpooledTable) -> anyhow::Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    // Without it, Excel takes the file for one in its country's encoding.
    file.write_all(microtome_proto::text::UTF8_MARK)?;
    write_csv(table, |line| Ok(writeln!(file, "{line}")?))?;
    Ok(file.flush()?)
}

fn write_csv(table: &SpooledTable, mut write_line: impl FnMut(&str) -> anyhow::Result<()>) -> anyhow::Result<()> {
    let titles: Vec<_> = table.columns.iter().map(|column| csv_field(&column.title)).collect();
    write_line(&titles.join(","))?;
    let mut guarded = 0;
    for row in table.rows() {
        let row = row?;
        guarded += row.iter().filter(|value| value.as_str().is_some_and(needs_apostrophe)).count();
        let fields: Vec<_> = row.into_iter().map(csv_value).collect();
        write_line(&fields.join(","))?;
    }
    if guarded > 0 {
        note(&format!(
            "texts such as + that have an apostrophe in front, lest a spreadsheet run them: {guarded}. XLSX and Parquet have none"
        ));
    }
    Ok(())
}

fn is_negative_number(text: &str) -> bool {
    text.starts_with('-') && text.parse::<serde_json::Number>().is_ok()
}

fn needs_apostrophe(text: &str) -> bool {
    is_formula(text) && !is_negative_number(text)
}

fn csv_value(value: Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) if is_negative_number(&text) => text,
        Value::String(text) => csv_field(&text),
        Value::Number(_) | Value::Bool(_) => value.to_string(),
        _ => csv_field(&value.to_string()),
    }
}

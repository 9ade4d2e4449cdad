//! `materials columns`: shows and corrects how attributes are read.

use crate::{
    commands::{Context, arguments::selection::ChangeArgs, materials::find::parse_variant},
    terminal::{name_of, note},
};
use anyhow::ensure;
use clap::{ArgGroup, Args};
use comfy_table::Cell;
use microtome_proto::{
    attributes::comparable,
    columns::{ColumnDescription, CorrectColumns, CorrectedColumns, ValueType},
    page::PageQuery,
    selection::SelectionOrder,
};

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("slides").args(["space", "filter"]).required(true).multiple(true)))]
pub(crate) struct ColumnsArgs {
    /// The attributes; by default all
    #[arg(value_name = "COLUMN")]
    columns: Vec<String>,
    #[command(flatten)]
    files: ChangeArgs,
    /// Their type from now on: text, number, truth or date
    #[arg(long = "type", value_name = "TYPE", requires = "columns", value_parser = parse_variant::<ValueType>)]
    value_type: Option<ValueType>,
    /// A text that stands for a missing value, such as NA or -999; can be repeated
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    missing: Vec<String>,
    /// A text that is a value after all; can be repeated
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    not_missing: Vec<String>,
    /// Move them to this position among the attributes, counted from 1
    #[arg(long, value_name = "N", requires = "columns")]
    position: Option<u32>,
}

pub(super) async fn run(context: &Context, args: ColumnsArgs) -> anyhow::Result<()> {
    let mut request = CorrectColumns::default();
    request.value_type = args.value_type;
    request.missing.clone_from(&args.missing);
    request.words.clone_from(&args.not_missing);
    request.position = args.position;
    let found = if request == CorrectColumns::default() {
        list(context, &args).await?
    } else {
        request.columns = args.columns;
        context.client.correct_columns(&args.files.to_request()?, &request).await?
    };
    found.notes.iter().for_each(|text| note(text));
    if context.terminal.json {
        return context.terminal.document(&found);
    }
    let row = |column: &ColumnDescription| {
        let chosen = if column.is_chosen { ", as chosen" } else { "" };
        [column.name.clone(), type_of(column) + chosen, column.missing.join(", ")].map(Cell::new).to_vec()
    };
    context.terminal.table(&["COLUMN", "TYPE", "MISSING VALUES"], found.descriptions.iter().map(row).collect(), &[])
}

async fn list(context: &Context, args: &ColumnsArgs) -> anyhow::Result<CorrectedColumns> {
    let mut order = SelectionOrder::default();
    order.described = Some(true);
    let query = PageQuery { limit: Some(1), cursor: None };
    let page = context.client.arranged_selection(&args.files.selection.to_request(), &order, &query).await?;
    let mut found = CorrectedColumns::default();
    found.descriptions = page.descriptions;
    for name in &args.columns {
        ensure!(
            found.descriptions.iter().any(|column| comparable(&column.name) == comparable(name)),
            "'{name}' has no description: check its spelling, attach it with a sheet, or give it a --type"
        );
    }
    let wanted: Vec<_> = args.columns.iter().map(|name| comparable(name)).collect();
    found.descriptions.retain(|column| wanted.is_empty() || wanted.contains(&comparable(&column.name)));
    if found.descriptions.is_empty() {
        found.notes.push("no column has a description: 'materials attach' or --type gives one".to_owned());
    }
    Ok(found)
}

pub(super) fn type_of(column: &ColumnDescription) -> String {
    if column.is_percent { "number in %".to_owned() } else { name_of(&column.value_type) }
}

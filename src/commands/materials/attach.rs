//! `attach`: gives slides the columns of a spreadsheet.

use super::columns;
use crate::{
    commands::{Context, arguments::selection::ChangeArgs, materials::find::parse_variant},
    progress::Progress,
    terminal::{name_of, pluralise, size},
};
use anyhow::{Context as _, ensure};
use clap::{ArgGroup, Args};
use microtome_proto::{
    attributes::{AttributeChanges, comparable},
    limits::SHEET_LEN_MAX,
    sheet::{AttachOptions, AttachReport, DateOrder, DecimalSign, MatchKind, OverwrittenColumn},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

/// Of each kind of finding. A dry run lists all that the report has.
const LISTED_MAX: usize = 10;

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("slides").args(["space", "filter"]).required(true).multiple(true)))]
pub(crate) struct AttachArgs {
    /// A CSV, TSV or XLSX file with a row for each slide, patient, case or folder
    file: PathBuf,
    #[command(flatten)]
    files: ChangeArgs,
    /// The column that names the slides; by default the one that matches
    #[arg(long, value_name = "COLUMN")]
    by: Option<String>,
    /// What the column that names the slides contains: name, path, barcode, case, folder, start (of the names) or attribute
    #[arg(long = "match", value_name = "KIND", value_parser = parse_variant::<MatchKind>)]
    match_kind: Option<MatchKind>,
    /// The slides' attribute that has the values of that column
    #[arg(long, value_name = "NAME")]
    attribute: Option<String>,
    /// The sheet of a workbook
    #[arg(long, value_name = "NAME")]
    sheet: Option<String>,
    /// The row with the names of the columns
    #[arg(long, value_name = "N")]
    header_row: Option<u32>,
    /// How to read 03/04/2026: dmy or mdy
    #[arg(long, value_name = "ORDER", value_parser = parse_variant::<DateOrder>)]
    dates: Option<DateOrder>,
    /// The decimal sign in 1,234 and 1.234: point or comma
    #[arg(long, value_name = "SIGN", value_parser = parse_variant::<DecimalSign>)]
    decimal: Option<DecimalSign>,
    /// For a sheet whose columns list slides, such as train and test: the attribute that gets each list's title
    #[arg(long, value_name = "NAME", conflicts_with_all = ["by", "only", "text"])]
    lists: Option<String>,
    /// Keep this column as text, as it is written; can be repeated
    #[arg(long, value_name = "COLUMN")]
    text: Vec<String>,
    /// Do not attach this column; can be repeated
    #[arg(long, value_name = "COLUMN")]
    omit: Vec<String>,
    /// Attach only this column, even if it is hidden; can be repeated
    #[arg(long, value_name = "COLUMN")]
    only: Vec<String>,
    /// Take only the rows with this value, such as those of one reader
    #[arg(long, value_name = "COLUMN=VALUE")]
    rows: Option<String>,
    /// The encoding of a text file that is not Unicode, such as windows-1250
    #[arg(long, value_name = "NAME")]
    encoding: Option<String>,
    /// Only show what matches
    #[arg(long)]
    dry_run: bool,
    /// Attach the rest even if rows match twice, or files cannot be changed
    #[arg(long)]
    partial: bool,
}

pub(super) async fn run(context: &Context, mut args: AttachArgs) -> anyhow::Result<()> {
    let name = args.file.display().to_string();
    let file = std::fs::metadata(&args.file).with_context(|| format!("cannot read {name}"))?;
    ensure!(file.is_file(), "cannot attach {name}: it is not a regular file");
    ensure!(
        file.len() <= SHEET_LEN_MAX,
        "cannot attach {name}: it is larger than {}. Attach it in parts",
        size(SHEET_LEN_MAX)
    );
    let asks = context.terminal.can_ask() && !args.dry_run;
    let mut report = args.send(context, args.dry_run || asks).await?;
    print(context, &report, if args.dry_run { usize::MAX } else { LISTED_MAX })?;
    if args.dry_run {
        return Ok(());
    }
    if asks {
        ensure!(context.terminal.goes_on()?, "nothing was attached");
        let present = args.send(context, true).await?;
        ensure!(
            present.changes == report.changes && present.overwritten == report.overwritten,
            "nothing was attached, because files have changed since this preview: repeat the command"
        );
        args.partial = true;
        report = args.send(context, false).await?;
    }
    let attached = report.changes.changed + report.changes.unchanged;
    ensure!(
        attached > 0 || report.ambiguous.count == 0,
        "nothing was attached, because rows match twice: name each slide once, or choose rows with --rows"
    );
    ensure!(attached > 0, "nothing was attached: no row has one slide that you may change. Check --by and your rights");
    ensure!(
        report.stored,
        "nothing was attached, because rows match twice or files cannot be changed: correct that, or give --partial"
    );
    if context.terminal.json {
        return Ok(());
    }
    context.terminal.line(&format!("attached to {}", pluralise(attached, "file", "files")))
}

impl AttachArgs {
    async fn send(&self, context: &Context, is_dry_run: bool) -> anyhow::Result<AttachReport> {
        let mut options = AttachOptions::default();
        options.by.clone_from(&self.by);
        options.match_kind = self.match_kind;
        options.attribute.clone_from(&self.attribute);
        options.any_key = Some(true);
        options.lists.clone_from(&self.lists);
        options.sheet.clone_from(&self.sheet);
        options.header_row = self.header_row;
        options.dates = self.dates;
        options.decimal = self.decimal;
        options.text = Some(self.text.join("\n"));
        options.omit = Some(self.omit.join("\n"));
        options.only = Some(self.only.join("\n"));
        options.rows.clone_from(&self.rows);
        options.encoding.clone_from(&self.encoding);
        options.dry_run = Some(is_dry_run);
        options.partial = Some(self.partial);
        let name = self.file.display().to_string();
        let progress = Progress::of_fraction(&name);
        let follow = |step: &str, done| progress.set_fraction(done, if is_dry_run { "checking" } else { step });
        let report = context.client.attach_sheet(&self.file, &self.files.to_request()?, &options, &follow).await;
        report.with_context(|| format!("cannot attach {name}"))
    }
}

fn print(context: &Context, report: &AttachReport, listed_max: usize) -> anyhow::Result<()> {
    if context.terminal.json {
        return context.terminal.document(report);
    }
    let AttributeChanges { changed, unchanged, replaced_values, removed_values, refused, .. } = &report.changes;
    let sheet = if report.sheet.is_empty() { String::new() } else { format!(" of the sheet '{}'", report.sheet) };
    let way = match &report.attribute {
        Some(name) => format!("the slides' attribute '{name}'"),
        None if report.match_kind == MatchKind::Start => "the start of names".to_owned(),
        None => name_of(&report.match_kind),
    };
    let mut pairs = vec![("header", format!("row {}{sheet}", report.header_row))];
    pairs.extend(column_pairs(report, listed_max));
    let key = if report.by.is_empty() { "the column without a title".to_owned() } else { format!("'{}'", report.by) };
    pairs.push(("matched by", format!("{key}, as {way}")));
    let lists = [
        ("rows that match", &report.matched, 1),
        ("rows without a slide", &report.unmatched, listed_max),
        ("rows that match twice", &report.ambiguous, listed_max),
        ("slides without a row", &report.slides_without_row, listed_max),
        ("cannot be changed", refused, listed_max),
    ];
    for (title, findings, listed) in lists.into_iter().filter(|(_, findings, _)| findings.count > 0) {
        let is_abridged = findings.count > findings.first.len().min(listed) as u64;
        pairs.push((title, format!("{}{}", findings.count, if is_abridged { ", such as" } else { "" })));
        pairs.extend(findings.first.iter().take(listed).map(|text| ("", text.clone())));
    }
    pairs.push(("files", format!("{changed} with new values, {unchanged} as they were")));
    if replaced_values + removed_values > 0 {
        pairs.push(("earlier values", format!("{replaced_values} replaced, {removed_values} removed by empty cells")));
    }
    pairs.extend(overwritten_lines(&report.overwritten).into_iter().map(|line| ("", line)));
    pairs.extend(report.notes.iter().map(|text| ("note", text.clone())));
    context.terminal.pairs(&pairs)
}

/// Lists the columns by their types, and then by their marks for missing values.
fn column_pairs(report: &AttachReport, listed_max: usize) -> Vec<(&'static str, String)> {
    let mut types = BTreeMap::<String, Vec<&str>>::new();
    let mut marks = BTreeMap::<&str, Vec<&str>>::new();
    for column in &report.descriptions {
        types.entry(columns::type_of(column)).or_default().push(&column.name);
        for mark in &column.missing {
            marks.entry(mark).or_default().push(&column.name);
        }
    }
    if types.is_empty() {
        return vec![("columns", report.columns.join(", "))];
    }
    let described: BTreeSet<_> = report.descriptions.iter().map(|column| comparable(&column.name)).collect();
    for name in report.columns.iter().filter(|name| !described.contains(&comparable(name))) {
        types.entry("without values".to_owned()).or_default().push(name);
    }
    let mut pairs = Vec::new();
    for (nth, (name, columns)) in types.iter().enumerate() {
        pairs.push((if nth == 0 { "columns" } else { "" }, format!("{name}: {}", abridged(columns, listed_max))));
    }
    for (nth, (mark, columns)) in marks.iter().enumerate() {
        let listed = abridged(columns, listed_max);
        pairs.push((if nth == 0 { "missing values" } else { "" }, format!("{mark} in {listed}")));
    }
    pairs
}

fn abridged(names: &[&str], listed_max: usize) -> String {
    if names.len() <= listed_max {
        return names.join(", ");
    }
    format!("{} and {} more", names[..listed_max].join(", "), names.len() - listed_max)
}

pub(super) fn overwritten_lines(columns: &[OverwrittenColumn]) -> Vec<String> {
    let mut lines = Vec::new();
    for column in columns {
        lines.push(format!("{}: {} replaced, {} removed, such as", column.name, column.replaced, column.removed));
        lines.extend(column.examples.iter().map(|text| format!("  {text}")));
    }
    lines
}

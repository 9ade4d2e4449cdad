//! `materials unattach`: undoes the last sheet.

use super::attach::overwritten_lines;
use crate::{
    commands::{Context, arguments::selection::ChangeArgs},
    terminal::{pluralise, time},
};
use anyhow::ensure;
use clap::{ArgGroup, Args};
use microtome_proto::sheet::{UndoReport, UndoSheet};

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("slides").args(["space", "filter"]).required(true).multiple(true)))]
pub(crate) struct UnattachArgs {
    #[command(flatten)]
    files: ChangeArgs,
    /// Only show what would change
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn run(context: &Context, args: UnattachArgs) -> anyhow::Result<()> {
    let selection = args.files.to_request()?;
    // Who names a part of a space expects that the rest stays.
    ensure!(
        selection.space.is_none() || (selection.prefix.is_none() && selection.filter.is_none()),
        "a sheet is undone on all files that it has changed: give only --space"
    );
    let asks = context.terminal.can_ask() && !args.dry_run;
    let mut request = UndoSheet::default();
    request.dry_run = args.dry_run || asks;
    let report = context.client.undo_sheet(&selection, &request).await?;
    print(context, &report)?;
    if asks {
        ensure!(context.terminal.goes_on()?, "nothing was undone");
        request.dry_run = false;
        request.attached_at = Some(report.attached_at);
        context.client.undo_sheet(&selection, &request).await?;
    }
    if args.dry_run || context.terminal.json {
        return Ok(());
    }
    context.terminal.line(&format!("undone on {}", pluralise(report.files, "file", "files")))
}

fn print(context: &Context, report: &UndoReport) -> anyhow::Result<()> {
    if context.terminal.json {
        return context.terminal.document(report);
    }
    let mut pairs = vec![("attached", time(report.attached_at)), ("files", report.files.to_string())];
    pairs.extend(overwritten_lines(&report.overwritten).into_iter().map(|line| ("", line)));
    pairs.extend(report.notes.iter().map(|text| ("note", text.clone())));
    context.terminal.pairs(&pairs)
}

//! `materials undo`: brings back deletions, files or a selection from the trash.

use super::{
    Context,
    arguments::selection::{ChangeArgs, ChosenFiles},
    deletions::{add_step, describe_done, find, in_steps, note_reach, report},
};
use crate::{
    progress::Progress,
    terminal::{note, pluralise},
};
use clap::Args;
use microtome_proto::{DeletionId, MaterialId, deletion::DeletionStep, limits::PAGE_ITEMS_MAX};

#[derive(Debug, Args)]
pub(crate) struct UndoArgs {
    /// Deletion IDs (see 'microtome materials deletions') or material IDs (see 'microtome find --trashed')
    #[arg(required_unless_present_any = ["filter", "space"], conflicts_with_all = ["filter", "space"])]
    #[arg(value_parser = parse_id)]
    ids: Vec<Removed>,
    #[command(flatten)]
    change: ChangeArgs,
}

#[derive(Debug, Clone)]
enum Removed {
    Deletion(DeletionId),
    File(MaterialId),
}

fn parse_id(text: &str) -> Result<Removed, &'static str> {
    if let Ok(deletion) = text.parse() {
        return Ok(Removed::Deletion(deletion));
    }
    text.parse().map(Removed::File).map_err(|_| "expected the ID of a deletion, such as deletion-7, or of a material")
}

pub(super) async fn run(context: &Context, args: UndoArgs) -> anyhow::Result<()> {
    let outcome = undo(context, args).await;
    // It may be the reason why something is missing.
    note_reach(context).await;
    outcome
}

async fn undo(context: &Context, args: UndoArgs) -> anyhow::Result<()> {
    let mut deletions = Vec::new();
    let mut files = Vec::new();
    for removed in args.ids {
        match removed {
            Removed::Deletion(id) => deletions.push(find(context, &id).await?),
            Removed::File(id) => files.push(id),
        }
    }
    let ChangeArgs { selection, everywhere } = args.change;
    if selection.is_given() {
        files = ChosenFiles::selected(selection, everywhere).ids_in_trash(context).await?;
    }
    // A case must be back before the files that were deleted from it earlier.
    deletions.sort_by_key(|deletion| std::cmp::Reverse(deletion.at));
    let mut total = DeletionStep::default();
    let mut restored = Vec::new();
    for deletion in &deletions {
        let step = in_steps(deletion, async |cursor| context.client.undo_deletion(&deletion.id, cursor).await).await?;
        restored.push(describe_done(deletion, &step));
        add_step(&mut total, step);
    }
    if deletions.is_empty() || !files.is_empty() {
        let step = restore_files(context, &files).await?;
        restored.push(pluralise(step.done, "file", "files"));
        add_step(&mut total, step);
    }
    report(context, &total, &format!("restored {}", restored.join(", ")))
}

async fn restore_files(context: &Context, files: &[MaterialId]) -> anyhow::Result<DeletionStep> {
    let progress = Progress::of_fraction("restoring");
    let mut total = DeletionStep::default();
    for some in files.chunks(PAGE_ITEMS_MAX as usize) {
        add_step(&mut total, context.client.restore_materials(some).await?);
        progress.set_fraction(total.done as f64 / files.len() as f64, &format!("{} files", total.done));
    }
    drop(progress);
    let others = (files.len() as u64).saturating_sub(total.done + total.refused.len() as u64);
    if others > 0 {
        note(&format!("files that were not in the trash, or have returned with their inputs: {others}"));
    }
    Ok(total)
}

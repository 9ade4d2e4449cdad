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
use microtome_client::{fetch_all_pages, transfer::failure::Refused};
use microtome_proto::{DeletionId, MaterialId, deletion::DeletionStep, limits::PAGE_ITEMS_MAX};

#[derive(Debug, Args)]
pub(crate) struct UndoArgs {
    /// Deletion IDs (see 'microtome materials deletions') or material IDs (see 'microtome find --trashed')
    #[arg(required_unless_present_any = ["filter", "space"], conflicts_with_all = ["filter", "space"])]
    #[arg(value_parser = parse_id)]
    ids: Vec<Removed>,
    #[command(flatten)]
    change: ChangeArgs,
    /// Give the files their paths, also if they are back already. Those that have these paths go to the trash
    #[arg(long)]
    replace: bool,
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
    let lost: u64 = deletions.iter().map(|deletion| deletion.gave_way).sum();
    let ChangeArgs { selection, everywhere } = args.change;
    if selection.is_given() {
        files = ChosenFiles::selected(selection, everywhere).ids_to_restore(context, args.replace).await?;
    }
    if args.replace {
        // The oldest come first, so each path gets the file that it had before the deletion.
        for deletion in deletions.extract_if(.., |deletion| deletion.case.is_none()).collect::<Vec<_>>() {
            let removed = fetch_all_pages(async |query| context.client.deletion_materials(&deletion.id, &query).await);
            files.extend(removed.await?.into_iter().map(|file| file.id));
        }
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
        let step = restore_files(context, &files, args.replace).await?;
        restored.push(pluralise(step.done, "file", "files"));
        add_step(&mut total, step);
    }
    report(context, &total, &format!("restored {}", restored.join(", ")))?;
    if lost > 0 {
        let audit = "'microtome cluster audit --action delete_material' names them";
        return Err(Refused(format!("files that gave way for lack of room, and are gone: {lost}. {audit}")).into());
    }
    Ok(())
}

async fn restore_files(context: &Context, files: &[MaterialId], replace: bool) -> anyhow::Result<DeletionStep> {
    let progress = Progress::of_fraction("restoring");
    let mut total = DeletionStep::default();
    for some in files.chunks(PAGE_ITEMS_MAX as usize) {
        add_step(&mut total, context.client.restore_materials(some, replace).await?);
        progress.set_fraction(total.done as f64 / files.len() as f64, &format!("{} files", total.done));
    }
    drop(progress);
    let others = (files.len() as u64).saturating_sub(total.done + total.refused.len() as u64);
    if others > 0 {
        note(&format!("files that were not in the trash, or have returned with their inputs: {others}"));
    }
    Ok(total)
}

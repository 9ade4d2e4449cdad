//! `materials undo`: brings back deletions, files or a selection from the trash.

use super::{
    Context,
    arguments::selection::{ChangeArgs, ChosenFiles, why_final},
    deletions::{add_step, describe_done, find, in_steps, note_reach, report},
    materials::remove,
};
use crate::{
    progress::Progress,
    terminal::{note, pluralise},
};
use anyhow::Context as _;
use clap::Args;
use microtome_client::{
    fetch_all_pages,
    transfer::failure::{Refused, WrongUsage},
};
use microtome_proto::{
    DeletionId, MaterialId,
    deletion::{Deletion, DeletionStep},
    limits::PAGE_ITEMS_MAX,
};
use std::collections::BTreeSet;

#[derive(Debug, Args)]
pub(crate) struct UndoArgs {
    /// Deletion IDs (see 'microtome materials deletions') or material IDs (see 'microtome find --trashed')
    #[arg(required_unless_present_any = ["filter", "space"], conflicts_with_all = ["filter", "space"])]
    #[arg(value_parser = parse_id)]
    ids: Vec<Removed>,
    #[command(flatten)]
    change: ChangeArgs,
    /// Give the files their paths back. Those that have these paths now go to the trash
    #[arg(long, conflicts_with_all = ["filter", "space"])]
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
    let ChangeArgs { selection, everywhere } = args.change;
    if selection.is_given() {
        files = ChosenFiles::selected(selection, everywhere).to_restore(context).await?;
    }
    if args.replace {
        free_paths(context, &deletions, &files).await?;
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
    report(context, &total, &format!("restored {}", restored.join(", ")))?;
    let lost: u64 = deletions.iter().map(|deletion| deletion.gave_way).sum();
    if lost > 0 {
        let audit = "'microtome cluster audit --action delete_material' names them";
        return Err(Refused(format!("files that gave way for lack of room, and are gone: {lost}. {audit}")).into());
    }
    Ok(())
}

/// Moves the files to the trash that have taken the paths of these deletions' files.
async fn free_paths(context: &Context, deletions: &[Deletion], files: &[MaterialId]) -> anyhow::Result<()> {
    if !files.is_empty() {
        return Err(
            WrongUsage("--replace takes only deletions: delete the file that has the path first".to_owned()).into()
        );
    }
    let mut paths = BTreeSet::new();
    for deletion in deletions {
        let removed = fetch_all_pages(async |query| context.client.deletion_materials(&deletion.id, &query).await);
        paths.extend(removed.await?.into_iter().filter_map(|file| file.terms.space.zip(file.terms.key)));
    }
    if let Some(reason) = why_final(context, paths.iter().map(|(space, _)| space.as_str())).await? {
        return Err(
            Refused(format!("the newer files would be gone for good, because {reason}: leave out --replace")).into()
        );
    }
    let mut newer = Vec::new();
    for (space, key) in &paths {
        newer.extend(context.client.file_under(space, key).await?.map(|file| file.material));
    }
    if newer.is_empty() {
        return Ok(());
    }
    remove::delete_all(context, &newer, false).await.context("nothing was restored")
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

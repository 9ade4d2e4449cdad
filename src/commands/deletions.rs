//! `materials deletions` and `purge`: what the trash keeps. [`undo`] brings it back.

use super::{
    Context,
    arguments::selection::{ChangeArgs, ChosenFiles},
    materials::remove,
    undo::{self, UndoArgs},
};
use crate::{
    progress::Progress,
    terminal::{note, pluralise, size, time},
};
use anyhow::ensure;
use clap::Subcommand;
use comfy_table::Cell;
use microtome_client::{
    ClientError, fetch_all_pages,
    transfer::failure::{NotFound, Refused},
};
use microtome_proto::{
    CaseId, DeletionId, Timestamp,
    case_number::number_key,
    deletion::{Deletion, DeletionKind, DeletionStep, Trash},
    page::PageQuery,
};

/// Where files skip the trash, an overwritten one stays this long for its last readers.
const LAST_READERS_MS: u64 = 60_000;

#[derive(Debug, Subcommand)]
pub(crate) enum DeletionsCommand {
    /// List the deletions that you may undo, the newest first
    Deletions,
    /// Bring back from the trash what one command has removed, single materials, or a selection
    #[command(visible_alias = "untrash")]
    Undo(UndoArgs),
    /// Delete for good what the trash keeps of a deletion, or of a selection
    Purge {
        /// Deletion ID (see 'microtome materials deletions')
        #[arg(required_unless_present_any = ["filter", "space"], conflicts_with_all = ["filter", "space"])]
        deletion: Option<DeletionId>,
        #[command(flatten)]
        change: ChangeArgs,
    },
}

pub(crate) async fn run(context: &Context, command: DeletionsCommand) -> anyhow::Result<()> {
    match command {
        DeletionsCommand::Deletions => list(context).await,
        DeletionsCommand::Undo(args) => undo::run(context, args).await,
        DeletionsCommand::Purge { deletion: Some(deletion), .. } => purge(context, &deletion).await,
        DeletionsCommand::Purge { deletion: None, change } => {
            let ids = ChosenFiles::selected(change.selection, change.everywhere).ids_to_purge(context).await?;
            remove::delete_all(context, &ids, true).await
        }
    }
}

async fn purge(context: &Context, id: &DeletionId) -> anyhow::Result<()> {
    let found = find(context, id).await?;
    let effect = format!("this deletes {} for good", describe(&found));
    if found.case.is_some() {
        context.terminal.confirm_final(&effect)?;
    } else {
        context.terminal.confirm(&effect)?;
    }
    let total = in_steps(&found, async |cursor| context.client.purge_deletion(id, cursor).await).await?;
    report(context, &total, &format!("purged {}", describe_done(&found, &total)))?;
    ensure!(
        total.done > 0 || found.files == 0,
        "you may not delete these files for good: ask their uploader or a manager"
    );
    Ok(())
}

async fn all(context: &Context) -> Result<Vec<Deletion>, ClientError> {
    fetch_all_pages(async |query| context.client.deletions(&query).await).await
}

pub(super) async fn find(context: &Context, id: &DeletionId) -> anyhow::Result<Deletion> {
    let Some(found) = all(context).await?.into_iter().find(|deletion| deletion.id == *id) else {
        let message =
            format!("the trash has nothing of {id} for you: 'microtome materials deletions' lists what it has");
        return Err(NotFound(message).into());
    };
    Ok(found)
}

async fn list(context: &Context) -> anyhow::Result<()> {
    let deletions = all(context).await?;
    if context.terminal.json {
        return context.terminal.document(&deletions);
    }
    note_reach(context).await;
    if deletions.is_empty() {
        note("there is no deletion that you can undo");
        return Ok(());
    }
    let mut rows = Vec::new();
    for deletion in &deletions {
        let mut what = describe(deletion);
        if deletion.gave_way > 0 {
            what = format!("{what}; {} more gave way", deletion.gave_way);
        }
        let mut names = deletion.names.join(", ");
        if deletion.files > deletion.names.len() as u64 {
            names.push_str(", …");
        }
        rows.push(vec![
            Cell::new(&deletion.id),
            Cell::new(time(deletion.at)),
            Cell::new(if deletion.by.is_empty() { "-" } else { &deletion.by }),
            Cell::new(what),
            Cell::new(size(deletion.bytes)),
            Cell::new(time(deletion.until)),
            Cell::new(names),
        ]);
    }
    context.terminal.table(&["ID", "TIME", "BY", "WHAT", "SIZE", "KEPT UNTIL", "FILES"], rows, &[4])
}

fn describe(deletion: &Deletion) -> String {
    let places = deletion.places.join(", ");
    let files = match deletion.kind {
        DeletionKind::Case => return format!("the case {places} with {}", pluralise(deletion.files, "file", "files")),
        DeletionKind::Overwritten => pluralise(deletion.files, "overwritten file", "overwritten files"),
        DeletionKind::Refused => pluralise(deletion.files, "refused upload", "refused uploads"),
        DeletionKind::Expired => pluralise(deletion.files, "expired file", "expired files"),
        DeletionKind::FirstSite => pluralise(deletion.files, "file of the first site", "files of the first site"),
        _ => pluralise(deletion.files, "file", "files"),
    };
    if places.is_empty() { files } else { format!("{files} in {places}") }
}

/// Describes the part of a deletion that was undone or purged.
pub(super) fn describe_done(deletion: &Deletion, total: &DeletionStep) -> String {
    let mut changed = deletion.clone();
    changed.files = total.done;
    describe(&changed)
}

/// Returns the sum of all steps.
pub(super) async fn in_steps(
    deletion: &Deletion,
    take_step: impl AsyncFn(Option<&str>) -> Result<DeletionStep, ClientError>,
) -> Result<DeletionStep, ClientError> {
    let progress = Progress::of_fraction(deletion.id.as_str());
    let mut total = DeletionStep::default();
    loop {
        let step = take_step(total.next_cursor.as_deref()).await?;
        add_step(&mut total, step);
        if total.next_cursor.is_none() {
            return Ok(total);
        }
        progress.set_fraction(total.done as f64 / deletion.files as f64, &format!("{} files", total.done));
    }
}

pub(super) fn add_step(total: &mut DeletionStep, step: DeletionStep) {
    total.done += step.done;
    total.remarks.extend(step.remarks);
    total.refused.extend(step.refused);
    total.next_cursor = step.next_cursor;
}

/// Prints all remarks and refusals, and fails if there is a refusal.
pub(super) fn report(context: &Context, total: &DeletionStep, summary: &str) -> anyhow::Result<()> {
    for remark in total.remarks.iter().chain(&total.refused) {
        note(remark);
    }
    if context.terminal.json {
        context.terminal.document(total)?;
    } else {
        context.terminal.line(summary)?;
    }
    if !total.refused.is_empty() {
        return Err(Refused(format!("files that were refused: {}", total.refused.len())).into());
    }
    Ok(())
}

/// Says how far back the trash reaches, if files that people had deleted have given way.
pub(super) async fn note_reach(context: &Context) {
    if let Ok(Trash { reaches_back_to: Some(reach), .. }) = context.client.trash().await {
        note(&format!(
            "room was lacking, so the trash reaches back only to {}: what was deleted earlier may be gone",
            time(reach)
        ));
    }
}

/// Says how a deletion that has just been made is undone.
pub(crate) fn note_way_back(id: &DeletionId) {
    note(&format!("to undo this, run 'microtome materials undo {id}'"));
}

/// Says which files the caller's uploads have overwritten since `start`, if the trash keeps them.
pub(crate) async fn note_overwritten(context: &Context, start: Timestamp) {
    // The upload has succeeded, whatever a token for uploads is told here.
    let Ok(newest) = context.client.deletions(&PageQuery { limit: Some(8), cursor: None }).await else { return };
    for deletion in newest.items {
        if deletion.is_own && deletion.kind == DeletionKind::Overwritten && deletion.at >= start {
            note(&format!(
                "the trash has {}, such as {}: 'microtome materials undo {}' brings the earlier files back beside the new ones, and with --replace in their place",
                describe(&deletion),
                deletion.names.join(", "),
                deletion.id
            ));
            note_earlier_overwrites(context, &deletion, start).await;
        }
    }
}

/// Uploads without a minute's pause are one deletion, so undoing it may take back more than this command has done.
async fn note_earlier_overwrites(context: &Context, deletion: &Deletion, start: Timestamp) {
    let Ok(trash) = context.client.trash().await else { return };
    let Ok(page) = context.client.deletion_materials(&deletion.id, &PageQuery::default()).await else { return };
    let earliest_own = start.plus_millis(trash.keep_s.saturating_mul(1_000));
    if deletion.until > Timestamp::now().plus_millis(LAST_READERS_MS)
        && page.items.iter().any(|file| file.trashed_until < Some(earliest_own))
    {
        note(&format!(
            "{} also has what earlier uploads overwrote: to undo only this one, give --space and --prefix instead",
            deletion.id
        ));
    }
}

/// Returns the cases in the trash that have this number.
pub(crate) async fn deleted_cases(context: &Context, number: &str) -> Result<Vec<CaseId>, ClientError> {
    let mut deletions = all(context).await?;
    deletions.retain(|deletion| deletion.places.first().is_some_and(|name| number_key(name) == number_key(number)));
    Ok(deletions.into_iter().filter_map(|deletion| deletion.case).collect())
}

/// Says if a text has the number of a deleted case or is its patient's id, which no search finds.
pub(crate) async fn note_deleted_cases(context: &Context, text: &str) {
    let wanted = number_key(text);
    if wanted.is_empty() {
        return;
    }
    let deletions = all(context).await.unwrap_or_default();
    if deletions.iter().all(|deletion| deletion.case.is_none()) {
        return;
    }
    let of_patient = fetch_all_pages(async |query| context.client.deletions_of_patient(text, &query).await).await;
    let of_patient = of_patient.unwrap_or_default();
    for deletion in deletions {
        let Some(number) = deletion.places.first().filter(|_| deletion.kind == DeletionKind::Case) else { continue };
        if number_key(number) == wanted
            || of_patient.iter().any(|other| other.id == deletion.id)
            || text.split([' ', ',', '(', ')', '"', '=']).any(|word| word.eq_ignore_ascii_case(number))
        {
            let id = &deletion.id;
            note(&format!("{} is in the trash: 'microtome materials undo {id}' brings it back", describe(&deletion)));
        }
    }
}

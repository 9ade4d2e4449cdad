//! `rm`, and its other name `materials trash`.

use super::holds::is_held;
use crate::{
    commands::arguments::selection::in_trash,
    commands::{Context, arguments::selection::ChosenFiles, deletions::note_way_back},
    terminal::{note, pluralise},
};
use anyhow::{Context as _, bail};
use clap::{ArgGroup, Args};
use microtome_client::{ClientError, transfer::failure::OutcomeCounter};
use microtome_proto::{
    DeletionId, MaterialId, Timestamp,
    deletion::{DeleteOptions, DeletedMaterial},
    limits::PAGE_ITEMS_MAX,
    {Code, material::Material, run::ResultCounts, selection::Selection},
};

pub(super) const PART: &str = "part";

/// `--space` needs one of these, so that a slip does not delete a whole space.
pub(super) fn part_of_a_space() -> ArgGroup {
    ArgGroup::new(PART).args(["prefix", "filter"]).multiple(true)
}

#[derive(Debug, Args)]
#[command(
    group = part_of_a_space(),
    mut_arg("space", |space| space.requires(PART).help("Only the files of this space. Needs --prefix or --filter"))
)]
pub(crate) struct RmArgs {
    #[command(flatten)]
    files: ChosenFiles,
    /// Delete nothing, and show how many results would be deleted with the materials
    #[arg(long)]
    dry_run: bool,
    /// Bypass the trash, so that this cannot be undone. A selection then also takes the files in the trash
    #[arg(long)]
    for_good: bool,
}

pub(crate) async fn run(context: &Context, args: RmArgs) -> anyhow::Result<()> {
    let are_named = args.files.has_ids();
    let ids = if args.dry_run {
        args.files.ids_to_preview(context, args.for_good).await?
    } else {
        args.files.ids_to_delete(context, args.for_good).await?
    };
    // Only a single request learns the path, by which earlier versions in the trash are found.
    let way =
        Way { is_preview: args.dry_run, for_good: args.for_good, names_earlier_versions: are_named && args.for_good };
    delete_each(context, &ids, way).await
}

/// Deletes files as one deletion, and says what has become of each.
pub(crate) async fn delete_all(context: &Context, ids: &[MaterialId], for_good: bool) -> anyhow::Result<()> {
    delete_each(context, ids, Way { is_preview: false, for_good, names_earlier_versions: false }).await
}

struct Way {
    is_preview: bool,
    for_good: bool,
    names_earlier_versions: bool,
}

async fn delete_each(context: &Context, ids: &[MaterialId], way: Way) -> anyhow::Result<()> {
    let Way { is_preview, for_good, names_earlier_versions } = way;
    let mut options = DeleteOptions::default();
    options.for_good = for_good.then_some(true);
    options.apart = Some(true);
    let mut tally = context.transfers().outcome_counter();
    let mut outcome = Ok(());
    let mut one_by_one = ids;
    if !is_preview && !names_earlier_versions && ids.len() > 1 {
        one_by_one = delete_many(context, ids, &mut options, &mut tally).await?;
    }
    for id in one_by_one {
        outcome = if is_preview {
            preview(context, id, for_good).await
        } else {
            delete(context, id, &mut options, names_earlier_versions).await
        };
        if ids.len() > 1 {
            outcome = tally.count(id.as_str(), outcome);
        }
        if outcome.is_err() || tally.is_cluster_unreachable() {
            break;
        }
    }
    if let Some(deletion) = &options.with {
        note_way_back(deletion);
    }
    if outcome.is_err() || ids.len() == 1 {
        return outcome;
    }
    tally.finish(ids.len(), if is_preview { "checked" } else { "deleted" })
}

/// Returns the files that are left, if a request has failed as a whole. Trying those one by one names the cause.
async fn delete_many<'i>(
    context: &Context,
    mut ids: &'i [MaterialId],
    options: &mut DeleteOptions,
    tally: &mut OutcomeCounter,
) -> anyhow::Result<&'i [MaterialId]> {
    while !ids.is_empty() {
        let (now, later) = ids.split_at(ids.len().min(PAGE_ITEMS_MAX as usize));
        let Ok(fates) = context.client.delete_materials(now, options).await else { break };
        for (id, fate) in now.iter().zip(fates) {
            // Only a single request follows the id of a repeated upload to its file.
            let outcome = if fate.problem.as_ref().is_some_and(|problem| problem.code == Code::Conflict) {
                delete(context, id, options, false).await
            } else {
                report(context, id, fate, options)
            };
            tally.count(id.as_str(), outcome)?;
        }
        ids = later;
    }
    Ok(ids)
}

fn report(
    context: &Context,
    id: &MaterialId,
    fate: DeletedMaterial,
    options: &mut DeleteOptions,
) -> anyhow::Result<()> {
    if let Some(problem) = fate.problem {
        return Err(ClientError::Problem(problem)).with_context(|| format!("cannot delete {id}"));
    }
    note_results(id, fate.results);
    if fate.is_in_source {
        note_source(id);
    }
    if fate.deletion.is_some() {
        options.with.clone_from(&fate.deletion);
    }
    print(context, id, fate.deletion, options)
}

/// Says what will become of a material's results.
async fn announce_results(context: &Context, id: &MaterialId) -> anyhow::Result<()> {
    let counts = match context.client.result_counts(id).await {
        // An upload's part has none.
        Err(error) if error.code() == Some(Code::NotFound) => return Ok(()),
        counts => counts?,
    };
    note_results(id, counts);
    Ok(())
}

fn note_results(id: &MaterialId, ResultCounts { removed, kept }: ResultCounts) {
    let results = |count: usize| pluralise(count as u64, "result", "results");
    if removed > 0 {
        note(&format!("{} of {id} will be deleted with it", results(removed)));
    }
    if kept > 0 {
        note(&format!("{} of {id} will stay: published or held results are kept", results(kept)));
    }
}

fn note_source(id: &MaterialId) {
    note(&format!("the file of {id} stays in its source, so nothing is freed there. Scans will leave it out"));
}

async fn preview(context: &Context, id: &MaterialId, for_good: bool) -> anyhow::Result<()> {
    let results = match context.client.result_counts(id).await {
        Err(error) if for_good && error.code() == Some(Code::NotFound) => {
            let record = serde_json::json!({ "id": id, "deleted": false });
            return context.terminal.record_or_line(&record, &format!("would delete {id}, if it is in the trash"));
        }
        results => results.with_context(|| format!("cannot delete {id}"))?,
    };
    let material = context.client.material(id).await.with_context(|| format!("cannot delete {id}"))?;
    if is_held(&material, Timestamp::now()) {
        bail!("cannot delete {} ({id}): it is on hold. See 'microtome materials show {id}'", material.name);
    }
    if context.terminal.json {
        return context.terminal.record(&serde_json::json!({ "id": id, "deleted": false, "results": results }));
    }
    let path = material.terms.key.as_ref().unwrap_or(&material.name);
    context
        .terminal
        .line(&format!("would delete {id} ({path}) and {} of its results, and keep {}", results.removed, results.kept))
}

/// Has the next file join the deletion that this one begins.
async fn delete(
    context: &Context,
    id: &MaterialId,
    options: &mut DeleteOptions,
    names_earlier_versions: bool,
) -> anyhow::Result<()> {
    let found = context.client.material(id).await;
    // The server refuses a held file, and gives the reason.
    if !found.as_ref().is_ok_and(|material| is_held(material, Timestamp::now())) {
        announce_results(context, id).await.with_context(|| format!("cannot delete {id}"))?;
    }
    let deletion =
        context.client.delete_material_with(id, options).await.with_context(|| format!("cannot delete {id}"))?;
    if let Ok(material) = &found
        && names_earlier_versions
    {
        note_earlier_versions(context, material).await;
    }
    if found.is_ok_and(|material| material.source.is_some()) {
        note_source(id);
    }
    if deletion.is_some() {
        options.with.clone_from(&deletion);
    }
    print(context, id, deletion, options)
}

fn print(
    context: &Context,
    id: &MaterialId,
    deletion: Option<DeletionId>,
    options: &DeleteOptions,
) -> anyhow::Result<()> {
    if context.terminal.json {
        let mut record = serde_json::json!({ "id": id, "deleted": true });
        if let Some(deletion) = deletion {
            record["deletion"] = deletion.as_str().into();
        }
        return context.terminal.record(&record);
    }
    if deletion.is_none() && options.with.is_some() {
        note(&format!("the trash does not keep {id}"));
    }
    context.terminal.line(&format!("deleted {id}"))
}

async fn note_earlier_versions(context: &Context, erased: &Material) {
    let Some(key) = &erased.terms.key else { return };
    let selection = Selection::new(erased.terms.space.clone(), Some(key.clone()), None);
    for earlier in in_trash(context, &selection, |file| file).await.unwrap_or_default() {
        if earlier.terms.key.as_ref() == Some(key) && earlier.id != erased.id {
            note(&format!("the trash has an earlier {key}: 'microtome rm {} --for-good' erases it too", earlier.id));
        }
    }
}

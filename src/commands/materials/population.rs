//! `population`: changes the number of replicas of stored materials.

use crate::{
    commands::{
        Context,
        arguments::selection::{ChangeArgs, SelectionArgs},
        nodes::operation_summary::amount,
    },
    progress::Progress,
    terminal::{note, pluralise, size},
    user_input::values::from_one_to,
};
use anyhow::ensure;
use clap::Args;
use microtome_proto::{
    MaterialId,
    limits::{PAGE_ITEMS_MAX, POPULATION_MAX},
    node_operation::OperationOptions,
    placement::{PopulationChange, SetPopulation},
};

#[derive(Debug, Args)]
// clap would show the group before the number.
#[command(
    override_usage = "microtome materials population [OPTIONS] <N> <IDS...|--space <SPACE>|--filter <CONDITIONS>|--all>"
)]
pub(crate) struct PopulationArgs {
    /// Number of replicas
    #[arg(value_name = "N", value_parser = from_one_to(POPULATION_MAX))]
    population: u32,
    #[command(flatten)]
    selection: Selection,
    /// With --filter: change the files in however many spaces and teams they are
    #[arg(long, requires = "filter", conflicts_with = "space")]
    everywhere: bool,
    /// Also delete replicas beyond this number, except those of materials on hold
    #[arg(long)]
    lower: bool,
    /// Show the room that is needed without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Go ahead even if there are not enough nodes or not enough room
    #[arg(long)]
    force: bool,
}

#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
struct Selection {
    /// Material IDs (see 'microtome find')
    #[arg(conflicts_with_all = ["space", "filter", "all"])]
    ids: Vec<MaterialId>,
    /// All materials that are in this space now
    #[arg(long)]
    space: Option<String>,
    /// The files that meet these conditions, such as 'diagnosis in (ILC, IDC) and age >= 50'
    #[arg(long, value_name = "CONDITIONS")]
    filter: Option<String>,
    /// All materials
    #[arg(long, conflicts_with_all = ["space", "filter"])]
    all: bool,
}

pub(crate) async fn run(context: &Context, args: PopulationArgs) -> anyhow::Result<()> {
    let PopulationArgs {
        population,
        selection: Selection { ids: mut materials, mut space, filter, all },
        everywhere,
        lower,
        dry_run,
        force,
    } = args;
    if let Some(space) = &space {
        // A misspelt name must not look like an empty space.
        context.client.space(space).await?;
    }
    if filter.is_none() && (all || space.is_some()) {
        note_later_files(context, space.as_deref(), population).await;
    }
    if filter.is_some() {
        let selection = SelectionArgs { space: space.take(), prefix: None, filter };
        materials = ChangeArgs { selection, everywhere }.ids(context).await?;
        if materials.is_empty() {
            return Ok(());
        }
    }
    let request = SetPopulation { population, materials, space, all, lower, so_far: None };
    let expected = context.client.cluster().await?.materials;
    let mut change = send_all_pages(context, request.clone(), true, expected).await?;
    if !dry_run {
        ensure!(
            force || change.unplaced.copies == 0,
            "nothing was changed: there is no node or no room for {}. Add a node, free space, or use --force",
            amount(change.unplaced)
        );
        let PopulationChange { selected, raised, lowered, kept_higher, .. } =
            send_all_pages(context, request, false, change.selected).await?;
        // The room is that of the preview, because the first clones have taken some by now.
        change = PopulationChange { selected, raised, lowered, kept_higher, ..change };
    }
    if context.terminal.json {
        return context.terminal.document(&change);
    }
    context.terminal.lines(describe(&change, population, dry_run, lower))
}

/// Names the sources whose later files would get fewer replicas.
async fn note_later_files(context: &Context, chosen: Option<&str>, population: u32) {
    // Only administrators learn of a source.
    for source in context.client.sources().await.unwrap_or_default() {
        let space = &source.space;
        if source.population < population && !source.is_detached && chosen.is_none_or(|chosen| chosen == space) {
            note(&format!(
                "later files of the source of '{space}' get no replicas by this. For them too, run: microtome spaces attach '{space}' --population {population}"
            ));
        }
    }
}

/// Gives the materials of a space at least this population.
pub(crate) async fn raise_in_space(context: &Context, space: &str, population: u32) -> anyhow::Result<()> {
    let space = Some(space.to_owned());
    let request = SetPopulation { population, materials: Vec::new(), space, all: false, lower: false, so_far: None };
    let expected = context.client.cluster().await?.materials;
    let preview = send_all_pages(context, request.clone(), true, expected).await?;
    if preview.unplaced.copies > 0 {
        note(&format!("there is no node or no room for {} yet", amount(preview.unplaced)));
    }
    send_all_pages(context, request, false, preview.selected).await.map(drop)
}

async fn send_all_pages(
    context: &Context,
    mut request: SetPopulation,
    dry_run: bool,
    expected: u64,
) -> anyhow::Result<PopulationChange> {
    let progress = Progress::of_fraction(if dry_run { "checking the room" } else { "changing the population" });
    let mut rest = std::mem::take(&mut request.materials);
    loop {
        request.materials = rest.split_off(rest.len().saturating_sub(PAGE_ITEMS_MAX as usize));
        let change = context.client.set_population(&request, OperationOptions { dry_run, force: false }).await?;
        if change.next.is_none() && rest.is_empty() {
            return Ok(change);
        }
        progress
            .set_fraction(change.selected as f64 / expected.max(1) as f64, &format!("{} materials", change.selected));
        request.so_far = Some(change);
    }
}

fn describe(change: &PopulationChange, population: u32, dry_run: bool, lower: bool) -> Vec<String> {
    let PopulationChange { raised, lowered, kept_higher, added, unplaced, deleted, .. } = *change;
    let (prefix, selected) =
        (if dry_run { "dry run: " } else { "" }, pluralise(change.selected, "material", "materials"));
    let why_kept = if lower { "on hold" } else { "--lower deletes their surplus" };
    let lines = [
        (true, format!("{prefix}population {population} for {selected}: {raised} raised, {lowered} lowered")),
        (added.copies > 0, format!("to clone: {}; the nodes have room for {}", amount(added), size(change.room))),
        (unplaced.copies > 0, format!("no node or no room for: {}", amount(unplaced))),
        (deleted.copies > 0, format!("to delete: {}", amount(deleted))),
        (kept_higher > 0, format!("left with a higher population: {kept_higher} ({why_kept})")),
        (added.copies > 0 && !dry_run, "'microtome status' shows the progress".to_owned()),
    ];
    lines.into_iter().filter(|(applies, _)| *applies).map(|(_, line)| line).collect()
}

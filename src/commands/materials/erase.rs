//! `materials erase`.

use super::remove::{PART, part_of_a_space};
use crate::{
    commands::{
        Context,
        arguments::{names, selection::ChosenFiles},
        deletions::deleted_cases,
    },
    terminal::{note, pluralise, time},
};
use anyhow::{bail, ensure};
use clap::Args;
use microtome_client::transfer::failure::NotFound;
use microtome_proto::{
    CaseId,
    erasure::{Erase, Erasure},
};

/// Number of holds that a refusal names.
const HOLDS_NAMED_MAX: usize = 5;

#[derive(Debug, Args)]
#[command(
    mut_arg("ids", |ids| ids.required_unless_present("case")),
    group = part_of_a_space(),
    mut_arg("space", |space| space.requires(PART).help("Only the files of this space. Needs --prefix or --filter"))
)]
pub(crate) struct EraseArgs {
    #[command(flatten)]
    files: ChosenFiles,
    /// Erase this case with all its files, even if it is in the trash; can be repeated
    #[arg(long)]
    case: Vec<String>,
    /// Erase nothing, and show the preview
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn run(context: &Context, args: EraseArgs) -> anyhow::Result<()> {
    let mut wanted = Erase::default();
    for case in &args.case {
        wanted.cases.push(find_case(context, case).await?);
    }
    let (materials, places) = args.files.with_trash(context).await?;
    wanted.materials = materials;
    if wanted.cases.is_empty() && wanted.materials.is_empty() {
        return Err(NotFound("no file matches, so nothing was erased".to_owned()).into());
    }
    wanted.dry_run = true;
    let preview = context.client.erase(&wanted).await?;
    if args.dry_run {
        print(context, &preview)?;
    }
    refuse_held(&preview)?;
    if args.dry_run {
        return Ok(());
    }
    places.iter().for_each(|places| note(&format!("selected: {places}")));
    let effect = format!("this erases {}, and cannot be undone", describe(&preview));
    if places.is_some() || !wanted.cases.is_empty() {
        context.terminal.confirm_final(&effect)?;
    } else {
        context.terminal.confirm(&effect)?;
    }
    wanted.dry_run = false;
    print(context, &context.client.erase(&wanted).await?)
}

/// Also finds one in the trash.
async fn find_case(context: &Context, text: &str) -> anyhow::Result<CaseId> {
    if let Some(id) = names::id(text) {
        return Ok(id);
    }
    let deleted = deleted_cases(context, text).await?;
    let live = names::listed_case(context, text).await;
    match (live, &deleted[..]) {
        (live, []) => live,
        (Err(error), [only]) if error.is::<NotFound>() => Ok(only.clone()),
        (live, _) => {
            let mut all = Vec::from_iter(live.map(|id| id.to_string()));
            all.extend(deleted.iter().map(|id| format!("{id} (in the trash)")));
            bail!("several cases have the number {text}, so give --case for each that is meant: {}", all.join(", "))
        }
    }
}

fn refuse_held(preview: &Erasure) -> anyhow::Result<()> {
    preview.held.iter().take(HOLDS_NAMED_MAX).for_each(|reason| note(reason));
    ensure!(preview.held.is_empty(), "nothing was erased, because of a hold: 'microtome materials holds' lists them");
    Ok(())
}

fn describe(erasure: &Erasure) -> String {
    let files = pluralise(erasure.materials.len() as u64, "file", "files");
    let contents = format!("{files} and {}", pluralise(erasure.results, "result", "results"));
    match &erasure.cases[..] {
        [] => contents,
        [case] => format!("the case {case}, {contents}"),
        cases => format!("the cases {}, {contents}", cases.join(", ")),
    }
}

fn print(context: &Context, erasure: &Erasure) -> anyhow::Result<()> {
    if context.terminal.json {
        return context.terminal.document(erasure);
    }
    let verb = erasure.erased_at.map_or_else(|| "Would erase".to_owned(), |at| format!("Erased at {}", time(at)));
    context.terminal.line(&format!("{verb} {}:", describe(erasure)))?;
    for id in &erasure.materials {
        context.terminal.line(&format!("  {id}"))?;
    }
    context.terminal.line("What remains:")?;
    for remainder in &erasure.remains {
        context.terminal.line(&format!("- In {}: {}.", remainder.place, remainder.what))?;
        context.terminal.line(&format!("  Until: {}.", remainder.until))?;
    }
    Ok(())
}

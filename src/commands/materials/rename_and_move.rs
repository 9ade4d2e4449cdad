//! `rename` and `mv`, and how a changed material is printed.

use crate::{
    commands::{
        Context,
        arguments::{
            names::{self, Names},
            selection::ChosenFiles,
        },
        intake::confirm_mismatches,
    },
    terminal::time,
};
use anyhow::{Context as _, bail};
use clap::Args;
use microtome_proto::{
    CaseId, MaterialId, Timestamp,
    hold::Hold,
    intake::MismatchQuery,
    material::{Content, Material, MoveMaterial, PatchMaterial},
    search::CaseSearch,
};
use std::collections::BTreeMap;

#[derive(Debug, Args)]
pub(crate) struct RenameArgs {
    /// Material ID (see 'microtome find')
    id: MaterialId,
    /// New name
    name: String,
}

#[derive(Debug, Args)]
pub(crate) struct MoveArgs {
    #[command(flatten)]
    materials: ChosenFiles,
    /// Name or ID of the new case
    #[arg(long, required_unless_present = "by_name")]
    case: Option<String>,
    /// Move each file to the case that is named at the start of its name or barcode
    #[arg(long, conflicts_with = "case")]
    by_name: bool,
}

pub(crate) async fn rename(context: &Context, RenameArgs { id, name }: RenameArgs) -> anyhow::Result<()> {
    let patch = PatchMaterial { name: Some(name), ..PatchMaterial::default() };
    change_each(context, &[id], "renamed", async |id| Ok(context.client.patch_material(id, &patch).await?)).await
}

pub(crate) async fn move_to_case(context: &Context, options: MoveArgs) -> anyhow::Result<()> {
    let given = names::optional(context, options.case.as_deref(), names::case).await?;
    let change = async |id: &MaterialId| {
        let case = match &given {
            Some(case) => case.clone(),
            None => matching_case(context, context.client.material(id).await?).await?,
        };
        confirm_mismatches(context, &case, &MismatchQuery { names: Vec::new(), materials: vec![id.clone()] }).await?;
        Ok(context.client.move_material(id, &MoveMaterial { case: Some(case) }).await?)
    };
    change_each(context, &options.materials.ids(context, "move").await?, "moved", change).await
}

/// Refuses to choose among several cases, because a slide in the wrong case belongs to the wrong patient.
async fn matching_case(context: &Context, material: Material) -> anyhow::Result<CaseId> {
    let barcode = if let Some(Content::Slide { barcode }) = material.content { barcode } else { None };
    let mut cases = BTreeMap::new();
    for text in barcode.into_iter().chain([material.name.clone()]) {
        let search = CaseSearch { for_name: Some(text), limit: Some(2), ..CaseSearch::default() };
        cases.extend(
            context.client.search_cases(&search).await?.items.into_iter().map(|found| (found.case.id, found.case.name)),
        );
    }
    match (cases.pop_first(), cases.pop_first()) {
        (Some((case, _)), None) => Ok(case),
        (Some(one), Some(other)) => bail!(
            "both {} and {} match '{}': choose with --case",
            names::with_name(one.0.as_str(), &one.1),
            names::with_name(other.0.as_str(), &other.1),
            material.name
        ),
        _ => bail!("no case matches '{}': create it with 'microtome cases add', or use --case", material.name),
    }
}

pub(crate) async fn change_each(
    context: &Context,
    ids: &[MaterialId],
    done: &str,
    change: impl AsyncFn(&MaterialId) -> anyhow::Result<Material>,
) -> anyhow::Result<()> {
    let mut outcomes = context.transfers().outcome_counter();
    let mut names = Names::default();
    for id in ids {
        let changed = change(id).await.with_context(|| format!("{id} was not {done}"));
        let outcome = match changed {
            Ok(material) => print_change(context, done, &material, &mut names).await,
            Err(error) => Err(error),
        };
        if ids.len() == 1 {
            return outcome;
        }
        outcomes.count(id.as_str(), outcome)?;
        if outcomes.is_cluster_unreachable() {
            break;
        }
    }
    outcomes.finish(ids.len(), done)
}

pub(super) async fn print_change(
    context: &Context,
    done: &str,
    material: &Material,
    names: &mut Names,
) -> anyhow::Result<()> {
    if context.terminal.json {
        return context.terminal.record(material);
    }
    let place = match (material.trashed_until, &material.terms.case) {
        (Some(until), _) => format!("; {}", describe_trash(until)),
        (None, Some(case)) => format!(" in {}", names.case(&context.client, case).await),
        (None, None) => String::new(),
    };
    let lifetime = match (describe_hold(&material.hold), material.terms.expires_at) {
        (Some(hold), _) => format!("; {hold}"),
        (None, Some(at)) if at <= Timestamp::now() => format!("; it expired at {}", time(at)),
        (None, Some(at)) => format!("; it expires at {}", time(at)),
        (None, None) => String::new(),
    };
    context.terminal.line(&format!("{done} {}: {}{place}{lifetime}", material.id, material.name))
}

pub(crate) fn describe_trash(until: Timestamp) -> String {
    format!("'microtome materials undo' restores it until {}", time(until))
}

/// Says why a file or a place cannot be deleted, if so.
pub(crate) fn describe_hold(hold: &Hold) -> Option<String> {
    let legal = hold.legal_hold.as_ref().map(|reason| format!("legal hold ({reason})"));
    let date = hold.keep_until.map(|until| format!("kept at least until {}", time(until)));
    legal.into_iter().chain(date).reduce(|legal, date| format!("{legal}, {date}"))
}

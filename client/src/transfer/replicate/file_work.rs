//! For the files that both sides have, copies names, notes and annotations.

use super::{
    agreement::{Agreement, Side, Terms},
    annotations::copy_annotations,
    attributes::copy_attributes,
    case_pairs::case_pairs,
    file_pair::FilePair,
    options::AT_TARGET,
    outbox::{Outbox, send_outbox},
    plan::Plan,
    replicated_from_marker::{copied_from, user_metadata},
    replication::Replication,
    sides::{Settled, Sides},
};
use anyhow::Context as _;
use microtome_proto::{
    MaterialId,
    copies::{ListedFile, ListedWork},
    material::{Material, PatchMaterial},
};
use serde_json::json;

/// Pairs with nothing left to do are settled.
pub(super) async fn copy_work(
    replication: &Replication<'_>,
    sides: &mut Sides,
    plan: &Plan,
    pairs: &[FilePair],
    terms: Terms,
    outbox: &mut Outbox,
) -> anyhow::Result<()> {
    if pairs.is_empty() {
        return Ok(());
    }
    let cases = case_pairs(replication, sides);
    let mut outcomes = replication.source.outcome_counter();
    let mut settled = Vec::new();
    for pair in pairs {
        let Some(source) = sides.source.files.get(&pair.original) else { continue };
        let target = match sides.target.files.get(&pair.copy) {
            Some(listed) => listed,
            None => &outside_the_scope(replication, &pair.copy).await?,
        };
        let follows = plan.followers.contains(&pair.copy);
        let both = [source, target].map(|listed| Side { id: listed.file.id.as_str(), work: &listed.work });
        let mut agreement = Agreement::new(replication, terms, &target.file.name, both, follows);
        let is_in_scope = sides.target.files.contains_key(&pair.copy);
        let mut outcome = copy_annotations(replication, [source, target], &mut agreement, outbox).await;
        // A file that is merely equal is the target's own, and keeps its name.
        let is_twin = is_in_scope && (follows || copied_from(&source.file) == Some(pair.copy.as_str()));
        if is_twin {
            outcome = outcome.and(copy_name(replication, [&source.file, &target.file], &mut agreement, outbox).await);
            outcome =
                outcome.and(copy_attributes(replication, [&source.file, &target.file], &mut agreement, outbox).await);
        } else if !source.file.attached.is_empty() && !user_metadata(&source.file).eq(user_metadata(&target.file)) {
            agreement.leave(
                &mut outbox.status.left_out,
                "the target's file was not replicated from here or has moved, and keeps its attributes",
            );
        }
        if is_in_scope {
            agreement.copy_notes(outbox);
        }
        if source.work.notes.is_none() && sides.source.position.is_some() {
            agreement.leave(&mut outbox.status.left_out, "the source's token may not read its notes");
        }
        let case = source.file.terms.case.as_ref().and_then(|id| cases.get(id)).map(|pair| &pair.target.id);
        let is_in_place = is_in_scope && case == target.file.terms.case.as_ref();
        if is_twin && !is_in_place && target.file.origin.is_some() {
            agreement
                .leave(&mut outbox.status.changed_at_target, "it is a result, and stays with its input at the target");
        } else if is_twin && !is_in_place && !follows && !replication.options.overwrite {
            agreement.leave(&mut outbox.status.differing, "it is in another case at the target");
        }
        let is_agreed = if is_twin { agreement.finish(outbox) } else { agreement.is_settled };
        let has_equal_holds = pair.missing_hold.is_none() && !pair.is_held_only_at_target;
        if is_agreed && is_in_place && has_equal_holds && outcome.is_ok() && source.annotations.is_some() {
            settled.push((pair.original.clone(), Settled { copy: pair.copy.clone(), size: source.file.size, follows }));
        }
        outcomes
            .count(&source.file.name, outcome.with_context(|| format!("cannot copy the work on {}", pair.original)))?;
        if outcomes.is_cluster_unreachable() {
            break;
        }
    }
    if !terms.is_dry_run {
        send_outbox(replication, outbox, sides.source.has_copies).await?;
        settled.into_iter().for_each(|(original, pair)| sides.settle(original, pair));
    }
    outcomes.finish(pairs.len(), "compared")
}

/// A copy that somebody has moved to another space or team still gets annotations.
async fn outside_the_scope(replication: &Replication<'_>, copy: &MaterialId) -> anyhow::Result<ListedFile> {
    let file = replication.target.client.material(copy).await.context(AT_TARGET)?;
    Ok(ListedFile { file, is_overwritten: false, annotations: None, work: ListedWork::default() })
}

async fn copy_name(
    replication: &Replication<'_>,
    [file, copy]: [&Material; 2],
    agreement: &mut Agreement<'_>,
    outbox: &mut Outbox,
) -> anyhow::Result<()> {
    let name = json!(file.name);
    if agreement.takes("name", [&name, &json!(copy.name)], None, outbox) {
        if !agreement.terms.is_dry_run {
            let patch = PatchMaterial { name: Some(file.name.clone()), ..PatchMaterial::default() };
            replication.target.client.patch_material(&copy.id, &patch).await.context(AT_TARGET)?;
        }
        agreement.agree("name", &name);
        outbox.status.changes.renamed += 1;
    }
    Ok(())
}

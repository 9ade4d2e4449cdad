//! One round: applies the differences between the listings at the target.

use super::{
    agreement::Terms,
    case_pairs::create_cases,
    cases::copy_cases,
    comparison::{compare, list_sides, open_files, refresh_target},
    conflicts::{list_opposite_moves, list_replaced_files},
    earlier_copies::follow_keys,
    file_pair::is_held,
    file_work::copy_work,
    holds::copy_holds,
    lookups::{PendingRestore, if_found},
    missing_files::{copy_all, due_files},
    moved_files::{move_copy, untrash_copies},
    options::AT_TARGET,
    outbox::{Outbox, send_outbox, takes_work},
    plan::Plan,
    replication::Replication,
    results::copy_runs,
    sides::Sides,
    site_reports::Verdict,
    status::Status,
};
use crate::transfer::{
    failure::{Refused, describe},
    source_restore::SourceRestore,
};
use anyhow::Context as _;
use microtome_proto::{material::Material, site::RoundResult};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::Instant;

/// The result of a round.
pub(super) struct Round {
    pub(super) status: Status,

    /// Set if archived files are left for a later round.
    pub(super) restore: Option<PendingRestore>,
    /// Whether a run at the source has yet to end, whose results were copied.
    pub(super) awaits_run: bool,
    /// A summary of the failures, which have been reported already.
    pub(super) outcome: anyhow::Result<()>,
    pub(super) verdict: Verdict,
}

/// Runs a round, and tells both clusters its result.
pub(super) async fn run_round(
    replication: &Replication<'_>,
    sides: &mut Sides,
    is_first: bool,
) -> anyhow::Result<Round> {
    let start = Instant::now();
    let round = Box::pin(compare_and_apply(replication, sides, is_first)).await;
    let verdict = match &round {
        Ok(round) => round.verdict.clone(),
        Err(error) => Verdict::incomplete(Some(describe(error))),
    };
    replication.reports.report(&verdict, start.elapsed()).await;
    round
}

async fn compare_and_apply(replication: &Replication<'_>, sides: &mut Sides, is_first: bool) -> anyhow::Result<Round> {
    list_sides(replication, sides, is_first).await?;
    let source_restore = SourceRestore::fetch(&replication.source.client).await?;
    let accepted = replication.reports.register(is_first).await?;
    if !replication.target_takes_work.get() {
        replication
            .target_takes_work
            .set(takes_work(&replication.target.client, &replication.options.to).await.context(AT_TARGET)?);
    }
    let unaccepted = source_restore
        .filter(|it| it.awaits_review || !(replication.options.accept_restore || accepted == Some(it.at)));
    let mut terms = Terms {
        only_adds: unaccepted.is_some(),
        is_first,
        source_restored_at: source_restore.map(|it| it.at),
        ..Terms::default()
    };
    if sides.source.has_copies {
        terms.target_restored_at =
            SourceRestore::fetch(&replication.target.client).await.context(AT_TARGET)?.map(|it| it.at);
    }

    let mut round = Box::pin(apply_differences(replication, sides, terms)).await?;
    let Round { status, outcome, verdict, .. } = &mut round;
    status.has_failed = outcome.is_err();
    status.lacks_work = sides.source.position.is_none();
    let blocking = unaccepted.filter(|it| it.awaits_review || status.withheld > 0);
    if !terms.only_adds || (blocking.is_none() && outcome.is_ok() && status.gone == 0) {
        verdict.accepted_restore = terms.source_restored_at;
    }
    if status.differing > 0 && outcome.is_ok() {
        let message = "the target has other values, which are named above: add --overwrite to replace them, or \
                       to keep them, replicate in the other direction with --overwrite";
        *outcome = Err(Refused(message.to_owned()).into());
    }
    if let Some(blocking) = blocking {
        verdict.result = RoundResult::SourceRestored;
        if status.withheld > 0 {
            *outcome = Err(blocking.refusal(status.withheld));
        }
        return Ok(round);
    }
    if !status.is_behind() {
        verdict.result = RoundResult::Complete;
    }
    if !status.is_up_to_date() {
        verdict.finding = Some(status.without_changes().to_string());
    }
    Ok(round)
}

/// Cases and the work on files go before bytes, which take longest.
async fn apply_differences(replication: &Replication<'_>, sides: &mut Sides, terms: Terms) -> anyhow::Result<Round> {
    let mut outbox = Outbox::default();
    if create_cases(replication, sides, &mut outbox).await.context(AT_TARGET)? {
        refresh_target(replication, sides).await?;
    }
    let mut outcome = Box::pin(copy_cases(replication, sides, terms, &mut outbox)).await;
    let mut plan = Box::pin(plan_after_moves(replication, sides, terms, &mut outbox, &mut outcome)).await?;
    outbox.status.count(&replication.name, &plan, sides);
    if plan.missing.iter().any(|missing| missing.refills.is_some()) {
        let finding = format!("copies cannot be read there: {}", outbox.status);
        replication.reports.report(&Verdict::incomplete(Some(finding)), Duration::ZERO).await;
    }
    // Before a held file is overwritten.
    outcome = outcome.and(copy_holds(replication, &plan.pairs, &mut outbox.status).await);
    list_replaced_files(replication, sides, &plan, &mut outbox).await?;
    outcome = outcome.and(Box::pin(copy_work(replication, sides, &plan, &plan.pairs, terms, &mut outbox)).await);

    let wanted: Vec<_> = plan.missing.iter().filter(|missing| !(terms.only_adds && missing.replaces)).collect();
    let due = due_files(&wanted);
    let mut outcomes = replication.source.outcome_counter();
    let (copied, mut restore) = copy_all(replication, &plan, &due, &mut outbox.status, &mut outcomes).await?;
    outcome = outcomes.finish(due.len(), "replicated").and(outcome);
    // The limits have deferred some archived files, and the others were restored at once.
    if due.len() < wanted.len() && !copied.is_empty() && restore.is_none() {
        restore = Some(PendingRestore { retry_after: Duration::ZERO, reason: "not asked for yet".to_owned() });
    }
    outbox.status.holds_missing += copied.iter().filter(|pair| pair.missing_hold.is_some()).count();
    outcome = outcome.and(copy_holds(replication, &copied, &mut outbox.status).await);
    let completed: BTreeSet<_> = copied.iter().filter_map(|pair| pair.completed.as_ref()).collect();
    plan.gone.retain(|copy| !completed.contains(&copy.id));
    outbox.status.gone = plan.gone.len();
    if !copied.is_empty() {
        refresh_target(replication, sides).await?;
        let refilled: BTreeSet<_> = plan.missing.iter().filter_map(|missing| missing.refills.as_ref()).collect();
        plan.followers.extend(copied.iter().map(|pair| &pair.copy).filter(|copy| !refilled.contains(copy)).cloned());
        outcome = outcome.and(Box::pin(copy_work(replication, sides, &plan, &copied, terms, &mut outbox)).await);
        plan.pairs.extend(copied);
    }
    outcome = outcome.and(send_outbox(replication, &mut outbox, sides.source.has_copies).await);
    let awaits_run =
        replication.target_takes_work.get() && Box::pin(copy_runs(replication, sides, &plan.pairs)).await?;
    let mut status = outbox.status;
    if terms.only_adds {
        status.withheld += name_withheld(replication, &plan);
    } else {
        outcome = delete_all(replication, &plan, &mut status).await.and(outcome);
    }
    Ok(Round { status, restore, awaits_run, outcome, verdict: Verdict::incomplete(None) })
}

/// Results move with their inputs, so what is missing is only known after the moves.
async fn plan_after_moves(
    replication: &Replication<'_>,
    sides: &mut Sides,
    terms: Terms,
    outbox: &mut Outbox,
    outcome: &mut anyhow::Result<()>,
) -> anyhow::Result<Plan> {
    let mut open = open_files(replication, sides);
    if terms.only_adds {
        let mut plan = compare(replication, sides, open).await?;
        if untrash_copies(replication, &plan).await.context(AT_TARGET)? {
            plan = compare_anew(replication, sides).await?;
        }
        return Ok(Plan { outlived: BTreeMap::new(), ..plan });
    }
    outbox.status.changes.renamed = follow_keys(replication, &mut open).await.context(AT_TARGET)?;
    let plan = compare(replication, sides, open).await?;
    // First, because an old version of a key must not be completed after the new one.
    for id in &plan.obsolete_uploads {
        if_found(replication.target.client.delete_material(id).await).context(AT_TARGET)?;
    }
    list_opposite_moves(replication, sides, &plan, outbox);
    if let Err(error) = move_all(replication, &plan, &mut outbox.status).await {
        *outcome = Err(error);
    }
    let has_untrashed = untrash_copies(replication, &plan).await.context(AT_TARGET)?;
    if !has_untrashed && outbox.status.changes.moved + outbox.status.changes.renamed == 0 {
        return Ok(plan);
    }
    compare_anew(replication, sides).await
}

async fn compare_anew(replication: &Replication<'_>, sides: &mut Sides) -> anyhow::Result<Plan> {
    refresh_target(replication, sides).await?;
    let open = open_files(replication, sides);
    compare(replication, sides, open).await
}

/// Prints and counts the changes of the plan that do more than add something.
fn name_withheld(replication: &Replication<'_>, plan: &Plan) -> usize {
    let name = |file: &Material| file.terms.key.as_ref().unwrap_or(&file.name).clone();
    let replaced = plan.missing.iter().filter(|missing| missing.replaces);
    let mut lines: Vec<_> = replaced.map(|missing| format!("not overwritten: {}", name(&missing.file))).collect();
    lines.extend(deletions(replication, plan).iter().map(|copy| format!("not deleted: {} ({})", name(copy), copy.id)));

    lines.extend(plan.moves.iter().map(|wanted| format!("not moved to {}: {}", wanted.request.case, wanted.copy)));
    for line in &lines {
        replication.source.note(line);
    }
    lines.len()
}

fn deletions<'p>(replication: &Replication<'_>, plan: &'p Plan) -> Vec<&'p Material> {
    plan.gone.iter().filter(|copy| replication.options.delete && !is_held(copy)).collect()
}

async fn move_all(replication: &Replication<'_>, plan: &Plan, status: &mut Status) -> anyhow::Result<()> {
    let mut outcomes = replication.source.outcome_counter();
    for wanted in &plan.moves {
        let moved = move_copy(replication, wanted).await;
        status.changes.moved += usize::from(moved.is_ok());
        outcomes
            .count(wanted.copy.as_str(), moved.with_context(|| format!("cannot move {} {AT_TARGET}", wanted.copy)))?;
    }
    outcomes.finish(plan.moves.len(), "moved")
}

async fn delete_all(replication: &Replication<'_>, plan: &Plan, status: &mut Status) -> anyhow::Result<()> {
    let mut outcomes = replication.source.outcome_counter();

    let gone = deletions(replication, plan);
    if !replication.options.force && gone.len() * 2 > plan.copies {
        let (gone, copies) = (gone.len(), plan.copies);
        let message = format!(
            "--delete would remove {gone} of the {copies} replicated files at the target: add --force to confirm. \
             Nothing was deleted"
        );
        return Err(Refused(message).into());
    }
    for copy in &gone {
        let deleted =
            delete_copy(replication, copy).await.with_context(|| format!("cannot delete {} ({})", copy.name, copy.id));
        if matches!(deleted, Ok(true)) {
            status.changes.deleted += 1;
            status.gone -= 1;
        }
        outcomes.count(copy.id.as_str(), deleted.map(drop))?;
    }
    outcomes.finish(gone.len(), "deleted")
}

/// Returns false if the source has the key after all. A listing misses a key that is overwritten meanwhile.
async fn delete_copy(replication: &Replication<'_>, copy: &Material) -> anyhow::Result<bool> {
    if let (Some(space), Some(key)) = (&replication.options.space(), &copy.terms.key)
        && if_found(replication.source.client.file_under(space, key).await)?.flatten().is_some()
    {
        return Ok(false);
    }
    if_found(replication.target.client.trash_material(&copy.id).await).context(AT_TARGET)?;
    Ok(true)
}

//! One round: lists both sides, and applies the differences at the target.

use super::{
    AT_TARGET, Replication,
    copy::{CopyOutcome, PendingRestore, if_found},
    holds_and_annotations::{FilePair, is_held},
    plan::{MissingFile, Plan},
    site_reports::Verdict,
    status::{Status, is_archived},
};
use crate::transfer::{
    failure::{OutcomeCounter, Refused},
    progress::TotalProgress,
    source_restore::SourceRestore,
};
use anyhow::Context as _;
use futures_util::{StreamExt as _, stream};
use microtome_proto::{
    MaterialId, Timestamp,
    material::{Material, PatchMaterial},
    site::RoundResult,
};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::{Instant, interval_at};

/// Limits on the archived files that one round asks for, so that restores do not fill the source's disks at once.
const RESTORES_MAX: usize = 256;
const RESTORE_BYTES_MAX: u64 = 100 << 30;
/// The pause after a round is this multiple of the time spent listing, which bounds the load on the coordinators.
const PAUSE_PER_LISTING: u32 = 4;
/// How often a long round shows its delay.
const STATUS_INTERVAL: Duration = Duration::from_secs(60);

/// The result of a round.
pub(super) struct Round {
    pub(super) status: Status,
    /// Ids of the files in the source.
    pub(super) files: BTreeSet<MaterialId>,
    /// Set if archived files are left for a later round.
    pub(super) restore: Option<PendingRestore>,
    /// Minimum time until the next round.
    pub(super) pause: Duration,
    /// A summary of the failures, which have been reported already.
    pub(super) outcome: anyhow::Result<()>,
    result: RoundResult,
    accepted_restore: Option<Timestamp>,
}

impl Replication<'_> {
    /// Runs a round, and tells both clusters its result.
    pub(super) async fn round(&self, is_first: bool) -> anyhow::Result<Round> {
        let start = Instant::now();
        let round = Box::pin(self.apply_differences(is_first)).await;
        let (result, accepted) =
            round.as_ref().map_or((RoundResult::Incomplete, None), |round| (round.result, round.accepted_restore));
        self.reports.report(&Verdict { result, finding: None, accepted_restore: accepted }, start.elapsed()).await;
        round
    }

    async fn apply_differences(&self, is_first: bool) -> anyhow::Result<Round> {
        let start = Instant::now();
        let mut listings = self.list(is_first).await?;
        let pause = start.elapsed() * PAUSE_PER_LISTING;
        let source_restore = SourceRestore::fetch(&self.source.client).await?;
        let accepted = self.reports.register(is_first).await?;
        let unaccepted =
            source_restore.filter(|it| it.awaits_review || !(self.options.accept_restore || accepted == Some(it.at)));
        let only_adds = unaccepted.is_some();
        let withheld_cases = self.copy_cases(&mut listings, only_adds).await.context(AT_TARGET)?;
        let announced = self.copy_announcements(&listings, only_adds).await;
        let new_keys = if only_adds { 0 } else { self.follow_keys(&mut listings).await.context(AT_TARGET)? };
        let mut plan = self.compare(listings).await?;
        if only_adds {
            plan.outlived.clear();
        }
        let mut status = Status::of(&self.name, &plan);
        status.changes.renamed = new_keys;
        let wanted: Vec<_> = plan.missing.iter().filter(|missing| !(only_adds && missing.replaces)).collect();

        let mut outcomes = self.source.outcome_counter();
        // First, because an old version of a key must not be completed after the new one.
        for id in plan.obsolete_uploads.iter().filter(|_| !only_adds) {
            if_found(self.target.client.delete_material(id).await).context(AT_TARGET)?;
        }
        // A copy that comes from the trash takes no hold or annotation before it is back.
        let mut outcome = if only_adds { Ok(()) } else { self.move_all(&plan, &mut status).await };
        // Before a held file is overwritten.
        let announced = announced.map(|withheld| status.withheld += withheld);
        outcome = outcome.and(announced).and(self.copy_holds(&plan.pairs, &mut status).await);
        let due = due_files(&wanted);
        let (copied, restore) = self.copy_all(&plan, &due, &mut status, &mut outcomes).await?;
        outcome = outcomes.finish(due.len(), "replicated").and(outcome);
        // The limits have deferred some archived files, and the others were restored at once.
        let has_more = due.len() < wanted.len() && status.changes.copied > 0;
        let more =
            has_more.then(|| PendingRestore { retry_after: Duration::ZERO, reason: "not asked for yet".to_owned() });

        status.holds_missing += copied.iter().filter(|pair| pair.missing_hold.is_some()).count();
        outcome = outcome.and(self.copy_holds(&copied, &mut status).await);
        let completed: BTreeSet<_> = copied.iter().filter_map(|pair| pair.completed.as_ref()).collect();
        plan.gone.retain(|copy| !completed.contains(&copy.id));
        status.gone = plan.gone.len();
        plan.pairs.extend(copied);
        outcome = outcome.and(self.copy_annotations(&plan.pairs, only_adds, &mut status).await);
        match unaccepted {
            None => outcome = self.rename_and_delete(&plan, &mut status).await.and(outcome),
            Some(_) => status.withheld += withheld_cases + self.name_withheld(&plan),
        }

        let blocking = unaccepted.filter(|it| it.awaits_review || status.withheld > 0);
        let result = match blocking {
            Some(_) => RoundResult::SourceRestored,
            None if outcome.is_ok() && status.missing + status.holds_missing == 0 => RoundResult::Complete,
            None => RoundResult::Incomplete,
        };
        let is_accepted = !only_adds || (blocking.is_none() && outcome.is_ok() && plan.gone.is_empty());
        if let Some(blocking) = blocking.filter(|_| status.withheld > 0) {
            outcome = Err(blocking.refusal(status.withheld));
        }
        let accepted_restore = source_restore.filter(|_| is_accepted).map(|it| it.at);
        Ok(Round { status, files: plan.files, restore: restore.or(more), pause, outcome, result, accepted_restore })
    }

    /// Prints and counts the changes of the plan that do more than add something.
    fn name_withheld(&self, plan: &Plan) -> usize {
        let name = |file: &Material| file.terms.key.as_ref().unwrap_or(&file.name).clone();
        let replaced = plan.missing.iter().filter(|missing| missing.replaces);
        let mut lines: Vec<_> = replaced.map(|missing| format!("not overwritten: {}", name(&missing.file))).collect();
        lines.extend(self.deletions(plan).iter().map(|copy| format!("not deleted: {} ({})", name(copy), copy.id)));
        lines.extend(plan.renames.iter().map(|(id, name)| format!("not renamed to {name}: {id}")));
        lines.extend(plan.moves.iter().map(|wanted| format!("not moved to {}: {}", wanted.request.case, wanted.copy)));
        for line in &lines {
            self.source.note(line);
        }
        lines.len()
    }

    fn deletions<'p>(&self, plan: &'p Plan) -> Vec<&'p Material> {
        plan.gone.iter().filter(|copy| self.options.delete && !is_held(copy)).collect()
    }

    async fn copy_all(
        &self,
        plan: &Plan,
        due: &[&MissingFile],
        status: &mut Status,
        outcomes: &mut OutcomeCounter,
    ) -> anyhow::Result<(Vec<FilePair>, Option<PendingRestore>)> {
        let total = TotalProgress::new(self.source, &self.name);
        total.expect(due.len() as u64, due.iter().map(|missing| missing.file.size).sum());
        let copies = stream::iter(due).map(|missing| {
            let progress = total.start_file(missing.file.size);
            async move {
                let outcome = Box::pin(self.copy(plan, missing, &|done| progress.set(done))).await;
                if matches!(outcome, Ok(CopyOutcome::Copied(_))) {
                    progress.finish();
                } else {
                    progress.skip();
                }
                (&missing.file, outcome)
            }
        });
        let mut copies = copies.buffer_unordered(self.options.jobs.max(1).into());
        let mut ticks = interval_at(Instant::now() + STATUS_INTERVAL, STATUS_INTERVAL);
        let (mut done, mut copied, mut restore) = (BTreeSet::new(), Vec::new(), None);
        while !outcomes.is_cluster_unreachable() {
            let next = tokio::select! {
                next = copies.next() => next,
                _ = ticks.tick() => {
                    status.count_missing(plan, &done);
                    self.show_interim(status)?;
                    continue;
                }
            };
            let Some((file, outcome)) = next else { break };
            let outcome = outcome.map(|outcome| match outcome {
                CopyOutcome::Restoring(pending) => restore = Some(pending),
                CopyOutcome::Gone => done.extend([&file.id]),
                CopyOutcome::Copied(pair) => {
                    status.changes.copied += 1;
                    copied.push(pair);
                    done.insert(&file.id);
                }
            });
            let name = file.terms.key.as_ref().unwrap_or(&file.name);
            let outcome = outcome.with_context(|| format!("cannot replicate {name} ({})", file.id));
            outcomes.count(name, outcome)?;
        }
        status.count_missing(plan, &done);
        Ok((copied, restore))
    }

    fn show_interim(&self, status: &Status) -> anyhow::Result<()> {
        if self.options.follow {
            return (self.on_status)(status);
        }
        // The caller expects one status.
        self.source.note(&status.to_string());
        Ok(())
    }

    async fn move_all(&self, plan: &Plan, status: &mut Status) -> anyhow::Result<()> {
        let mut outcomes = self.source.outcome_counter();
        for wanted in &plan.moves {
            let moved = self.move_copy(wanted).await;
            status.changes.moved += usize::from(moved.is_ok());
            outcomes.count(
                wanted.copy.as_str(),
                moved.with_context(|| format!("cannot move {} {AT_TARGET}", wanted.copy)),
            )?;
        }
        outcomes.finish(plan.moves.len(), "moved")
    }

    async fn rename_and_delete(&self, plan: &Plan, status: &mut Status) -> anyhow::Result<()> {
        let mut outcomes = self.source.outcome_counter();
        for (id, name) in &plan.renames {
            let patch = PatchMaterial { name: Some(name.clone()), ..PatchMaterial::default() };
            let renamed = self.target.client.patch_material(id, &patch).await;
            status.changes.renamed += usize::from(renamed.is_ok());
            outcomes
                .count(id.as_str(), renamed.map(drop).with_context(|| format!("cannot rename {id} {AT_TARGET}")))?;
        }

        let gone = self.deletions(plan);
        if !self.options.force && gone.len() * 2 > plan.copies {
            let (gone, copies) = (gone.len(), plan.copies);
            let message = format!(
                "--delete would remove {gone} of the {copies} replicated files at the target: add --force to confirm. \
                 Nothing was deleted"
            );
            return Err(Refused(message).into());
        }
        for copy in &gone {
            let deleted = self.delete(copy).await.with_context(|| format!("cannot delete {} ({})", copy.name, copy.id));
            if matches!(deleted, Ok(true)) {
                status.changes.deleted += 1;
                status.gone -= 1;
            }
            outcomes.count(copy.id.as_str(), deleted.map(drop))?;
        }
        outcomes.finish(plan.renames.len() + gone.len(), "renamed or deleted")
    }

    /// Returns false if the source has the key after all. A listing misses a key that is overwritten meanwhile.
    async fn delete(&self, copy: &Material) -> anyhow::Result<bool> {
        if let (Some(space), Some(key)) = (&self.options.space(), &copy.terms.key)
            && if_found(self.source.client.file_under(space, key).await)?.flatten().is_some()
        {
            return Ok(false);
        }
        if_found(self.target.client.trash_material(&copy.id).await).context(AT_TARGET)?;
        Ok(true)
    }
}

/// Selects the files for one round. The archived ones come first, so that they are restored while the others are copied.
fn due_files<'p>(missing: &[&'p MissingFile]) -> Vec<&'p MissingFile> {
    let (archived, local): (Vec<_>, Vec<_>) = missing.iter().copied().partition(|missing| is_archived(&missing.file));
    let mut bytes = 0;
    let archived = archived.into_iter().take(RESTORES_MAX).take_while(|missing| {
        let has_room = bytes < RESTORE_BYTES_MAX;
        bytes += missing.file.size;
        has_room
    });
    archived.chain(local).collect()
}

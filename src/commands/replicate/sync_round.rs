//! One round: lists both spaces, and applies the differences at the target.

use super::{
    AT_TARGET, Replication,
    copy::{CopyOutcome, PendingRestore, if_found},
    plan::{MissingFile, Plan, plan},
    status::{Status, is_archived},
};
use crate::{
    commands::space_file_listing::list_space,
    failure::{NotFound, OutcomeCounter, Refused},
    progress::TotalProgress,
    terminal::note,
};
use anyhow::Context as _;
use futures_util::{StreamExt as _, stream};
use microtome_proto::{
    Code, MaterialId,
    material::{Material, PatchMaterial},
};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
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
}

impl Replication<'_> {
    /// Lists both spaces. Without `must_exist`, a source space that does not exist is empty.
    pub(super) async fn compare(&self, must_exist: bool) -> anyhow::Result<Plan> {
        let space = &self.options.space;
        let (source, target) =
            tokio::join!(list_space(self.source, space), list_space(&self.target, self.target_space));
        let (source, target) = (source?, target.context(AT_TARGET)?.unwrap_or_default());
        let exists = source.is_some();
        let mut plan = plan(&self.marker, source.unwrap_or_default().files, &target);
        self.leave_out_private_results(&mut plan).await?;
        // An implicit space disappears with its last file.
        if must_exist && !exists && plan.copies == 0 {
            return Err(NotFound(format!("there is no space '{space}': 'microtome spaces list' lists them")).into());
        }
        Ok(plan)
    }

    /// A copy is an ordinary file, which the whole target space reads. So a result stays behind if an input does.
    async fn leave_out_private_results(&self, plan: &mut Plan) -> anyhow::Result<()> {
        let mut private = BTreeSet::new();
        // Inputs are older than their results, and so come first.
        for MissingFile { file, .. } in &plan.missing {
            let Some(origin) = file.origin.as_ref().filter(|_| file.terms.key.is_none()) else { continue };
            let is_private = match self.source.client.run(&origin.run).await {
                // It is readable without a login.
                Err(error) if error.code() == Some(Code::Unauthorized) => false,
                run => if_found(run)?.is_none_or(|run| {
                    // A result is stored with its first input, even if that has been deleted.
                    run.inputs.iter().any(|id| private.contains(id))
                        || run.inputs.iter().skip(1).any(|id| !plan.files.contains(id))
                }),
            };
            if is_private {
                private.insert(file.id.clone());
                plan.files.remove(&file.id);
                plan.bytes -= file.size;
            }
        }
        plan.missing.retain(|missing| !private.contains(&missing.file.id));
        if !private.is_empty() && !self.options.follow {
            note(&format!("results left out, because they have inputs outside the space: {}", private.len()));
        }
        Ok(())
    }

    pub(super) async fn round(&self, is_first: bool) -> anyhow::Result<Round> {
        let start = Instant::now();
        let plan = self.compare(is_first).await?;
        let pause = start.elapsed() * PAUSE_PER_LISTING;
        let mut status = Status::of(&self.options.space, &plan);
        let mut outcomes = OutcomeCounter::default();
        // First, because an old version of a key must not be completed after the new one.
        for id in &plan.obsolete_uploads {
            if_found(self.target.client.delete_material(id).await).context(AT_TARGET)?;
        }
        let due = due_files(&plan.missing);
        let restore = self.copy_all(&plan, &due, &mut status, &mut outcomes).await?;
        let mut outcome = outcomes.finish(due.len(), "replicated");
        if let Err(error) = self.rename_and_delete(&plan, &mut status).await {
            outcome = Err(error);
        }
        // The limits have deferred some archived files, and the others were restored at once.
        let has_more = due.len() < plan.missing.len() && status.changes.copied > 0;
        let more =
            has_more.then(|| PendingRestore { retry_after: Duration::ZERO, reason: "not asked for yet".to_owned() });
        Ok(Round { status, files: plan.files, restore: restore.or(more), pause, outcome })
    }

    async fn copy_all(
        &self,
        plan: &Plan,
        due: &[&MissingFile],
        status: &mut Status,
        outcomes: &mut OutcomeCounter,
    ) -> anyhow::Result<Option<PendingRestore>> {
        let total = Arc::new(TotalProgress::new(&self.options.space));
        total.expect(due.len() as u64, due.iter().map(|missing| missing.file.size).sum());
        let copies = stream::iter(due).map(|missing| {
            let progress = total.start_file(missing.file.size);
            async move {
                let outcome = Box::pin(self.copy(missing, &|done| progress.set(done))).await;
                if matches!(outcome, Ok(CopyOutcome::Copied)) {
                    progress.finish();
                } else {
                    progress.skip();
                }
                (&missing.file, outcome)
            }
        });
        let mut copies = copies.buffer_unordered(self.options.jobs.into());
        let mut ticks = interval_at(Instant::now() + STATUS_INTERVAL, STATUS_INTERVAL);
        let (mut done, mut restore) = (BTreeSet::new(), None);
        while !outcomes.is_cluster_unreachable() {
            let next = tokio::select! {
                next = copies.next() => next,
                _ = ticks.tick() => {
                    status.count_missing(plan, &done);
                    total.suspend(|| self.show_interim(status))?;
                    continue;
                }
            };
            let Some((file, outcome)) = next else { break };
            let outcome = outcome.map(|outcome| match outcome {
                CopyOutcome::Restoring(pending) => restore = Some(pending),
                CopyOutcome::Copied | CopyOutcome::Gone => {
                    status.changes.copied += usize::from(matches!(outcome, CopyOutcome::Copied));
                    done.insert(&file.id);
                }
            });
            let name = file.terms.key.as_ref().unwrap_or(&file.name);
            let outcome = outcome.with_context(|| format!("cannot replicate {name} ({})", file.id));
            total.suspend(|| outcomes.count(name, outcome))?;
        }
        status.count_missing(plan, &done);
        Ok(restore)
    }

    fn show_interim(&self, status: &Status) -> anyhow::Result<()> {
        if self.options.follow {
            return status.print(self.source.terminal);
        }
        // Standard output gets only the final status.
        note(&status.to_string());
        Ok(())
    }

    async fn rename_and_delete(&self, plan: &Plan, status: &mut Status) -> anyhow::Result<()> {
        let mut outcomes = OutcomeCounter::default();
        for (id, name) in &plan.renames {
            let patch = PatchMaterial { name: Some(name.clone()), ..PatchMaterial::default() };
            let renamed = self.target.client.patch_material(id, &patch).await;
            status.changes.renamed += usize::from(renamed.is_ok());
            outcomes
                .count(id.as_str(), renamed.map(drop).with_context(|| format!("cannot rename {id} {AT_TARGET}")))?;
        }
        let gone = if self.options.delete { plan.gone.as_slice() } else { &[] };
        if !self.options.force && gone.len() * 2 > plan.copies {
            let (gone, copies) = (gone.len(), plan.copies);
            let message = format!(
                "--delete would remove {gone} of the {copies} replicated files at the target: add --force to confirm. \
                 Nothing was deleted"
            );
            return Err(Refused(message).into());
        }
        for copy in gone {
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
        if let Some(key) = &copy.terms.key
            && if_found(self.source.client.file_under(&self.options.space, key).await)?.flatten().is_some()
        {
            return Ok(false);
        }
        if_found(self.target.client.delete_material(&copy.id).await).context(AT_TARGET)?;
        Ok(true)
    }
}

/// Selects the files for one round. The archived ones come first, so that they are restored while the others are copied.
fn due_files(missing: &[MissingFile]) -> Vec<&MissingFile> {
    let (archived, local): (Vec<_>, Vec<_>) = missing.iter().partition(|missing| is_archived(&missing.file));
    let mut bytes = 0;
    let archived = archived.into_iter().take(RESTORES_MAX).take_while(|missing| {
        let has_room = bytes < RESTORE_BYTES_MAX;
        bytes += missing.file.size;
        has_room
    });
    archived.chain(local).collect()
}

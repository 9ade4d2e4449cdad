//! Copies the missing files of a round, several at a time.

use super::{
    copy::{CopyOutcome, copy_file},
    file_pair::FilePair,
    lookups::PendingRestore,
    plan::{MissingFile, Plan},
    replication::Replication,
    status::{Status, is_archived},
};
use crate::transfer::{failure::OutcomeCounter, progress::TotalProgress};
use anyhow::Context as _;
use futures_util::{StreamExt as _, stream};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::{Instant, interval_at};

/// Limits on the archived files that one round asks for, so that restores do not fill the source's disks at once.
const RESTORES_MAX: usize = 256;
const RESTORE_BYTES_MAX: u64 = 100 << 30;

/// How often a long round shows its delay.
const STATUS_INTERVAL: Duration = Duration::from_secs(60);

pub(super) async fn copy_all(
    replication: &Replication<'_>,
    plan: &Plan,
    due: &[&MissingFile],
    status: &mut Status,
    outcomes: &mut OutcomeCounter,
) -> anyhow::Result<(Vec<FilePair>, Option<PendingRestore>)> {
    let total = TotalProgress::new(replication.source, &replication.name);
    total.expect(due.len() as u64, due.iter().map(|missing| missing.file.size).sum());
    let copies = stream::iter(due).map(|missing| {
        let progress = total.start_file(missing.file.size);
        async move {
            let outcome = Box::pin(copy_file(replication, plan, missing, &|done| progress.set(done))).await;
            if matches!(outcome, Ok(CopyOutcome::Copied(_))) {
                progress.finish();
            } else {
                progress.skip();
            }
            (&missing.file, outcome)
        }
    });
    let mut copies = copies.buffer_unordered(replication.options.jobs.max(1).into());
    let mut ticks = interval_at(Instant::now() + STATUS_INTERVAL, STATUS_INTERVAL);
    let mut done = BTreeSet::new();
    let mut copied = Vec::new();
    let mut restore = None;
    while !outcomes.is_cluster_unreachable() {
        let next = tokio::select! {
            next = copies.next() => next,
            _ = ticks.tick() => {
                status.count_missing(plan, &done);
                show_interim(replication, status)?;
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

fn show_interim(replication: &Replication<'_>, status: &Status) -> anyhow::Result<()> {
    if replication.options.follow {
        return (replication.on_status)(status);
    }
    // The caller expects one status.
    replication.source.note(&status.to_string());
    Ok(())
}

/// Selects the files for one round. The archived ones come first, so that they are restored while the others are copied.
pub(super) fn due_files<'p>(missing: &[&'p MissingFile]) -> Vec<&'p MissingFile> {
    let (archived, local): (Vec<_>, Vec<_>) = missing.iter().copied().partition(|missing| is_archived(&missing.file));
    let mut bytes = 0;
    let archived = archived.into_iter().take(RESTORES_MAX).take_while(|missing| {
        let has_room = bytes < RESTORE_BYTES_MAX;
        bytes += missing.file.size;
        has_room
    });
    archived.chain(local).collect()
}

//! Has all archived copies read again from time to time, and the damaged ones until they are repaired.

use super::{STEP_INTERVAL, jobs::ArchiveKeeper};
use crate::{
    control::{leader_timer::LeaderTimer, unreadable},
    core::{
        data::{
            commands::archive::ArchiveCommand,
            records::{
                archives::{DamagedCopies, ScrubProgress},
                background::{Job, JobKind},
                materials::Materials,
            },
            state::reader::TableReader as _,
        },
        safekeeping::archive::{
            health::{NextCopy, next_copy},
            policy::ArchivePolicy,
        },
    },
};
use microtome_outgoing_http::retry_delay;
use microtome_proto::{Code, MaterialId, Problem, Timestamp, internal::ArchiveJobKind};
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

/// How often a scrub records how far it is.
const SAVE_INTERVAL: Duration = Duration::from_secs(30);
/// Between two steps of the search for copies, which would otherwise take a core.
const SEARCH_PAUSE: Duration = Duration::from_millis(20);
/// The pause between the checks of damaged copies doubles up to this, because each check reads them whole.
const RECHECK_PAUSE_MAX: Duration = Duration::from_secs(3_600);

impl ArchiveKeeper<'_> {
    pub(super) async fn scrub_regularly(&self, policy: &ArchivePolicy) {
        let mut timer = LeaderTimer::every(
            STEP_INTERVAL,
            self.control,
            Job::new(
                JobKind::Upkeep,
                format!("scrubs of {}", policy.name),
                format!("Starting the scrubs of the archive '{}'", policy.name),
            ),
        );
        while timer.tick(self.stop).await {
            // The evidence tells of an archive that fails, and of a scrub that does not end.
            if let Err(problem) = Box::pin(self.continue_scrub(policy)).await {
                tracing::debug!(archive = policy.name, %problem, "a scrub is interrupted");
            }
        }
    }

    async fn continue_scrub(&self, policy: &ArchivePolicy) -> Result<(), Problem> {
        let (archive, layout) = (&policy.name, policy.layout);
        let Some(Ok(probe)) = self.latest_probe(archive) else { return Ok(()) };
        self.compare_after_restore(archive).await?;
        let saved = self.health(archive)?.scrub;
        let identified_at_s = probe.identified_at_s;
        let mut scrub = if saved.layout == layout && saved.identified_at_s == identified_at_s {
            saved.clone()
        } else {
            ScrubProgress { layout, identified_at_s, ..ScrubProgress::default() }
        };
        let is_recent =
            |at| at <= Timestamp::now() && Duration::from_millis(Timestamp::now().millis_since(at)) < probe.scrub_every;
        if probe.scrub_bytes_per_s == 0 || (scrub.cursor.is_none() && scrub.started_at.is_some_and(is_recent)) {
            return Ok(());
        }
        if scrub.cursor.is_none() {
            scrub.started_at = Some(Timestamp::now());
        }
        let result = self.scrub_for_a_while(policy, &mut scrub).await;
        if result.is_ok() || (scrub.cursor.is_some() && scrub != saved) {
            self.propose(ArchiveCommand::SetScrub { archive: archive.clone(), scrub }).await?;
        }
        result
    }

    async fn scrub_for_a_while(&self, policy: &ArchivePolicy, scrub: &mut ScrubProgress) -> Result<(), Problem> {
        let started = Instant::now();
        while started.elapsed() < SAVE_INTERVAL {
            let next = self.control.group.read(|view| next_copy(view, &policy.name, scrub.cursor.as_ref()));
            scrub.cursor = Some(match next.map_err(|error| unreadable(&error))? {
                NextCopy::Found { material, size } => {
                    self.scrub_copy(policy, &material, size).await?;
                    material
                }
                NextCopy::NoneUpTo(material) => {
                    sleep(SEARCH_PAUSE).await;
                    material
                }
                NextCopy::End => {
                    (scrub.cursor, scrub.ended_at) = (None, Some(Timestamp::now()));
                    break;
                }
            });
        }
        Ok(())
    }

    /// Takes at least as long as the scrub's rate requires.
    async fn scrub_copy(&self, policy: &ArchivePolicy, id: &MaterialId, size: u64) -> Result<(), Problem> {
        let Some(Ok(probe)) = self.latest_probe(&policy.name) else {
            return Err(Problem::new(Code::ArchiveUnavailable, "the archive has not passed a recent check"));
        };
        let (lock, started, nodes) = (self.lock(id).await, Instant::now(), self.control.nodes_up()?);
        let scrub = || Box::pin(self.run_job(&policy.name, id, ArchiveJobKind::Scrub));
        if scrub().await.is_err()
            && let Err(problem) = scrub().await
        {
            if problem.code != Code::ArchiveUnavailable {
                return Err(problem);
            }
            // If the archive works, it is this copy that cannot be read, and the others must not wait for it.
            for (_, node) in &nodes {
                self.control.probe_archive(policy, node, false).await?;
            }
            self.set_damage(id, Some(problem.detail)).await?;
        }
        drop(lock);
        let rate = probe.scrub_bytes_per_s.saturating_mul(nodes.len() as u64);
        sleep_until(started + Duration::from_millis(size.saturating_mul(1_000).checked_div(rate).unwrap_or(0))).await;
        Ok(())
    }

    pub(super) async fn recheck_damage(&self) {
        let mut timer =
            LeaderTimer::every(STEP_INTERVAL, self.control, Job::upkeep("Looking for damaged archived copies"));
        let mut damaged_rounds = 0;
        let next = |after: Option<&MaterialId>| {
            self.control.group.read(|view| view.scan_records::<DamagedCopies>(&[], after).next())?.ok()
        };
        while timer.tick(self.stop).await {
            let mut cursor = None;
            while let Some((id, copy)) = next(cursor.as_ref()) {
                let size = self.control.stored::<Materials>(&id).ok().flatten().map_or(0, |record| record.size);
                if let Some(policy) = self.policies.iter().find(|policy| policy.name == copy.archive)
                    && let Err(problem) = self.scrub_copy(policy, &id, size).await
                {
                    tracing::debug!(material = %id, %problem, "cannot check a damaged copy");
                }
                cursor = Some(id);
                tokio::task::yield_now().await;
            }
            if next(None).is_some() {
                sleep(retry_delay(STEP_INTERVAL, RECHECK_PAUSE_MAX, damaged_rounds)).await;
                damaged_rounds += 1;
            } else {
                damaged_rounds = 0;
            }
        }
    }
}

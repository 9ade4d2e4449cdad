//! Repeats rounds until the standby is up to date or, with `--follow`, for good.

use super::{records::Pipe, refills::Refills, roles::Pair, status::StandbyStatus};
use crate::transfer::{
    failure::{FailureKind, describe},
    observer::OnResult,
    replicate::{
        bandwidth::follow_limit,
        options::{AT_TARGET, ReplicateOptions},
        retries::{ROUND_INTERVAL, Retries},
        site_reports::{SiteReports, Verdict},
        status::check_all_verified,
    },
};
use anyhow::{Context as _, bail};
use microtome_proto::{site::RoundResult, standby::PageOptions};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// Missing files that are queued at a time.
const QUEUED_MAX: usize = 100_000;
/// Asking for the missing files takes at most one part in this many of the time.
const PAUSE_PER_SURVEY: u32 = 20;
const BUSY_STATUS_INTERVAL: Duration = Duration::from_secs(60);
/// A single run ends after this many waves of files, even if new ones keep arriving.
const WAVES_MAX: usize = 10;

struct Rounds<'a> {
    pair: &'a Pair<'a>,
    records: Pipe<'a>,
    to_target: Refills<'a>,
    /// What the source has lost, or has merged from the target.
    to_source: Refills<'a>,
    survey_due: Instant,
    status: StandbyStatus,
}

pub(super) async fn run(
    pair: &Pair<'_>,
    options: &ReplicateOptions,
    on_status: OnResult<'_, StandbyStatus>,
) -> anyhow::Result<()> {
    let Pair { source, target, .. } = *pair;
    let limit = Arc::default();
    let _updates = follow_limit(source.client.clone(), Arc::clone(&limit)).await;
    let reports = SiteReports::new(source, target, options, &pair.at_source.cluster);
    if !pair.source_stands_by() {
        reports.register(true).await?;
    }
    let page_options = PageOptions {
        dry_run: None,
        accept_restore: Some(options.accept_restore),
        keep_s: Some(options.keep_s),
        population: options.population,
    };
    let mut rounds = Rounds {
        pair,
        records: Pipe::forwards(source, target, page_options),
        to_target: Refills::new(source, target, options, &limit),
        to_source: Refills::new(target, source, options, &limit),
        survey_due: Instant::now(),
        status: StandbyStatus::default(),
    };
    if options.follow { rounds.follow(&reports, on_status).await } else { rounds.catch_up(&reports, on_status).await }
}

impl Rounds<'_> {
    async fn catch_up(
        &mut self,
        reports: &SiteReports<'_>,
        on_status: OnResult<'_, StandbyStatus>,
    ) -> anyhow::Result<()> {
        let mut shown_at = Instant::now();
        let mut waves = 0;
        loop {
            let begins_wave = !self.is_busy();
            if begins_wave {
                self.survey_due = Instant::now();
            }
            self.round(reports).await?;
            let goes_on = self.status.awaits_nodes || self.is_busy();
            if !goes_on || (waves >= WAVES_MAX && begins_wave) {
                break;
            }
            if shown_at.elapsed() > BUSY_STATUS_INTERVAL {
                self.pair.source.note(&self.status.to_string());
                shown_at = Instant::now();
            }
            waves += usize::from(begins_wave && self.is_busy() && self.to_target.outstanding.len() < QUEUED_MAX);
            self.pause().await?;
        }
        on_status(&self.status)?;
        if let Some(failure) = self.first_failure() {
            bail!("not all files were copied: {failure}");
        }
        if self.to_target.outstanding.values().any(|waiting| !waiting.is_new) {
            bail!("the target still lacks files that were sent to it: see 'microtome status' there");
        }
        check_all_verified(self.status.unverified)
    }

    async fn follow(
        &mut self,
        reports: &SiteReports<'_>,
        on_status: OnResult<'_, StandbyStatus>,
    ) -> anyhow::Result<()> {
        let mut retries = Retries::default();
        let mut shown = None;
        let mut shown_at = Instant::now();
        loop {
            match self.round(reports).await {
                Ok(()) => retries = Retries::default(),
                Err(error) if FailureKind::of(&error) == FailureKind::Unreachable => {
                    sleep(retries.after(self.pair.source, &error)).await;
                    shown = None;
                    continue;
                }
                Err(error) => return Err(error),
            }
            let is_settled = self.status.is_up_to_date() && shown.as_ref() != Some(&self.status);
            if is_settled || (!self.status.is_up_to_date() && shown_at.elapsed() > BUSY_STATUS_INTERVAL) {
                on_status(&self.status)?;
                self.status.forget_changes();
                shown = Some(self.status.clone());
                shown_at = Instant::now();
            } else if self.status.is_up_to_date() {
                shown_at = Instant::now();
            }
            self.pause().await?;
        }
    }

    fn is_busy(&self) -> bool {
        self.to_target.is_busy() || self.to_source.is_busy()
    }

    /// It ends early when the last file has been sent.
    async fn pause(&mut self) -> anyhow::Result<()> {
        if !self.is_busy() {
            sleep(ROUND_INTERVAL).await;
            return Ok(());
        }
        let deadline = Instant::now() + ROUND_INTERVAL;
        self.to_target.wait_until(deadline).await?;
        self.to_source.wait_until(deadline).await?;
        if !self.is_busy() {
            // Only the receiver's own list shows that they are verified.
            self.survey_due = Instant::now();
        }
        Ok(())
    }

    async fn round(&mut self, reports: &SiteReports<'_>) -> anyhow::Result<()> {
        let outcome = self.exchange().await;
        let verdict = match &outcome {
            Ok(()) => self.verdict(),
            Err(error) => Some(Verdict::incomplete(Some(describe(error)))),
        };
        if let Some(verdict) = verdict {
            reports.report(&verdict, Duration::from_secs(self.status.delay_s)).await;
        }
        outcome
    }

    async fn exchange(&mut self) -> anyhow::Result<()> {
        let passed = self.records.pass().await?;
        self.status.records += passed.changed;
        self.to_target.add(passed.new_files, true);
        if Instant::now() >= self.survey_due || (passed.changed > 0 && !self.is_busy()) {
            self.survey().await?;
        }
        self.status.copied += std::mem::take(&mut self.to_target.copied);
        self.status.copied_back += std::mem::take(&mut self.to_source.copied);
        let waiting = self.to_target.outstanding.values();
        self.status.count_missing(waiting.clone().map(|waiting| &waiting.file));
        self.status.delay_s = waiting.map(|waiting| waiting.since).min().map_or(0, |oldest| oldest.elapsed().as_secs());
        Ok(())
    }

    /// Asks both clusters which files they cannot read.
    async fn survey(&mut self) -> anyhow::Result<()> {
        let start = Instant::now();
        let at_target = self.pair.target.client.missing_files(QUEUED_MAX).await.context(AT_TARGET)?;
        self.status.faults = at_target.faults;
        self.status.awaits_nodes = at_target.awaits_nodes;
        self.to_target.update(at_target.items);
        let mut lost = self.pair.source.client.missing_files(QUEUED_MAX).await?.items;
        lost.retain(|file| file.is_lost && !self.to_target.outstanding.contains_key(&file.id));
        self.to_source.update(lost);
        self.status.take_totals(&self.pair.source.client.standby_state().await?);
        self.survey_due = Instant::now() + start.elapsed() * PAUSE_PER_SURVEY;
        Ok(())
    }

    fn first_failure(&self) -> Option<String> {
        let mut all = self.to_target.outstanding.values().chain(self.to_source.outstanding.values());
        all.find_map(|waiting| waiting.failure.as_ref().map(describe))
    }

    /// New files on their way are only a delay. `None` while it is too early to say.
    fn verdict(&self) -> Option<Verdict> {
        let lacking =
            self.to_target.outstanding.values().filter(|waiting| !waiting.is_new || waiting.failure.is_some()).count();
        let mut findings = self.status.faults.clone();
        if lacking > 0 {
            findings.insert(0, format!("files that cannot be read there: {lacking}"));
            findings.extend(self.first_failure());
        }
        if !findings.is_empty() {
            return Some(Verdict::incomplete(Some(findings.join("; "))));
        }
        if self.status.awaits_nodes {
            return None;
        }
        Some(Verdict { result: RoundResult::Complete, finding: None, accepted_restore: None })
    }
}

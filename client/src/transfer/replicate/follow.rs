//! `replicate --follow`: starts a round whenever one of the sides has changed.

use super::{
    comparison::refresh_target,
    replication::Replication,
    retries::{RETRY_DELAY_MAX, ROUND_INTERVAL, Retries},
    sides::Sides,
    site_reports::Verdict,
    sync_round::run_round,
};
use crate::transfer::failure::FailureKind;
use microtome_proto::site::RoundResult;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// A cluster that is read without a token is listed whole in each round, which then takes at most one part in this many of the time.
const PAUSE_PER_LISTING: u32 = 10;
const PAUSE_MAX: Duration = Duration::from_secs(300);

/// Replicates until a cluster rejects the listing, for example because a token has expired.
pub(super) async fn run(replication: &Replication<'_>) -> anyhow::Result<()> {
    let mut sides = Sides::default();
    let mut retries = Retries::default();
    let mut shown = None;
    loop {
        let start = Instant::now();
        let round = match run_round(replication, &mut sides, shown.is_none()).await {
            Err(error) if FailureKind::of(&error) == FailureKind::Unreachable => {
                sleep(retries.after(replication.source, &error)).await;
                continue;
            }
            round => round?,
        };
        if round.outcome.is_err() || shown.as_ref() != Some(&round.status) {
            (replication.on_status)(&round.status)?;
        }
        shown = Some(round.status.without_changes());
        let mut waits = Vec::from_iter(round.restore.map(|restore| restore.retry_after));
        match &round.outcome {
            Ok(()) => retries = Retries::default(),
            Err(error) => waits.push(retries.after(replication.source, error)),
        }
        if round.awaits_run {
            waits.push(ROUND_INTERVAL);
        }
        // No listing shows the end of a review, or a new account.
        if round.verdict.result != RoundResult::Complete {
            waits.push(RETRY_DELAY_MAX);
        }
        if sides.source.position.is_none() || sides.target.position.is_none() {
            sleep((start.elapsed() * PAUSE_PER_LISTING).clamp(ROUND_INTERVAL, PAUSE_MAX)).await;
        } else {
            wait_for_change(replication, &mut sides, &round.verdict, waits.into_iter().min()).await;
        }
    }
}

/// An error ends the wait too, and the next round shows it.
async fn wait_for_change(
    replication: &Replication<'_>,
    sides: &mut Sides,
    verdict: &Verdict,
    at_most: Option<Duration>,
) {
    let start = Instant::now();
    // A failed upload changes the target, and is no reason to try again at once.
    if verdict.result != RoundResult::Complete && refresh_target(replication, sides).await.is_err() {
        return;
    }
    loop {
        sleep(ROUND_INTERVAL).await;
        if at_most.is_some_and(|wait| start.elapsed() >= wait)
            || sides.source.refresh(replication.source, &replication.options.from).await.unwrap_or(true)
            || refresh_target(replication, sides).await.unwrap_or(true)
        {
            return;
        }
        replication.reports.report(verdict, Duration::ZERO).await;
    }
}

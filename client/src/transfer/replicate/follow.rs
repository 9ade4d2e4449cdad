//! `replicate --follow`: starts a round whenever the source space has changed.

use super::{Replication, plan::normalised};
use crate::transfer::{Context, event_subscription::MaterialEvents, failure::FailureKind};
use microtome_proto::{MaterialId, event::Event};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::{Instant, sleep};

/// Time until the next round without a change in the source. It repairs changes at the target.
const IDLE_INTERVAL: Duration = Duration::from_secs(300);
/// Delay after a failed round. It doubles with each further one.
const RETRY_DELAY_MIN: Duration = Duration::from_secs(1);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(60);

/// Replicates until a cluster rejects the listing, for example because a token has expired.
pub(super) async fn run(replication: &Replication<'_>) -> anyhow::Result<()> {
    let mut events = MaterialEvents::subscribe(&replication.source.client);
    let (mut files, mut is_first) = (BTreeSet::new(), true);
    let (mut deadline, mut retry_delay) = (Instant::now() + RETRY_DELAY_MAX, RETRY_DELAY_MIN);
    loop {
        let batch = events.next_batch(Some(deadline)).await?;
        if Instant::now() < deadline && !batch.iter().any(|event| concerns(event, replication.options.space(), &files))
        {
            continue;
        }
        let (outcome, restore) = match replication.round(is_first).await {
            Ok(round) => {
                (replication.on_status)(&round.status)?;
                (files, is_first) = (round.files, false);
                sleep(round.pause).await;
                (round.outcome, round.restore)
            }
            Err(error) if FailureKind::of(&error) == FailureKind::Unreachable => (Err(error), None),
            Err(error) => return Err(error),
        };
        let mut wait = restore.map_or(IDLE_INTERVAL, |restore| restore.retry_after);
        match outcome {
            Ok(()) => retry_delay = RETRY_DELAY_MIN,
            Err(error) => {
                replication.source.observer.failure(&error);
                wait = wait.min(retry_delay);
                retry_delay = RETRY_DELAY_MAX.min(retry_delay * 2);
            }
        }
        deadline = Instant::now() + wait;
    }
}

/// Whether an event may change the space, which had `files` in the last round. Without a space, any case counts.
fn concerns(event: &Event, space: Option<&str>, files: &BTreeSet<MaterialId>) -> bool {
    match event {
        Event::Material(file) => {
            let is_in_space = space.map_or(file.terms.case.is_some(), |space| {
                file.terms.space.as_deref().map(normalised) == Some(normalised(space))
            });
            files.contains(&file.id) || (is_in_space && file.blake3.is_some())
        }
        Event::MaterialDeleted(id) => files.contains(id),
        _ => true,
    }
}

/// How often the clusters are asked what has changed.
pub(super) const ROUND_INTERVAL: Duration = Duration::from_secs(1);

/// The delay after a failed round, which doubles with each further one.
#[derive(Default)]
pub(super) struct Retries(Duration);

impl Retries {
    /// Shows the error, and returns how long to wait.
    pub(super) fn after(&mut self, context: &Context, error: &anyhow::Error) -> Duration {
        context.observer.failure(error);
        self.0 = (self.0 * 2).clamp(ROUND_INTERVAL, RETRY_DELAY_MAX);
        self.0
    }
}

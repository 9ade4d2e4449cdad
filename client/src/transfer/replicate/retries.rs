//! The pauses between rounds.

use crate::transfer::context::Context;
use microtome_outgoing_http::retry_delay;
use std::time::Duration;

/// How often the clusters are asked what has changed.
pub(super) const ROUND_INTERVAL: Duration = Duration::from_secs(1);
pub(super) const RETRY_DELAY_MAX: Duration = Duration::from_secs(60);

/// The number of failed rounds in a row.
#[derive(Default)]
pub(super) struct Retries(u32);

impl Retries {
    /// Shows the error, and returns how long to wait.
    pub(super) fn after(&mut self, context: &Context, error: &anyhow::Error) -> Duration {
        context.observer.failure(error);
        let delay = retry_delay(ROUND_INTERVAL, RETRY_DELAY_MAX, self.0);
        self.0 += 1;
        delay
    }
}

//! The state of the operator's check of one upload: running, or failed and waiting for a retry.

use microtome_outgoing_http::retry_delay;
use parking_lot::Mutex;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// Initial and maximum delay before retrying an inconclusive check.
const RETRY_DELAYS: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(60));

#[derive(Debug, Default)]
pub(super) struct CheckState {
    /// The secret of the download URL while a check is running. It grants access to the unpublished file.
    pub(super) running: watch::Sender<Option<String>>,
    pub(super) failed: Mutex<Option<CheckFailure>>,
}

/// The last inconclusive check.
#[derive(Debug, Clone)]
pub(crate) struct CheckFailure {
    pub(super) retry_at: Instant,
    earlier_failures: u32,
    pub(super) reason: String,
}

impl CheckState {
    pub(super) fn secret(&self) -> Option<String> {
        self.running.borrow().clone()
    }

    /// Waits until a check starts.
    pub(super) async fn started(&self) {
        // The channel cannot close while `self` is borrowed.
        let _ = self.running.subscribe().wait_for(Option::is_some).await;
    }

    pub(super) fn fail(&self, reason: String) {
        let mut failed = self.failed.lock();
        let earlier_failures = failed.as_ref().map_or(0, |before| before.earlier_failures + 1);
        let delay = retry_delay(RETRY_DELAYS.0, RETRY_DELAYS.1, earlier_failures);
        *failed = Some(CheckFailure { retry_at: Instant::now() + delay, earlier_failures, reason });
    }
}

/// Marks the check as running until dropped.
pub(super) struct RunningCheck<'a>(pub(super) &'a CheckState);

impl Drop for RunningCheck<'_> {
    fn drop(&mut self) {
        self.0.running.send_replace(None);
    }
}

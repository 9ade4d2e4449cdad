//! Measures how long an upload has received no data.

use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// Time of the client's last activity.
#[derive(Debug)]
pub(super) struct IdleTimer(pub(super) Mutex<Instant>);

impl IdleTimer {
    /// Creates a timer that has already been idle for `before`.
    pub(super) fn since(before: Duration) -> Self {
        let now = Instant::now();
        Self(Mutex::new(now.checked_sub(before).unwrap_or(now)))
    }

    /// Resets the timer.
    pub(super) fn touch(&self) {
        *self.0.lock() = Instant::now();
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.0.lock().elapsed()
    }
}

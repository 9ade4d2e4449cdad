//! Counts the failures of a transfer for [`retry_pause`].

use crate::transport::retry_pause;
use std::time::Duration;

#[derive(Debug)]
pub(crate) struct Backoff(u32);

impl Backoff {
    pub(crate) const fn new() -> Self {
        Self(0)
    }

    pub(crate) fn next(&mut self) -> Duration {
        self.0 += 1;
        retry_pause(self.0 - 1)
    }
}

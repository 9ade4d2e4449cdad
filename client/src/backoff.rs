//! Retry delays.

use rand::Rng as _;
use std::time::Duration;

const INITIAL_DELAY: Duration = Duration::from_millis(100);
const DELAY_MAX: Duration = Duration::from_secs(3);

/// Exponential backoff. Each delay is random within the upper half of the interval, so that clients do not retry in
/// lockstep.
#[derive(Debug)]
pub(crate) struct Backoff {
    interval: Duration,
}

impl Backoff {
    pub(crate) fn new() -> Self {
        Self { interval: INITIAL_DELAY }
    }

    pub(crate) fn next(&mut self) -> Duration {
        let wait = self.interval.mul_f64(rand::rng().random_range(0.5..1.0));
        self.interval = (self.interval * 2).min(DELAY_MAX);
        wait
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_grow_up_to_a_limit() {
        let mut backoff = Backoff::new();
        let waits: Vec<_> = (0..20).map(|_| backoff.next()).collect();
        assert!(waits[0] <= INITIAL_DELAY && waits[0] >= INITIAL_DELAY / 2);
        assert!(waits[4] > waits[0]);
        assert!(waits.iter().all(|wait| *wait <= DELAY_MAX));
    }
}

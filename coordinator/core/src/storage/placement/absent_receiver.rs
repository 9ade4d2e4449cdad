//! How long an upload waits for its node, before it begins again on another.

use microtome_proto::internal::timer::Timer;
use std::time::Duration;

/// Enough for the restart of a process.
const PATIENCE_MIN: Timer = Timer::from_secs(20).in_tests_of("uploads", 4);
/// Enough for the restart of a machine.
const PATIENCE_MAX: Duration = Duration::from_secs(300);
/// An office's line, of about 100 Mbit/s.
const BYTES_PER_SECOND: u64 = 10_000_000;

/// Waiting is worth about as much time as it would take to send the `received` bytes again.
pub fn patience(received: u64) -> Duration {
    Duration::from_secs(received / BYTES_PER_SECOND).clamp(PATIENCE_MIN.get(), PATIENCE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upload_waits_longer_the_more_it_would_lose() {
        assert_eq!([0, 1_000_000_000, u64::MAX].map(|received| patience(received).as_secs()), [20, 100, 300]);
    }
}

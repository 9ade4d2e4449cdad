//! The delay before a retry.

use backon::{BackoffBuilder as _, ExponentialBuilder};
use std::time::Duration;

/// Enough for any delay to reach its maximum.
const DOUBLINGS_MAX: usize = 64;

/// Returns the delay after a failure: `first`, doubled for each earlier failure in a row, and at most `max`.
pub fn retry_delay(first: Duration, max: Duration, earlier_failures: u32) -> Duration {
    let delays = ExponentialBuilder::new().with_min_delay(first).with_max_delay(max).with_max_times(DOUBLINGS_MAX);
    delays.build().nth(earlier_failures as usize).unwrap_or(max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_and_stay_at_their_maximum() {
        let after = |earlier_failures| retry_delay(Duration::from_secs(15), Duration::from_secs(100), earlier_failures);
        assert_eq!([0, 1, 2, 3, 4, u32::MAX].map(after), [15, 30, 60, 100, 100, 100].map(Duration::from_secs));
    }
}

//! Decides from paired measurements whether a program has become slower.

use crate::stats::{Cost, Spread};
use serde::Serialize;

/// The highest accepted medians of the ratios. Elapsed time also varies with the disk and the scheduler.
const CPU_RATIO_MAX: f64 = 1.15;
const ELAPSED_RATIO_MAX: f64 = 1.25;

/// One round of one workload.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Pair {
    pub(super) now: Cost,
    pub(super) before: Cost,
}

/// The present program's costs, divided by the earlier one's.
#[derive(Debug, Serialize)]
pub(super) struct Verdict {
    pub(super) cpu: Spread,
    pub(super) elapsed: Spread,
    pub(super) is_worse: bool,
}

impl Verdict {
    /// Returns `None` if nothing measurable was spent.
    pub(super) fn of(pairs: &[Pair]) -> Option<Self> {
        let cpu = Spread::of_ratios(pairs.iter().map(|pair| (pair.now.cpu_s, pair.before.cpu_s)))?;
        let elapsed = Spread::of_ratios(pairs.iter().map(|pair| (pair.now.elapsed_s, pair.before.elapsed_s)))?;
        Some(Self { cpu, elapsed, is_worse: cpu.median > CPU_RATIO_MAX || elapsed.median > ELAPSED_RATIO_MAX })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_worse(ratios: &[(f64, f64)]) -> Option<bool> {
        let before = Cost { cpu_s: 1.0, elapsed_s: 1.0 };
        let pairs: Vec<_> =
            ratios.iter().map(|&(cpu_s, elapsed_s)| Pair { now: Cost { cpu_s, elapsed_s }, before }).collect();
        Some(Verdict::of(&pairs)?.is_worse)
    }

    #[test]
    fn more_work_or_more_waiting_is_worse_and_one_disturbed_round_is_not() {
        assert_eq!(is_worse(&[(1.2, 1.0), (1.3, 1.0), (0.9, 1.0)]), Some(true));
        assert_eq!(is_worse(&[(1.0, 1.3), (1.0, 1.8), (1.0, 1.0)]), Some(true));
        assert_eq!(is_worse(&[(1.0, 1.1), (3.0, 9.0), (1.1, 0.9)]), Some(false));
        assert_eq!(is_worse(&[]), None);
    }
}

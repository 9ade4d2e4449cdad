//! Distributes blocks among machines as [`SlideShard`]s, and each shard among threads.

use crate::error::AnalysisError;
use microtome_slide::SlideError;
use std::{
    ops::{ControlFlow, Range},
    sync::{
        atomic::{AtomicBool, Ordering},
        mpsc,
    },
    thread,
};

/// Maximum number of threads per shard. Each has a few megabytes of buffers.
const THREADS_MAX: usize = 16;

/// One of several parts of a slide that take about equally long to analyse.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SlideShard {
    /// Zero-based index.
    pub index: u32,
    /// Total number of shards.
    pub count: u32,
}

impl SlideShard {
    /// The whole slide.
    pub const WHOLE: Self = Self { index: 0, count: 1 };

    /// Returns this shard's contiguous range of blocks. A block belongs to the shard that contains its midpoint in
    /// cumulative cost.
    pub(crate) fn block_range(self, costs: &[u64]) -> Range<usize> {
        let total = 2 * u128::from(costs.iter().sum::<u64>().max(1));
        let mut before = 0_u128;
        let owner = |&cost: &u64| {
            let middle = 2 * before + u128::from(cost);
            before += u128::from(cost);
            (middle * u128::from(self.count) / total).min(u128::from(self.count - 1))
        };
        let owners: Vec<u128> = costs.iter().map(owner).collect();
        let first_of = |shard: u128| owners.partition_point(|owner| *owner < shard);
        first_of(self.index.into())..first_of(u128::from(self.index) + 1)
    }

    /// Fails if the index is out of range.
    pub(crate) fn check(self) -> Result<(), AnalysisError> {
        let Self { index, count } = self;
        if index < count {
            Ok(())
        } else {
            Err(AnalysisError::Parts(format!("there is no shard {index} of {count}, counted from 0")))
        }
    }
}

/// Processes `blocks` in parallel and returns their results in order. `costs` covers all blocks of the slide.
///
/// Each thread calls `new_worker` once and then processes consecutive blocks. `step` receives the progress on the
/// calling thread after each block. If it cancels, the threads stop after their current block.
pub(crate) fn map_blocks<T: Clone + Default + Send, L>(
    blocks: Range<usize>,
    costs: &[u64],
    step: &mut dyn FnMut(f64) -> ControlFlow<()>,
    new_worker: impl Fn() -> L + Sync,
) -> Result<Vec<T>, AnalysisError>
where
    L: FnMut(usize) -> Result<T, AnalysisError>,
{
    if step(0.0).is_break() {
        return Err(AnalysisError::Stopped);
    }
    let (first, costs) = (blocks.start, &costs[blocks]);
    let count = thread::available_parallelism().map_or(1, usize::from).min(THREADS_MAX).min(costs.len()) as u32;
    let total = costs.iter().sum::<u64>().max(1) as f64;
    let stopped = AtomicBool::new(false);
    let mut all = vec![T::default(); costs.len()];
    // The channel is bounded, so the threads pause while `step` blocks.
    let (sender, receiver) = mpsc::sync_channel(count as usize);
    thread::scope(|scope| {
        for index in 0..count {
            let (sender, new_worker, stopped) = (sender.clone(), &new_worker, &stopped);
            let work = move || {
                let mut worker = new_worker();
                for block in (SlideShard { index, count }).block_range(costs) {
                    if stopped.load(Ordering::Relaxed) || sender.send((block, worker(first + block))).is_err() {
                        return;
                    }
                }
            };
            if let Err(error) = thread::Builder::new().name("analysis".into()).spawn_scoped(scope, work) {
                stopped.store(true, Ordering::Relaxed);
                return Err(SlideError::Io(error).into());
            }
        }
        drop(sender);
        let mut done = 0;
        let mut take = |(block, found): (usize, Result<T, AnalysisError>)| {
            all[block] = found?;
            done += costs[block];
            match step(done as f64 / total) {
                ControlFlow::Continue(()) => Ok(()),
                ControlFlow::Break(()) => Err(AnalysisError::Stopped),
            }
        };
        let outcome = receiver.into_iter().try_for_each(&mut take);
        stopped.store(true, Ordering::Relaxed);
        outcome
    })?;
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_are_contiguous_complete_and_balanced() {
        let costs: Vec<u64> = (0..500).map(|block| 1 + 40 * u64::from(block % 90 > 60)).collect();
        for count in [1, 2, 3, 7, 64] {
            let shards: Vec<_> = (0..count).map(|index| SlideShard { index, count }.block_range(&costs)).collect();
            assert_eq!((shards[0].start, shards[count as usize - 1].end), (0, costs.len()));
            assert!(shards.windows(2).all(|pair| pair[0].end == pair[1].start), "{shards:?}");
            let even = costs.iter().sum::<u64>() as f64 / f64::from(count);
            for shard in shards {
                let cost = costs[shard].iter().sum::<u64>() as f64;
                assert!((cost - even).abs() <= 41.0, "{cost} where {even} would be even");
            }
        }
        assert!((0..9).all(|index| SlideShard { index, count: 9 }.block_range(&[]).is_empty()));
        assert_eq!((0..9).map(|index| SlideShard { index, count: 9 }.block_range(&[5, 5]).len()).sum::<usize>(), 2);
        assert!(
            SlideShard { index: 3, count: 3 }.check().is_err() && SlideShard { index: 0, count: 0 }.check().is_err()
        );
    }

    #[test]
    fn results_are_in_block_order_and_an_error_stops_the_work() {
        let worker = |fails: usize| {
            move || {
                move |block: usize| {
                    if block == fails { Err(SlideError::Damaged("here".into()).into()) } else { Ok(vec![block as u8]) }
                }
            }
        };
        let mut reported = Vec::new();
        let mut step = |progress| {
            reported.push(progress);
            ControlFlow::Continue(())
        };
        let found = map_blocks(3..40, &[2; 50], &mut step, worker(99)).unwrap();
        assert_eq!(found, (3..40).map(|block| vec![block]).collect::<Vec<_>>());
        assert!(map_blocks(3..40, &[2; 50], &mut step, worker(20)).is_err());
        assert!(reported.starts_with(&[0.0]) && reported[..38].is_sorted() && reported[37] == 1.0, "{reported:?}");
    }
}

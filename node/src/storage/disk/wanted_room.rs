//! Lets work that cannot move to another node wait for room. Heartbeats say what is lacking, and the trash gives way.

use super::space::{DiskSpace, NoSpace};
use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};
use tokio::time::{Instant, sleep};

/// Enough for a few heartbeats.
const WAIT_MAX: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Bytes that are counted as wanted until it is dropped.
struct Wish<'a> {
    wanted: &'a AtomicU64,
    bytes: u64,
}

impl<'a> Wish<'a> {
    fn new(wanted: &'a AtomicU64, bytes: u64) -> Self {
        wanted.fetch_add(bytes, Ordering::Relaxed);
        Self { wanted, bytes }
    }
}

impl Drop for Wish<'_> {
    fn drop(&mut self) {
        self.wanted.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

impl DiskSpace {
    /// Repeats `reserve` for a while if it lacks room.
    pub(crate) async fn with_room<T>(&self, reserve: impl Fn() -> Result<T, NoSpace>) -> Result<T, NoSpace> {
        let deadline = Instant::now() + WAIT_MAX;
        let mut wish = None;
        loop {
            match reserve() {
                Err(NoSpace::Full { requested, reserve, .. })
                    if Instant::now() < deadline && requested.saturating_add(reserve) < self.last_usage().total =>
                {
                    wish.get_or_insert_with(|| Wish::new(&self.wanted, requested));
                    sleep(POLL_INTERVAL).await;
                }
                result => return result,
            }
        }
    }

    /// Returns the bytes that have to be freed for all that waits.
    pub(crate) fn lacking(&self) -> u64 {
        let wanted = self.wanted.load(Ordering::Relaxed);
        if wanted == 0 {
            return 0;
        }
        let needed = wanted.saturating_add(self.reserve()).saturating_add(self.reserved_for_transfers());
        needed.saturating_sub(self.last_usage().free)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn work_that_lacks_room_says_so_and_gets_it_when_it_is_freed() {
        let folder = tempfile::tempdir().unwrap();
        let space = DiskSpace::new(folder.path().to_owned(), Some(0), &[]).unwrap();
        let free = space.usage().unwrap().free;
        let other = space.restore_reservation(free);
        let free_it = async {
            sleep(2 * POLL_INTERVAL).await;
            assert!(space.lacking() > 0);
            drop(other);
        };
        let (reserved, ()) = tokio::join!(space.with_room(|| space.try_reserve(free / 2)), free_it);
        assert_eq!(reserved.unwrap().left(), free / 2);
        assert_eq!(space.lacking(), 0);
    }
}

//! Writer leases. An upload has one writer, and the newest request wins, so that a reconnecting client does not wait
//! for its dead connection to time out.

use parking_lot::Mutex;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use tokio_util::sync::CancellationToken;

/// A writer that has received nothing for this long is stalled.
const SILENT_AFTER: Duration = Duration::from_secs(1);

/// Holds an upload's current lease.
#[derive(Debug, Default)]
pub(super) struct Turns(Mutex<Option<Turn>>);

/// The right to write to an upload. It is revoked when the next lease is acquired.
#[derive(Debug, Clone)]
pub(super) struct Turn {
    over: CancellationToken,
    heard: Arc<Heard>,
    commits_early: bool,
    ending: Arc<AtomicBool>,
}

/// When data last arrived from the client.
#[derive(Debug)]
pub(super) struct Heard {
    begun: Instant,
    ms: AtomicU64,
}

impl Default for Heard {
    fn default() -> Self {
        Self { begun: Instant::now(), ms: AtomicU64::new(0) }
    }
}

impl Heard {
    /// Records that data has arrived.
    pub(super) fn now(&self) {
        let elapsed = u64::try_from(self.begun.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.ms.store(elapsed, Ordering::Relaxed);
    }

    fn silence(&self) -> Duration {
        self.begun.elapsed().saturating_sub(Duration::from_millis(self.ms.load(Ordering::Relaxed)))
    }
}

impl Turns {
    /// Revokes the current lease and returns a new one. With `commits_early`, data becomes durable as it arrives
    /// instead of at the end of the body.
    pub(super) fn take(&self, heard: Arc<Heard>, commits_early: bool) -> Turn {
        let turn = Turn { over: CancellationToken::new(), heard, commits_early, ending: Arc::default() };
        if let Some(before) = self.0.lock().replace(turn.clone()) {
            before.over.cancel();
        }
        turn
    }

    /// Revokes the current lease without replacing it.
    pub(super) fn end_present(&self) {
        if let Some(turn) = self.0.lock().as_ref() {
            turn.over.cancel();
        }
    }

    /// Whether a writer is receiving data, or would lose data if it were interrupted.
    pub(super) fn may_go_on(&self) -> bool {
        self.0.lock().as_ref().is_some_and(|turn| {
            let is_silent = turn.commits_early && turn.heard.silence() >= SILENT_AFTER;
            !turn.ending.load(Ordering::Acquire) && !turn.is_over() && !is_silent
        })
    }
}

impl Turn {
    /// Whether another writer has taken over.
    pub(super) fn is_over(&self) -> bool {
        self.over.is_cancelled()
    }

    /// Waits until another writer takes over.
    pub(super) async fn over(&self) {
        self.over.cancelled().await;
    }

    /// Signals that the writer has stopped receiving and is syncing its data.
    pub(super) fn end(&self) {
        self.ending.store(true, Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_lease_wins() {
        let turns = Turns::default();
        assert!(!turns.may_go_on());
        let first = turns.take(Arc::default(), true);
        assert!(turns.may_go_on());
        let second = turns.take(Arc::default(), true);
        assert!(first.is_over() && !second.is_over());
        second.end();
        assert!(!turns.may_go_on());
    }
}

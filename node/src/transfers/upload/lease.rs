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
const STALL_TIMEOUT: Duration = Duration::from_secs(1);

/// Holds an upload's current lease.
#[derive(Debug, Default)]
pub(super) struct WriterLeases(Mutex<Option<WriterLease>>);

/// The right to write to an upload. It is revoked when the next lease is acquired.
#[derive(Debug, Clone)]
pub(super) struct WriterLease {
    revoked: CancellationToken,
    last_received: Arc<LastReceived>,
    commits_early: bool,
    ending: Arc<AtomicBool>,
}

/// When data last arrived from the client.
#[derive(Debug)]
pub(super) struct LastReceived {
    started: Instant,
    ms: AtomicU64,
}

impl Default for LastReceived {
    fn default() -> Self {
        Self { started: Instant::now(), ms: AtomicU64::new(0) }
    }
}

impl LastReceived {
    /// Records that data has arrived.
    pub(super) fn touch(&self) {
        let elapsed = u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.ms.store(elapsed, Ordering::Relaxed);
    }

    fn idle_time(&self) -> Duration {
        self.started.elapsed().saturating_sub(Duration::from_millis(self.ms.load(Ordering::Relaxed)))
    }
}

impl WriterLeases {
    /// Revokes the current lease and returns a new one. With `commits_early`, data becomes durable as it arrives
    /// instead of at the end of the body.
    pub(super) fn acquire(&self, last_received: Arc<LastReceived>, commits_early: bool) -> WriterLease {
        let lease =
            WriterLease { revoked: CancellationToken::new(), last_received, commits_early, ending: Arc::default() };
        if let Some(before) = self.0.lock().replace(lease.clone()) {
            before.revoked.cancel();
        }
        lease
    }

    /// Revokes the current lease without replacing it.
    pub(super) fn revoke_current(&self) {
        if let Some(lease) = self.0.lock().as_ref() {
            lease.revoked.cancel();
        }
    }

    /// Whether a writer is receiving data, or would lose data if it were interrupted.
    pub(super) fn has_active_writer(&self) -> bool {
        self.0.lock().as_ref().is_some_and(|lease| {
            let is_stalled = lease.commits_early && lease.last_received.idle_time() >= STALL_TIMEOUT;
            !lease.ending.load(Ordering::Acquire) && !lease.is_revoked() && !is_stalled
        })
    }
}

impl WriterLease {
    /// Whether another writer has taken over.
    pub(super) fn is_revoked(&self) -> bool {
        self.revoked.is_cancelled()
    }

    /// Waits until another writer takes over.
    pub(super) async fn revoked(&self) {
        self.revoked.cancelled().await;
    }

    /// Signals that the writer has stopped receiving and is syncing its data.
    pub(super) fn stop_receiving(&self) {
        self.ending.store(true, Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_lease_wins() {
        let leases = WriterLeases::default();
        assert!(!leases.has_active_writer());
        let first = leases.acquire(Arc::default(), true);
        assert!(leases.has_active_writer());
        let second = leases.acquire(Arc::default(), true);
        assert!(first.is_revoked() && !second.is_revoked());
        second.stop_receiving();
        assert!(!leases.has_active_writer());
    }
}

//! Serialises requests with the same `Idempotency-Key`. A retry must not learn an upload's node while the first request
//! may still move it.

use parking_lot::Mutex;
use std::{collections::HashMap, sync::Arc};
use tokio::sync::OwnedMutexGuard;

/// The keys that are in use.
#[derive(Debug, Default)]
pub(crate) struct KeyLocks(Mutex<HashMap<String, Arc<tokio::sync::Mutex<()>>>>);

/// Exclusive lock on a key, released on drop.
#[derive(Debug)]
pub(crate) struct KeyLock<'a> {
    locks: &'a KeyLocks,
    key: String,
    /// `None` while waiting for the lock.
    guard: Option<OwnedMutexGuard<()>>,
}

impl KeyLocks {
    pub(crate) async fn lock(&self, key: &str) -> KeyLock<'_> {
        let mutex = Arc::clone(self.0.lock().entry(key.to_owned()).or_default());
        let mut key_lock = KeyLock { locks: self, key: key.to_owned(), guard: None };
        key_lock.guard = Some(mutex.lock_owned().await);
        key_lock
    }
}

impl Drop for KeyLock<'_> {
    fn drop(&mut self) {
        let mut mutexes = self.locks.0.lock();
        self.guard = None;
        // A cancelled waiter has already dropped its reference.
        if mutexes.get(&self.key).is_some_and(|mutex| Arc::strong_count(mutex) == 1) {
            mutexes.remove(&self.key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;

    #[tokio::test]
    async fn a_key_is_locked_exclusively_and_removed_afterwards() {
        let locks = KeyLocks::default();
        let first = locks.lock("a").await;
        drop(locks.lock("b").await);
        assert!(locks.lock("a").now_or_never().is_none(), "the waiter blocks and is cancelled");
        let mut second = Box::pin(locks.lock("a"));
        assert!((&mut second).now_or_never().is_none());
        drop(first);
        drop(second.await);
        assert!(locks.0.lock().is_empty());
    }
}

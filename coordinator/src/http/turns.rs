//! Serialises requests with the same `Idempotency-Key`. A retry must not learn an upload's node while the first request
//! may still move it.

use parking_lot::Mutex;
use std::{collections::HashMap, sync::Arc};
use tokio::sync::OwnedMutexGuard;

/// The keys that are in use.
#[derive(Debug, Default)]
pub(super) struct Turns(Mutex<HashMap<String, Arc<tokio::sync::Mutex<()>>>>);

/// Exclusive lock on a key, released on drop.
#[derive(Debug)]
pub(super) struct Turn<'a> {
    turns: &'a Turns,
    key: String,
    /// `None` while waiting for the lock.
    held: Option<OwnedMutexGuard<()>>,
}

impl Turns {
    pub(super) async fn take(&self, key: &str) -> Turn<'_> {
        let place = Arc::clone(self.0.lock().entry(key.to_owned()).or_default());
        let mut turn = Turn { turns: self, key: key.to_owned(), held: None };
        turn.held = Some(place.lock_owned().await);
        turn
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        let mut places = self.turns.0.lock();
        self.held = None;
        // A cancelled waiter has already dropped its reference.
        if places.get(&self.key).is_some_and(|place| Arc::strong_count(place) == 1) {
            places.remove(&self.key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;

    #[tokio::test]
    async fn a_key_is_locked_exclusively_and_removed_afterwards() {
        let turns = Turns::default();
        let first = turns.take("a").await;
        drop(turns.take("b").await);
        assert!(turns.take("a").now_or_never().is_none(), "the waiter blocks and is cancelled");
        let mut second = Box::pin(turns.take("a"));
        assert!((&mut second).now_or_never().is_none());
        drop(first);
        drop(second.await);
        assert!(turns.0.lock().is_empty());
    }
}

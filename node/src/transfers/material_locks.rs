//! Locks by material, so that the syncs of many small transfers overlap and the file system commits them together.

use microtome_proto::MaterialId;
use std::hash::{BuildHasher as _, RandomState};
use tokio::sync::{Mutex, MutexGuard};

const LOCKS: usize = 256;

/// Several materials share a lock, so a task must not hold two.
#[derive(Debug)]
pub(crate) struct MaterialLocks {
    locks: Vec<Mutex<()>>,
    hasher: RandomState,
}

impl Default for MaterialLocks {
    fn default() -> Self {
        Self { locks: (0..LOCKS).map(|_| Mutex::default()).collect(), hasher: RandomState::new() }
    }
}

impl MaterialLocks {
    pub(crate) async fn lock(&self, id: &MaterialId) -> MutexGuard<'_, ()> {
        self.locks[self.hasher.hash_one(id) as usize % LOCKS].lock().await
    }
}

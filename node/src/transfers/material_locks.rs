//! Locks by material, so that the syncs of many small transfers overlap, and one on a hanging disk holds up no other.

use microtome_proto::MaterialId;
use std::{collections::HashMap, sync::Arc};
use tokio::sync::{Mutex, OwnedMutexGuard};

#[derive(Debug, Default)]
pub(crate) struct MaterialLocks(parking_lot::Mutex<HashMap<MaterialId, Arc<Mutex<()>>>>);

impl MaterialLocks {
    pub(crate) fn lock(&self, id: &MaterialId) -> impl Future<Output = OwnedMutexGuard<()>> + use<> {
        let mut locks = self.0.lock();
        if locks.len() == locks.capacity() {
            locks.retain(|_, lock| Arc::strong_count(lock) > 1);
        }
        Arc::clone(locks.entry(id.clone()).or_default()).lock_owned()
    }
}

//! Tracks replicas that the cluster state does not know, and replicas with outdated material descriptions.
//!
//! The coordinators list both in their responses to inventories and heartbeats. Unknown replicas are kept, because the
//! state may have been restored from an older backup. `microtome cluster recover` recreates their materials from the
//! description stored with each replica. Outdated descriptions are exchanged in the background, and the newer one wins.

use super::store::ReplicaStore;
use crate::{spawn_helpers::blocking, storage::disk_set::Blobs};
use microtome_proto::{
    MaterialId,
    limits::CONTROL_BODY_LEN_MAX,
    recovery::{DescriptionExchange, RECOVERY_PAGE_MAX, UnknownCopies},
};
use parking_lot::Mutex;
use std::{
    collections::BTreeSet,
    ops::Bound,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

/// Descriptions per request, as far as they fit its body.
const EXCHANGED_MAX: usize = 32;

/// Local replicas that the coordinators reported as unknown or outdated.
#[derive(Debug, Default)]
pub(crate) struct Recovery {
    unknown: Mutex<BTreeSet<MaterialId>>,
    outdated_descriptions: Mutex<BTreeSet<MaterialId>>,
    is_refreshing: AtomicBool,
}

impl Recovery {
    /// Sets the replicas that were unknown in the last complete inventory.
    pub(crate) fn set_unknown(&self, unknown: BTreeSet<MaterialId>) {
        let mut current = self.unknown.lock();
        if !unknown.is_empty() && *current != unknown {
            tracing::warn!(
                copies = unknown.len(),
                "keeping replicas of materials that the cluster does not know; list them with 'microtome cluster recover \
                 --dry-run'"
            );
        }
        *current = unknown;
    }

    pub(crate) fn unknown_count(&self) -> u64 {
        self.unknown.lock().len() as u64
    }

    pub(crate) fn compares_descriptions(&self) -> bool {
        !self.outdated_descriptions.lock().is_empty() || self.is_refreshing.load(Ordering::Relaxed)
    }

    /// Queues these materials for a description refresh.
    pub(crate) fn add_outdated_descriptions(&self, materials: Vec<MaterialId>) {
        self.outdated_descriptions.lock().extend(materials);
    }

    /// Dequeues one batch. A description that changes during the request is queued again.
    fn take_outdated_descriptions(&self) -> Vec<MaterialId> {
        let mut outdated = self.outdated_descriptions.lock();
        (0..EXCHANGED_MAX).map_while(|_| outdated.pop_first()).collect()
    }

    /// Returns the page of unknown replicas that follows `after`.
    pub(crate) fn page(&self, blobs: &Blobs, after: Option<&MaterialId>) -> UnknownCopies {
        let unknown = self.unknown.lock();
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        let rest = unknown.range::<MaterialId, _>((start, Bound::Unbounded));
        let mut rest = rest.filter_map(|id| blobs.get(id)).map(|blob| blob.recovery_entry());
        let copies = rest.by_ref().take(RECOVERY_PAGE_MAX).collect();
        UnknownCopies { copies, last: rest.next().is_none() }
    }

    /// Starts refreshing outdated descriptions in the background, unless that is already in progress.
    pub(crate) fn refresh_descriptions(self: &Arc<Self>, store: &Arc<ReplicaStore>) {
        if self.outdated_descriptions.lock().is_empty() || self.is_refreshing.swap(true, Ordering::Relaxed) {
            return;
        }
        let (recovery, owner) = (Arc::clone(self), Arc::clone(store));
        store.tasks.spawn(async move {
            owner.stop.run_until_cancelled(refresh_all(&recovery, &owner)).await;
            recovery.is_refreshing.store(false, Ordering::Relaxed);
        });
    }
}

/// Drains the queue. Stops at the first error, and the next heartbeat restarts it.
async fn refresh_all(recovery: &Recovery, store: &Arc<ReplicaStore>) {
    let Some(id) = store.id() else { return };
    loop {
        let mut batch = recovery.take_outdated_descriptions();
        if batch.is_empty() {
            return;
        }
        let stored = batch.iter().filter_map(|id| store.blobs.get(id)).map(|blob| blob.recovery_entry());
        let mut stored: Vec<_> = stored.map(|copy| (copy.held.material, copy.held.blake3, copy.description)).collect();
        while batch.len() > 1 && serde_json::to_vec(&stored).unwrap_or_default().len() > CONTROL_BODY_LEN_MAX / 2 {
            recovery.add_outdated_descriptions(batch.split_off(batch.len() / 2));
            stored.retain(|(material, ..)| batch.contains(material));
        }
        let descriptions = match store
            .client
            .exchange_descriptions(&id, &DescriptionExchange { materials: batch.clone(), stored })
            .await
        {
            Ok(descriptions) => descriptions,
            Err(error) => {
                tracing::debug!(%error, "cannot fetch material descriptions; will retry");
                recovery.add_outdated_descriptions(batch);
                return;
            }
        };
        let owner = Arc::clone(store);
        let written = blocking(move || {
            descriptions
                .into_iter()
                .try_for_each(|(material, description)| owner.blobs.set_description(&material, description))
        });
        if let Err(error) = written.await {
            tracing::warn!(%error, "cannot write material description; will retry");
            recovery.add_outdated_descriptions(batch);
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_description_that_changes_during_the_request_is_fetched_again() {
        let recovery = Recovery::default();
        let id = |nth: usize| format!("m-{nth:04}").parse::<MaterialId>().unwrap();
        recovery.add_outdated_descriptions((0..=EXCHANGED_MAX).map(id).collect());
        assert_eq!(recovery.take_outdated_descriptions().len(), EXCHANGED_MAX);
        recovery.add_outdated_descriptions(vec![id(0)]);
        assert_eq!(recovery.take_outdated_descriptions(), [id(0), id(EXCHANGED_MAX)]);
        assert!(recovery.take_outdated_descriptions().is_empty());
    }
}

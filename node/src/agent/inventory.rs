//! Tells the coordinators what the node has, and acts on their answer.

use super::{Agent, CALL_TIMEOUT, DISK_WAIT, orders::DeleteScope};
use crate::spawn_helpers::blocking;
use microtome_client::ClientError;
use microtome_proto::{
    Generation, MaterialId, NodeId,
    internal::{Inventory, InventoryEntry},
    limits::INVENTORY_PAGE_SENT,
};
use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::{Arc, atomic::Ordering},
};
use tokio::time::timeout;

impl Agent {
    /// Reports the inventory page by page.
    pub(super) async fn report_inventory(&mut self, id: &NodeId) -> Result<(), ClientError> {
        let coordinators = self.node.store.client.with_deadline(CALL_TIMEOUT);
        let count = Some(coordinators.begin_inventory(id).await?.count);
        // List transfers first, so that an upload that completes in between is reported twice instead of never.
        let mut incoming = self.incoming();
        let held = self.inventory();
        let mut pages = held.chunks(INVENTORY_PAGE_SENT).peekable();
        let mut after = None;
        let mut unknown = BTreeSet::new();
        loop {
            let page = pages.next().unwrap_or_default();
            let last = pages.peek().is_none();
            if last {
                incoming.extend(self.incoming());
            }
            let reported = if last { incoming.clone().into_iter().collect() } else { Vec::new() };
            let inventory = Inventory { after: after.take(), held: page.to_vec(), last, incoming: reported, count };
            after = page.last().map(|held| held.material.clone());
            let reconciled = coordinators.inventory(id, &inventory).await?;
            let reported: HashMap<_, _> = page.iter().map(|held| (&held.material, held)).collect();
            for material in reconciled.drop {
                let (generation, scope) = match (reported.get(&material), incoming.get(&material)) {
                    (Some(held), _) => (held.generation, DeleteScope::All { blake3: Some(held.blake3.clone()) }),
                    (None, Some(&generation)) => (generation, DeleteScope::Incomplete { keeps_upload: false }),
                    (None, None) => continue,
                };
                tracing::info!(%material, "deleting replica: it is surplus or its material was deleted");
                self.orders.delete(material, generation, scope);
            }
            for material in reconciled.misnamed {
                if let Some(held) = reported.get(&material) {
                    self.rename_misnamed(material, held.blake3.clone()).await;
                }
            }
            unknown.extend(reconciled.unknown);
            self.node.recovery.add_outdated_descriptions(reconciled.outdated_descriptions);
            if last {
                self.node.recovery.set_unknown(unknown);
                self.inventory_due = false;
                return Ok(());
            }
        }
    }

    /// Moves a replica whose id belongs to another material to a new id, and schedules another inventory.
    async fn rename_misnamed(&self, material: MaterialId, blake3: String) {
        let node = Arc::clone(&self.node);
        let id = material.clone();
        match timeout(DISK_WAIT, blocking(move || node.store.blobs.rename_misnamed(&id, &blake3))).await {
            Ok(Ok(_)) | Err(_) => self.node.store.inventory_outdated.store(true, Ordering::Relaxed),
            Ok(Err(error)) => {
                tracing::warn!(%material, %error, "cannot rename replica whose id belongs to another material");
            }
        }
    }

    /// Lists complete replicas, except those being deleted. The deletions are read first: none can start in between,
    /// and one that finishes in between has already removed its replica.
    pub(super) fn inventory(&self) -> Vec<InventoryEntry> {
        let deleting = self.orders.deleting();
        let mut inventory = self.node.store.blobs.inventory();
        inventory.retain(|inventory| !deleting.contains(&inventory.material));
        inventory
    }

    fn incoming(&self) -> BTreeMap<MaterialId, Generation> {
        let all = self.node.transfers.uploads.progress().into_iter().chain(self.node.transfers.clones.progress());
        all.map(|incoming| (incoming.material, incoming.generation)).collect()
    }
}

//! Reconciles one page of a node's inventory with the cluster state.
//!
//! The disk is authoritative for data: replicas missing on it are lost, and verified replicas on it count again. A node
//! deletes a replica only if the state says that this exact material was deleted or that the replica is surplus.
//! Unknown replicas are kept, because the state may have been restored from a backup.
//!
//! The inventory must not predate the node's latest assignment, see
//! [`crate::storage::nodes::observations::Observations::inventory_started`].

use crate::{
    data::{
        commands::{command::Command, recovery::RecoveryCommand},
        encoding::{key_encoding, stored_records::StateError},
        records::{
            cluster::Meta,
            materials::{
                MaterialRecord, Materials,
                replicas::{IncomingReplicas, ReplicaRecord, ReplicasByNode},
            },
            tombstones::{DeletedMaterials, DeletedRecord},
        },
        state::reader::{StateReader, TableReader as _},
    },
    safekeeping::retention::idle_expiry::touch_before_removal,
    storage::{
        nodes::snapshot::ClusterSnapshot,
        replicas::{changes::with_inventory_entry, classification::is_last_replica},
    },
};
use microtome_proto::{
    Generation, MaterialId, NodeId, Timestamp,
    internal::{Inventory, InventoryEntry, InventoryResponse},
    limits::INVENTORY_PAGE_MAX,
    material::ReplicaState,
    protocol::PROTOCOL,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

/// Maximum number of lost replicas per command. One page from a wiped disk covers all its replicas, and a log entry
/// must fit in a message.
const LOST_MAX: usize = INVENTORY_PAGE_MAX;

/// Returns the commands to propose, if any, and the response to send once they are applied. `at` is the current time.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn reconcile_inventory(
    snapshot: &ClusterSnapshot<'_>,
    at: Timestamp,
    node: &NodeId,
    inventory: &Inventory,
) -> Result<(Vec<Command>, InventoryResponse), StateError> {
    let view = snapshot.view;
    let meta = view.get_record::<Meta>(&())?.unwrap_or_default();
    let mut page = PageReconciler {
        snapshot,
        view,
        node,
        held: inventory.held.iter().map(|held| (&held.material, held)).collect(),
        generation_last: Generation(meta.generation_last),
        is_restored: meta.awaits_review() || meta.was_restored_recently(at),
        lost: BTreeMap::new(),
        found: Vec::new(),
        kept: Vec::new(),
        drop: BTreeSet::new(),
        response: InventoryResponse::default(),
    };
    let raised = page.raise_counters(inventory);
    page.is_restored |= raised.is_some();
    page.find_lost(inventory)?;
    page.reconcile_complete()?;
    if inventory.last {
        page.reconcile_incoming(&inventory.incoming.iter().cloned().collect())?;
    }
    let mut lost = page.lost.into_iter().peekable();
    let mut held = page.found;
    let mut commands = Vec::from_iter(raised);
    if !page.kept.is_empty() {
        // The command first ends the old assignments, then adds the replicas again.
        let lost = page.kept.iter().map(|held| (held.material.clone(), held.generation)).collect();
        commands.push(Command::ReconcileInventory { node: node.clone(), lost, held: page.kept });
    }
    while lost.peek().is_some() || !held.is_empty() {
        let lost: Vec<_> = lost.by_ref().take(LOST_MAX).collect();
        commands.extend(touch_before_removal(view, at, lost.iter().map(|(material, _)| material))?);
        commands.push(Command::ReconcileInventory { node: node.clone(), lost, held: mem::take(&mut held) });
    }
    Ok((commands, InventoryResponse { drop: page.drop.into_iter().collect(), ..page.response }))
}

/// Returns the pages that the node would have sent if each had at most `len` replicas.
pub fn split(mut page: Inventory, len: usize) -> Vec<Inventory> {
    let mut parts = Vec::new();
    while page.held.len() > len {
        let held: Vec<_> = page.held.drain(..len).collect();
        let after = mem::replace(&mut page.after, held.last().map(|held| held.material.clone()));
        parts.push(Inventory { after, held, last: false, incoming: Vec::new(), count: page.count });
    }
    parts.push(page);
    parts
}

/// Returns whether the state records the replica as fully written.
fn is_complete(replica: &ReplicaRecord) -> bool {
    matches!(replica.state, ReplicaState::Verified | ReplicaState::Damaged)
}

struct PageReconciler<'a> {
    snapshot: &'a ClusterSnapshot<'a>,
    view: &'a dyn StateReader,
    node: &'a NodeId,
    held: BTreeMap<&'a MaterialId, &'a InventoryEntry>,
    generation_last: Generation,
    is_restored: bool,
    lost: BTreeMap<MaterialId, Generation>,
    found: Vec<InventoryEntry>,
    /// Replicas that were marked for deletion but are now the last ones.
    kept: Vec<InventoryEntry>,
    drop: BTreeSet<MaterialId>,
    /// The rest of the response.
    response: InventoryResponse,
}

impl PageReconciler<'_> {
    /// Detects a restored state: the node has generations newer than any that the state has assigned.
    fn raise_counters(&mut self, inventory: &Inventory) -> Option<Command> {
        let held = inventory.held.iter().map(|held| held.generation);
        let generation = held.chain(inventory.incoming.iter().map(|(_, generation)| *generation)).max()?;
        if generation <= self.generation_last {
            return None;
        }
        self.generation_last = generation;
        Some(Command::Recovery(RecoveryCommand::RaiseCounters { generation }))
    }

    /// Finds complete replicas in the page's id range that are in the state but not on disk.
    fn find_lost(&mut self, inventory: &Inventory) -> Result<(), StateError> {
        let end = self.held.last_key_value().map(|(material, _)| (*material).clone());
        let after = inventory.after.as_ref().map(|after| (self.node.clone(), after.clone()));
        for entry in self.view.scan_keys::<ReplicasByNode>(&key_encoding::node(self.node), after.as_ref()) {
            let (_, material) = entry?;
            if !inventory.last && end.as_ref().is_none_or(|end| material > *end) {
                break;
            }
            if self.held.contains_key(&material) {
                continue;
            }
            let record = self.view.get_record::<Materials>(&material)?;
            let Some(replica) = record.as_ref().and_then(|record| record.replica(self.node)) else { continue };
            if is_complete(replica) || replica.state == ReplicaState::Dropping {
                self.lost.insert(material, replica.generation);
            }
        }
        Ok(())
    }

    /// Reconciles the complete replicas on disk.
    fn reconcile_complete(&mut self) -> Result<(), StateError> {
        for (material, held) in mem::take(&mut self.held) {
            let record = self.view.get_record::<Materials>(material)?;
            if let Some(record) = &record
                && self.is_kept(record, held)?
            {
                self.kept.push(held.clone());
                continue;
            }
            let Some(before) = record else {
                match self.view.get_record::<DeletedMaterials>(material)? {
                    Some(deleted) => self.reconcile_deleted(material, &deleted, held),
                    None => self.response.unknown.push(material.clone()),
                }
                continue;
            };
            // Otherwise any node could put its own bytes in place of an upload to another one.
            let has_hash = before.blake3.is_some() || before.arrived_blake3().is_some();
            let is_credible = has_hash || before.replica(self.node).is_some() || self.is_restored;
            if is_credible && let Some(after) = with_inventory_entry(&before, self.node, held, PROTOCOL) {
                if held.description.as_ref() != Some(&after.stored_description(self.view)?.fingerprint()) {
                    self.response.outdated_descriptions.push(material.clone());
                }
                // A file that waits for its second copy gets its hash from that copy, not from a repeat of the first.
                let is_repeat = before.arrived_blake3().is_some() && before.replicas == after.replicas;
                if before != after && !is_repeat {
                    self.found.push(held.clone());
                }
                continue;
            }
            self.reconcile_uncounted(material, &before, held);
        }
        Ok(())
    }

    /// Handles a complete replica that does not count although its material id exists.
    fn reconcile_uncounted(&mut self, material: &MaterialId, record: &MaterialRecord, held: &InventoryEntry) {
        let replica = record.replica(self.node);
        let blake3 = record.blake3.as_ref().or(record.expected_blake3.as_ref());
        if !record.accepts_size(held.size) || blake3.is_some_and(|blake3| *blake3 != held.blake3) {
            self.response.misnamed.push(material.clone());
            if let Some(replica) = replica.filter(|replica| is_complete(replica)) {
                self.lost.insert(material.clone(), replica.generation);
            }
        } else if record.is_deleted_for_good() {
            self.reconcile_deleted(material, &DeletedRecord::new(record.created_at, record), held);
        } else if replica.is_some_and(|replica| replica.state == ReplicaState::Dropping)
            // The material is being concatenated elsewhere and all its parts exist.
            || record.pending_parts().is_some()
            // It has not been acknowledged, and goes on with other nodes. No later inventory might find this copy.
            || (record.awaits_second_copy && replica.is_none() && !self.is_restored)
        {
            self.drop.insert(material.clone());
        }
        // Otherwise the upload is still in progress elsewhere and its hash is unknown, so keep the replica.
    }

    /// Handles a complete replica with the id of a deleted material.
    fn reconcile_deleted(&mut self, material: &MaterialId, deleted: &DeletedRecord, held: &InventoryEntry) {
        if deleted.covers(material, &held.blake3, held.generation) {
            self.drop.insert(material.clone());
        } else if deleted.is_different_material(material) {
            self.response.misnamed.push(material.clone());
        } else {
            self.response.unknown.push(material.clone());
        }
    }

    /// Returns whether a replica marked for deletion must be kept because it is the last one.
    fn is_kept(&self, record: &MaterialRecord, held: &InventoryEntry) -> Result<bool, StateError> {
        let is_leaving = record
            .replica(self.node)
            .is_some_and(|replica| replica.state == ReplicaState::Dropping && replica.generation == held.generation);
        Ok(is_leaving && record.blake3.as_ref() == Some(&held.blake3) && is_last_replica(self.snapshot, record)?)
    }

    /// Returns whether this page adds a complete replica of the material.
    fn is_found(&self, material: &MaterialId) -> bool {
        self.found.iter().any(|held| held.material == *material)
    }

    /// Reconciles uploads and clones in progress.
    fn reconcile_incoming(&mut self, incoming: &BTreeSet<(MaterialId, Generation)>) -> Result<(), StateError> {
        for entry in self.view.scan_records::<IncomingReplicas>(&key_encoding::node(self.node), None) {
            let ((_, material), arriving) = entry?;
            if self.is_found(&material) || incoming.contains(&(material.clone(), arriving.generation)) {
                continue;
            }
            let record = self.view.get_record::<Materials>(&material)?;
            // A concatenation is not lost: the next order starts or restarts it.
            if record.is_none_or(|record| record.pending_parts().is_none()) {
                self.lost.insert(material, arriving.generation);
            }
        }
        for (material, generation) in incoming {
            let record = self.view.get_record::<Materials>(material)?;
            if record.is_none() && self.view.get_record::<DeletedMaterials>(material)?.is_none() {
                // Let an unknown upload continue. It can be recovered once complete.
                continue;
            }
            let replica = record.as_ref().and_then(|record: &MaterialRecord| record.replica(self.node));
            let is_valid = match replica.map(|replica| (replica.state, replica.generation)) {
                // It completed during the inventory.
                _ if self.is_found(material) => true,
                None | Some((ReplicaState::Dropping, _)) => false,
                // An incomplete replica next to a complete one is deleted by an order that names its generation.
                Some((ReplicaState::Verified | ReplicaState::Damaged, _)) => true,
                Some((_, assigned)) => assigned == *generation,
            };
            if !is_valid && *generation <= self.generation_last {
                self.drop.insert(material.clone());
            }
        }
        Ok(())
    }
}

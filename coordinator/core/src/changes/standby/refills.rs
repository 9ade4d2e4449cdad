//! Finds the files whose bytes this cluster lacks, and lets them be sent into the record that it has.

use crate::{
    changes::writing::material::store_material,
    data::{
        commands::apply_error::ApplyError,
        encoding::{
            key_encoding,
            stored_records::{StateError, Table as _},
        },
        records::{
            alerts::ActiveAlerts,
            archives::DamagedCopies,
            materials::{
                ArchiveStage, MaterialRecord, Materials,
                replicas::{NotFullyReplicated, ReplicaRecord, ReplicasByNode},
            },
            space_files::MaterialsByHash,
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    storage::{
        cluster::id_allocation::next_generation,
        materials::lookup::require_material,
        nodes::{apply::require_member, snapshot::ClusterSnapshot, status::NodeStatuses},
    },
};
use microtome_proto::{
    MaterialId, NodeId, Timestamp,
    alert::{AlertKind, StoredAlert},
    material::ReplicaState,
    standby::{MissingFile, MissingFiles},
};
use std::collections::BTreeSet;

/// Files that one page of the list looks at.
const EXAMINED_MAX: usize = 2_000;
/// Files with one hash among which a twin is looked for.
const TWINS_MAX: usize = 64;

impl ClusterSnapshot<'_> {
    /// Looks only at files that lack a replica or have one on a silent node, so it costs nothing in a healthy cluster.
    /// `repairs` is the number of files that lack a replica.
    pub fn missing_files(&self, after: Option<&[u8]>, repairs: u64) -> Result<MissingFiles, StateError> {
        let statuses = self.statuses()?;
        let mut page = MissingFiles::default();
        page.faults.extend(self.observations.all_waiting_series());
        let mut prefixes = BTreeSet::from([vec![NotFullyReplicated::TAG], vec![DamagedCopies::TAG]]);
        for (id, node) in statuses.iter() {
            if node.is_in_maintenance() {
                continue;
            }
            page.awaits_nodes |= node.counts() && !(node.is_up() && node.has_reported_inventory());
            if repairs > 0 && node.is_member() && !node.counts() {
                page.faults.push(format!("the node {} is down, and files lack a replica", statuses.name_and_id(id)));
            }
            if !node.is_up() {
                prefixes.insert([vec![ReplicasByNode::TAG], key_encoding::node(id)].concat());
            }
        }
        for entry in self.view.scan_records::<ActiveAlerts>(&[], None) {
            let StoredAlert(alert) = entry?.1;
            if matches!(
                alert.kind,
                AlertKind::DiskFailing
                    | AlertKind::DamagedReplicas
                    | AlertKind::ScrubOverdue
                    | AlertKind::UnsignedDescriptions
            ) {
                page.faults.push(alert.summary);
            }
        }
        let suspects =
            prefixes.iter().flat_map(|prefix| self.view.scan(prefix, after).map(|entry| (prefix.len(), entry)));
        for (count, (prefix_len, entry)) in (1..=EXAMINED_MAX).zip(suspects) {
            let key = entry?.0;
            if let Some(id) = Materials::decode(&key[prefix_len..]) {
                page.items.extend(self.missing_file(&statuses, &id)?);
            }
            if count == EXAMINED_MAX {
                page.next_cursor = Some(hex::encode(key));
            }
        }
        Ok(page)
    }

    pub fn missing_file(
        &self,
        statuses: &NodeStatuses<'_>,
        id: &MaterialId,
    ) -> Result<Option<MissingFile>, StateError> {
        let Some(file) = self.view.get_record::<Materials>(id)? else { return Ok(None) };
        let is_served =
            file.verified().any(|replica| statuses.is(&replica.node, |node| node.is_up() || node.is_in_maintenance()));
        // Its id leads to the complete slide, so nobody can read it.
        let is_superseded = file.spec.lineage.completed_by.is_some() && file.is_trashed();
        if is_served || is_superseded || !file.is_mirrored() {
            return Ok(None);
        }
        let is_lost = !self.is_present(id, &file)?;
        if !is_lost && file.verified_archive().is_some() {
            return Ok(None);
        }
        Ok(Some(MissingFile { id: id.clone(), name: file.spec.name, size: file.size, is_lost }))
    }

    /// Finds a file with these bytes that was set aside, such as a copy of an earlier version's `replicate`.
    pub fn twin_in_trash(&self, blake3: &str) -> Result<Option<(MaterialId, MaterialRecord)>, StateError> {
        for key in self.view.scan_keys::<MaterialsByHash>(&key_encoding::texts("", blake3), None).take(TWINS_MAX) {
            let id = key?.2;
            if let Some(file) = self.view.get_record::<Materials>(&id)?
                && file.is_set_aside()
                && file.verified().next().is_some()
            {
                return Ok(Some((id, file)));
            }
        }
        Ok(None)
    }
}

pub(super) fn assign(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    node: &NodeId,
) -> Result<(), ApplyError> {
    let before = require_material(txn, id)?;
    require_member(txn, node)?;
    let mut after = before.clone();
    if let Some(copy) = &mut after.archive {
        copy.stage = ArchiveStage::OnNodes;
    }
    after.replicas.retain(|replica| replica.state != ReplicaState::Receiving || replica.node == *node);
    if after.replica(node).is_none() {
        after.replicas.push(ReplicaRecord::new(node, ReplicaState::Receiving, next_generation(txn)?));
    }
    store_material(txn, at, id, Some(&before), after)
}

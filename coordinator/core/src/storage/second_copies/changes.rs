//! Assigns the second copy of an upload, and gives it up.

use crate::{
    data::{
        commands::{
            apply_error::{ApplyError, reject},
            outcome::Outcome,
        },
        records::materials::{MaterialRecord, replicas::ReplicaRecord, state::FileState},
        state::transaction::StateTransaction,
    },
    storage::{
        cluster::id_allocation::next_generation,
        materials::{change::Change, lookup::require_material},
        nodes,
    },
};
use microtome_proto::{Code, MaterialId, NodeId, Timestamp, material::ReplicaState};

pub(crate) fn assign(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    node: &NodeId,
) -> Result<Change, ApplyError> {
    let before = require_material(txn, id)?;
    nodes::apply::require_member(txn, node)?;
    let has_both = before.receiving().is_some() && before.verified().next().is_some();
    if !before.awaits_second_copy || before.lacks_size() || before.uploaded_to().is_none() || has_both {
        return reject(Code::Conflict, format!("{id} does not wait for a node to take its second copy"));
    }
    if before.replica(node).is_some() {
        return reject(Code::Conflict, format!("node {node} already has a replica of {id}"));
    }
    let generation = next_generation(txn)?;
    let mut after = before.clone();
    give_up_copying(&mut after);
    after.replicas.push(ReplicaRecord::new(node, ReplicaState::Copying, generation));
    if let FileState::Arrived { since, .. } = &mut after.state {
        *since = at;
    }
    Ok(Change::of(id, before, after, Outcome::Assigned { generation }))
}

pub(crate) fn give_up_copying(file: &mut MaterialRecord) {
    for replica in file.replicas.iter_mut().filter(|replica| replica.state == ReplicaState::Copying) {
        replica.state = ReplicaState::Dropping;
    }
}

/// Keeps the rules of this subject in any record that is about to be stored.
pub(crate) fn follow_replicas(file: &mut MaterialRecord) {
    if file.verified().count() >= file.spec.population.min(2) as usize || file.is_archived() {
        file.accepted_with_one_copy = false;
    }
    if file.is_complete() {
        file.awaits_second_copy = false;
    }
    if !file.is_deleted() {
        file.refused_for = None;
    }
    if !file.awaits_second_copy || file.is_deleted() {
        return;
    }
    // No other copy could mend it.
    for replica in file.replicas.iter_mut().filter(|replica| replica.state == ReplicaState::Damaged) {
        replica.state = ReplicaState::Dropping;
    }
    if file.arrived_blake3().is_some() && file.verified().next().is_none() {
        file.state = FileState::Receiving;
        if file.size_deferred {
            file.size = 0;
        }
    }
    if file.uploaded_to().is_none() {
        give_up_copying(file);
    }
}

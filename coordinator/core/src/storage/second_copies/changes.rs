//! Takes an upload from its first verified copy to being live.

use super::commands::SecondCopyCommand;
use crate::materials::change::Change;
use crate::materials::write_record::store_change;
use crate::{
    apply_error::{ApplyError, ApplyResult, reject},
    cluster::id_allocation::next_generation,
    materials::{
        records::MaterialRecord,
        state::FileState,
        write_record::{require_material, store_material},
    },
    nodes,
    outcome::Outcome,
    replicas::records::ReplicaRecord,
    spaces::admit_and_publish::{Refusal, admit_size, complete_upload},
    state::transaction::StateTransaction,
};
use microtome_proto::{Code, MaterialId, NodeId, Timestamp, material::ReplicaState};

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &SecondCopyCommand) -> ApplyResult {
    match command {
        SecondCopyCommand::Assign { material, node } => store_change(assign(txn, at, material, node)?, txn, at),
        SecondCopyCommand::GoWithout { material } => go_without(txn, at, material),
    }
}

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

fn go_without(txn: &mut StateTransaction<'_>, at: Timestamp, id: &MaterialId) -> ApplyResult {
    let before = require_material(txn, id)?;
    let Some(blake3) = before.arrived_blake3() else {
        return reject(Code::Conflict, format!("{id} does not wait with a first copy"));
    };
    let mut after = before.clone();
    after.blake3 = Some(blake3.to_owned());
    after.accepted_with_one_copy = true;
    give_up_copying(&mut after);
    // Only a second node's copy has arrived, and the sender has not finished.
    after.replicas.retain(|replica| replica.state != ReplicaState::Receiving);
    let refusal = complete_upload(txn, at, id, &mut after)?;
    store_material(txn, at, id, Some(&before), after)?;
    Ok(refusal.map_or(Outcome::Done, Outcome::from))
}

fn give_up_copying(file: &mut MaterialRecord) {
    for replica in file.replicas.iter_mut().filter(|replica| replica.state == ReplicaState::Copying) {
        replica.state = ReplicaState::Dropping;
    }
}

/// Goes on from a copy that `node` has just verified, and whose hash and size `after` has. The caller stores the file.
pub(crate) fn take_verified(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    node: &NodeId,
    before: &MaterialRecord,
    after: &mut MaterialRecord,
) -> Result<Option<Refusal>, ApplyError> {
    if before.blake3.is_some() {
        return Ok(None);
    }
    if before.lacks_size()
        && let Some(refusal) = admit_size(txn, at, id, after)?
    {
        return Ok(Some(refusal));
    }
    if before.arrived_blake3().is_some_and(|earlier| Some(earlier) != after.blake3.as_deref()) {
        // The bytes that the sender's own node has received count, and not those of a node that was quicker.
        for replica in &mut after.replicas {
            if replica.node != *node && replica.state == ReplicaState::Verified {
                replica.state = ReplicaState::Dropping;
            }
        }
    }
    let is_enough = after.verified().count() >= after.spec.population.min(2) as usize;
    if !after.awaits_second_copy || is_enough {
        return complete_upload(txn, at, id, after);
    }
    let since = match before.state {
        FileState::Arrived { since, .. } => since,
        _ => at,
    };
    if let Some(blake3) = after.blake3.take() {
        after.state = FileState::Arrived { blake3, since };
    }
    Ok(None)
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

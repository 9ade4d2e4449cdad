//! Assigns, verifies and deletes replicas.

use crate::{
    data::{
        commands::{
            apply_error::{ApplyError, reject},
            outcome::Outcome,
        },
        records::materials::{MaterialRecord, Materials, replicas::ReplicaRecord},
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    storage::{
        cluster::id_allocation::next_generation,
        materials::{change::Change, lookup::require_stored},
        nodes,
    },
};
use microtome_proto::{
    Code, Generation, MaterialId, NodeId, Timestamp, internal::InventoryEntry, material::ReplicaState,
};

/// Assigns a new replica, optionally as a replacement for the one on `replaces`.
pub(crate) fn add(
    txn: &mut StateTransaction<'_>,
    material: &MaterialId,
    node: &NodeId,
    replaces: Option<&NodeId>,
) -> Result<Change, ApplyError> {
    let before = require_stored(txn, material)?;
    nodes::apply::require_member(txn, node)?;
    match before.replica(node) {
        Some(replica) if replica.state == ReplicaState::Dropping => {
            return reject(
                Code::Conflict,
                format!("node {node} has not deleted its previous replica of {material} yet"),
            );
        }
        Some(replica) => return Ok(Change::none(Outcome::Assigned { generation: replica.generation })),
        None => {}
    }
    if before.pending_parts().is_some() {
        return assign_concatenation(txn, material, before, node);
    }
    if before.awaits_second_copy {
        return reject(Code::Conflict, format!("{material} is still being uploaded"));
    }
    if before.is_archived() {
        return reject(Code::Conflict, format!("{material} is archived"));
    }
    if before.verified().next().is_none() && before.verified_archive().is_none() && before.present_source().is_none() {
        return reject(Code::Conflict, format!("{material} has no verified replica to clone"));
    }
    if let Some(from) = replaces
        && before.replica(from).is_none_or(|replica| replica.state != ReplicaState::Verified)
    {
        return reject(Code::Conflict, format!("node {from} has no verified replica of {material} to move"));
    }
    let generation = next_generation(txn)?;
    let mut after = before.clone();
    let added = ReplicaRecord::new(node, ReplicaState::Copying, generation);
    after.replicas.push(ReplicaRecord { replaces: replaces.cloned(), ..added });
    Ok(Change::of(material, before, after, Outcome::Assigned { generation }))
}

/// Assigns a node to a concatenation that has none.
fn assign_concatenation(
    txn: &mut StateTransaction<'_>,
    material: &MaterialId,
    before: MaterialRecord,
    node: &NodeId,
) -> Result<Change, ApplyError> {
    if let Some(current) = before.uploaded_to() {
        return reject(Code::Conflict, format!("{material} is being concatenated on node {}", current.node));
    }
    let generation = next_generation(txn)?;
    let mut after = before.clone();
    after.replicas.push(ReplicaRecord::new(node, ReplicaState::Receiving, generation));
    Ok(Change::of(material, before, after, Outcome::Assigned { generation }))
}

/// What a node's report of a verified replica makes of its material.
pub(crate) enum Verification {
    /// The replica counts. An upload may now be complete.
    Matches(MaterialRecord),
    /// The replica has other bytes than expected.
    Differs(MaterialRecord),
}

/// Compares the size and the hash that a node reports with those that its replica must have.
pub(crate) fn verify(
    before: &MaterialRecord,
    at: Timestamp,
    material: &MaterialId,
    node: &NodeId,
    generation: Generation,
    size: u64,
    blake3: &str,
) -> Result<Verification, ApplyError> {
    let state = require_assignment(before, material, node, generation)?.state;
    if state == ReplicaState::Dropping {
        return reject(Code::StaleGeneration, format!("the replica of {material} on {node} is marked for deletion"));
    }
    let mut after = before.clone();
    if before.accepts_size(size) && expected_on(before, node).is_none_or(|expected| expected == blake3) {
        after.blake3 = Some(blake3.to_owned());
        after.size = size;
        set_state(&mut after, node, ReplicaState::Verified);
        return Ok(Verification::Matches(after));
    }
    if before.second_copy().is_some_and(|second| second.node == *node) {
        set_state(&mut after, node, ReplicaState::Dropping);
    } else if before.pending_parts().is_some() {
        // These parts can never produce the expected hash.
        after.end(at);
    } else if !matches!(state, ReplicaState::Verified | ReplicaState::Damaged) {
        // A replica that was once complete is kept, because it may be the last readable one.
        after.replicas.retain(|replica| replica.node != *node);
    }
    Ok(Verification::Differs(after))
}

/// Returns the hash that a new replica on this node must have, if that is known.
fn expected_on<'m>(record: &'m MaterialRecord, node: &NodeId) -> Option<&'m str> {
    // The node that the sender has written to need not agree with a second copy that was reported before its own.
    let is_senders_node = record.receiving().is_some_and(|replica| replica.node == *node);
    let of_other_copy = if is_senders_node { None } else { record.arrived_blake3() };
    record.blake3.as_deref().or(record.expected_blake3.as_deref()).or(of_other_copy)
}

pub(crate) fn mark_damaged(
    txn: &StateTransaction<'_>,
    material: &MaterialId,
    node: &NodeId,
    generation: Generation,
) -> Result<Change, ApplyError> {
    let before = require_stored(txn, material)?;
    let mut after = before.clone();
    if require_assignment(&before, material, node, generation)?.state == ReplicaState::Verified {
        set_state(&mut after, node, ReplicaState::Damaged);
    }
    Ok(Change::of(material, before, after, Outcome::Done))
}

pub(crate) fn mark_for_deletion(
    txn: &StateTransaction<'_>,
    material: &MaterialId,
    node: &NodeId,
    generation: Generation,
) -> Result<Change, ApplyError> {
    let Some(before) = txn.get_record::<Materials>(material)? else { return Ok(Change::none(Outcome::Done)) };
    let state = require_assignment(&before, material, node, generation)?.state;
    // A deleted file does not hold up a drain.
    let needed = if before.was_removed() { 1 } else { before.spec.population as usize };
    if state == ReplicaState::Verified && verified_on_members(txn, &before)? <= needed {
        return reject(
            Code::Conflict,
            format!("{material} has no verified replicas beyond its population of {}", before.spec.population),
        );
    }
    if state == ReplicaState::Damaged && verified_on_members(txn, &before)? == 0 {
        return reject(
            Code::Conflict,
            format!("{material} has no intact replica: this damaged one may hold data that the others lack"),
        );
    }
    let mut after = before.clone();
    set_state(&mut after, node, ReplicaState::Dropping);
    Ok(Change::of(material, before, after, Outcome::Done))
}

pub(crate) fn remove(
    txn: &StateTransaction<'_>,
    material: &MaterialId,
    node: &NodeId,
    generation: Generation,
) -> Result<Change, ApplyError> {
    let Some(before) = txn.get_record::<Materials>(material)? else { return Ok(Change::none(Outcome::Done)) };
    if before.replica(node).is_none() {
        return Ok(Change::none(Outcome::Done));
    }
    require_assignment(&before, material, node, generation)?;
    let mut after = before.clone();
    after.replicas.retain(|replica| replica.node != *node);
    Ok(Change::of(material, before, after, Outcome::Done))
}

/// Returns the material with an inventory entry added as a replica, or `None` if the entry does not count.
///
/// The disk is authoritative. A replica with the material's hash counts under its original generation, even if that
/// assignment was abandoned. A damaged replica stays damaged until its node reports otherwise. If the hash is still
/// unknown, it can only be set by the upload's own assignment, or by one newer than all in the state, which means that
/// the state was restored to before the upload moved.
pub(crate) fn with_inventory_entry(
    before: &MaterialRecord,
    node: &NodeId,
    held: &InventoryEntry,
    protocol: u32,
) -> Option<MaterialRecord> {
    let replica = before.replica(node);
    // A counter-based id may have been reissued to another file.
    let is_newer = || {
        protocol >= since::RESTORES
            && held.material.is_random()
            && before.replicas.iter().all(|replica| replica.generation < held.generation)
    };
    let is_match = match &before.blake3 {
        Some(blake3) => *blake3 == held.blake3,
        None if before.arrived_blake3() == Some(&held.blake3) => true,
        None => {
            expected_on(before, node).is_none_or(|expected| expected == held.blake3)
                && (replica.is_some_and(|replica| replica.generation == held.generation) || is_newer())
        }
    };
    // A restored state can still have the deletion of a replica that has been cloned there again since.
    let is_leaving = replica.is_some_and(|replica| {
        replica.state == ReplicaState::Dropping
            && (protocol < since::GENERATIONS_OF_DROPS || replica.generation >= held.generation)
    });
    if before.is_deleted_for_good() || is_leaving || !before.accepts_size(held.size) || !is_match {
        return None;
    }
    let mut after = before.clone();
    after.blake3 = Some(held.blake3.clone());
    after.size = held.size;
    let state = match replica {
        Some(replica) if replica.state == ReplicaState::Damaged && replica.generation == held.generation => {
            replica.state
        }
        _ => ReplicaState::Verified,
    };
    let is_unordered = replica.map_or(protocol >= since::NODE_CREDENTIALS, |replica| replica.is_unordered);
    let counted = ReplicaRecord { is_unordered, ..ReplicaRecord::new(node, state, held.generation) };
    match after.replicas.iter_mut().find(|replica| replica.node == *node) {
        Some(replica) => *replica = counted,
        None => after.replicas.push(counted),
    }
    Some(after)
}

/// Counts verified replicas, excluding those on removed nodes.
fn verified_on_members(txn: &StateTransaction<'_>, record: &MaterialRecord) -> Result<usize, ApplyError> {
    let mut count = 0;
    for replica in record.verified() {
        count += usize::from(nodes::apply::is_member(txn, &replica.node)?);
    }
    Ok(count)
}

/// Returns the replica that a report refers to, or rejects a stale report.
pub(crate) fn require_assignment<'m>(
    record: &'m MaterialRecord,
    material: &MaterialId,
    node: &NodeId,
    generation: Generation,
) -> Result<&'m ReplicaRecord, ApplyError> {
    match record.replica(node) {
        Some(replica) if replica.generation == generation => Ok(replica),
        Some(replica) => reject(
            Code::StaleGeneration,
            format!("the replica of {material} on {node} has generation {}, not {generation}", replica.generation),
        ),
        None => reject(Code::StaleGeneration, format!("no replica of {material} is assigned to {node}")),
    }
}

fn set_state(record: &mut MaterialRecord, node: &NodeId, state: ReplicaState) {
    for replica in record.replicas.iter_mut().filter(|replica| replica.node == *node) {
        replica.state = state;
    }
}

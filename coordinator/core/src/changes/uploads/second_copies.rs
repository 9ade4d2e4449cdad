//! Takes an upload from its first verified copy to being live.

use crate::{
    changes::{
        completion::publishing::{admit_size, complete_upload},
        writing::material::{store_change, store_material},
    },
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
            second_copies::SecondCopyCommand,
        },
        records::materials::{MaterialRecord, state::FileState},
        state::transaction::StateTransaction,
    },
    storage::{
        materials::lookup::require_material,
        second_copies::changes::{assign, give_up_copying},
        spaces::admission::Refusal,
    },
};
use microtome_proto::{Code, MaterialId, NodeId, Timestamp, material::ReplicaState};

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &SecondCopyCommand) -> ApplyResult {
    match command {
        SecondCopyCommand::Assign { material, node } => store_change(assign(txn, at, material, node)?, txn, at),
        SecondCopyCommand::GoWithout { material } => go_without(txn, at, material),
    }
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

//! Takes a node's report of a verified replica, or its inventory. Either can complete an upload.

use super::second_copies::take_verified;
use crate::{
    changes::writing::material::store_material,
    data::{
        commands::{apply_error::ApplyResult, outcome::Outcome},
        records::materials::{ArchiveStage, Materials},
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    storage::{
        cluster::id_allocation::meta,
        materials::lookup::require_stored,
        nodes,
        replicas::changes::{Verification, verify, with_inventory_entry},
    },
};
use microtome_proto::{Code, Generation, MaterialId, NodeId, Timestamp, internal::InventoryEntry};

pub(crate) fn mark_verified(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    material: &MaterialId,
    node: &NodeId,
    generation: Generation,
    size: u64,
    blake3: &str,
) -> ApplyResult {
    let before = require_stored(txn, material)?;
    match verify(&before, at, material, node, generation, size, blake3)? {
        Verification::Matches(mut after) => {
            let refusal = take_verified(txn, at, material, node, &before, &mut after)?;
            store_material(txn, at, material, Some(&before), after)?;
            Ok(refusal.map_or(Outcome::Done, Outcome::from))
        }
        Verification::Differs(after) => {
            store_material(txn, at, material, Some(&before), after)?;
            let detail = format!(
                "the replica of {material} on {node} ({size} bytes, BLAKE3 {blake3}) does not match the expected size \
                 and hash"
            );
            Ok(Outcome::Rejected { code: Code::HashMismatch, detail })
        }
    }
}

pub(crate) fn reconcile_inventory(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    node: &NodeId,
    lost: &[(MaterialId, Generation)],
    held: &[InventoryEntry],
) -> ApplyResult {
    nodes::apply::require_member(txn, node)?;
    for (material, generation) in lost {
        let Some(before) = txn.get_record::<Materials>(material)? else { continue };
        let mut after = before.clone();
        after.replicas.retain(|replica| replica.node != *node || replica.generation != *generation);
        store_material(txn, at, material, Some(&before), after)?;
    }
    let meta = meta(txn)?;
    let (generation_last, protocol) = (Generation(meta.generation_last), meta.protocol());
    for held in held.iter().filter(|held| held.generation <= generation_last) {
        let Some(before) = txn.get_record::<Materials>(&held.material)? else { continue };
        if let Some(mut after) = with_inventory_entry(&before, node, held, protocol) {
            // It has left its archive since the backup, so the replica is not surplus.
            if let Some(copy) = after.archive.as_mut().filter(|_| meta.awaits_review() && before.is_archived()) {
                copy.stage = ArchiveStage::OnNodes;
            }
            // An inventory has no sender to tell of a refusal.
            take_verified(txn, at, &held.material, node, &before, &mut after)?;
            store_material(txn, at, &held.material, Some(&before), after)?;
        }
    }
    Ok(Outcome::Done)
}

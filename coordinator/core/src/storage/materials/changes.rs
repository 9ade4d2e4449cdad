//! Moves an upload, changes the name and population of a material, and allocates ids.

use super::{change::Change, lookup::require_material};
use crate::{
    data::{
        commands::{
            apply_error::{ApplyError, reject},
            outcome::Outcome,
        },
        encoding::stored_records::StateError,
        records::{
            materials::{Materials, replicas::ReplicaRecord},
            tombstones::DeletedMaterials,
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    storage::{
        cluster::id_allocation::{meta, next_counter, next_generation},
        nodes,
    },
};
use microtome_proto::{
    Code, Generation, MaterialId, NodeId,
    limits::{NAME_LEN_MAX, POPULATION_MAX},
    material::ReplicaState,
};

pub(crate) fn move_upload(
    txn: &mut StateTransaction<'_>,
    material: &MaterialId,
    generation: Generation,
    node: &NodeId,
) -> Result<Change, ApplyError> {
    let before = require_material(txn, material)?;
    nodes::apply::require_member(txn, node)?;
    let Some(current) = before.uploaded_to().filter(|replica| replica.generation == generation) else {
        return reject(Code::StaleGeneration, format!("the upload of {material} is not at generation {generation}"));
    };
    let mut after = before.clone();
    // The sender begins again, so no copy of its earlier bytes may count.
    if before.awaits_second_copy {
        after.replicas.retain(|replica| replica.state == ReplicaState::Dropping);
    }
    if current.node != *node && after.replica(node).is_some() {
        return reject(Code::Conflict, format!("node {node} already has a replica of {material}"));
    }
    let generation = next_generation(txn)?;
    after.replicas.retain(|replica| replica.state != ReplicaState::Receiving);
    after.replicas.push(ReplicaRecord::new(node, ReplicaState::Receiving, generation));
    Ok(Change::of(material, before, after, Outcome::Assigned { generation }))
}

pub(crate) fn update(
    txn: &StateTransaction<'_>,
    material: &MaterialId,
    name: Option<&str>,
    population: Option<u32>,
) -> Result<Change, ApplyError> {
    let before = require_material(txn, material)?;
    if before.is_partial() {
        return reject(Code::NotFound, format!("there is no material {material}"));
    }
    let mut after = before.clone();
    if let Some(name) = name {
        check_name(name)?;
        name.clone_into(&mut after.spec.name);
    }
    if let Some(population) = population {
        check_population(population)?;
        after.spec.population = population;
    }
    Ok(Change::of(material, before, after, Outcome::Done))
}

pub(crate) fn check_name(name: &str) -> Result<(), ApplyError> {
    if name.is_empty() || name.len() > NAME_LEN_MAX {
        return reject(Code::BadRequest, format!("a name must have 1 to {NAME_LEN_MAX} bytes"));
    }
    Ok(())
}

pub(crate) fn check_population(population: u32) -> Result<(), ApplyError> {
    if !(1..=POPULATION_MAX).contains(&population) {
        return reject(
            Code::BadRequest,
            format!("population {population} is out of range: it must be 1 to {POPULATION_MAX}"),
        );
    }
    Ok(())
}

/// Allocates a material's sequence number and id. Uses the proposer's id if there is one.
pub(crate) fn next_material(
    txn: &mut StateTransaction<'_>,
    proposed: Option<&MaterialId>,
) -> Result<(u64, MaterialId), ApplyError> {
    let meta = meta(txn)?;
    let Some(cluster) = &meta.cluster else {
        return reject(Code::NotReady, "the cluster is not founded yet");
    };
    if let Some(id) = proposed {
        if is_used(txn, id)? {
            return reject(Code::Conflict, format!("the id {id} is already used"));
        }
        return Ok((next_counter(txn, |meta| &mut meta.material_last)?, id.clone()));
    }
    loop {
        let number = next_counter(txn, |meta| &mut meta.material_last)?;
        let id = if meta.protocol() >= since::IDS_THAT_SORT_TOGETHER {
            MaterialId::from_counter(cluster, number)
        } else {
            MaterialId::from_counter_alone(cluster, number)
        };
        // The id may belong to a material that was recovered after a restore reset the counter.
        if !is_used(txn, &id)? {
            return Ok((number, id));
        }
    }
}

/// Returns whether a material or a tombstone has this id.
fn is_used(txn: &StateTransaction<'_>, id: &MaterialId) -> Result<bool, StateError> {
    Ok(txn.get_record::<Materials>(id)?.is_some() || txn.get_record::<DeletedMaterials>(id)?.is_some())
}

//! Creates and updates materials.

use super::{
    commands::NewUpload,
    records::{ConcatRole, MaterialRecord, Materials},
    spec::MaterialSpec,
    tombstones::DeletedMaterials,
    write_record::{require_material, store_material},
};
use crate::materials::change::Change;
use crate::materials::write_record::store_change;
use crate::{
    accounts::cases,
    apply_error::{ApplyError, ApplyResult, reject},
    cluster::id_allocation::{meta, next_counter, next_generation},
    idempotency::{RequestRecord, key_reused, previous_request},
    nodes,
    old_data::since,
    outcome::Outcome,
    replicas::records::ReplicaRecord,
    runs, second_copies, spaces,
    state::{
        reader::{StateError, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{
    Code, Generation, MaterialId, NodeId, Timestamp,
    limits::{MATERIAL_SIZE_MAX, NAME_LEN_MAX, POPULATION_MAX},
    material::ReplicaState,
};

pub(crate) fn create(txn: &mut StateTransaction<'_>, at: Timestamp, params: &NewUpload) -> ApplyResult {
    let node = &params.node;
    if let Some(earlier) = previous_request(txn, params.request.as_deref())? {
        return repeated_outcome(txn, &earlier, params);
    }
    check_name(&params.spec.name)?;
    check_population(params.spec.population)?;
    if params.size > MATERIAL_SIZE_MAX {
        return reject(
            Code::TooLarge,
            format!("{} bytes exceed the maximum size of a material, {MATERIAL_SIZE_MAX}", params.size),
        );
    }
    cases::check_case_exists(txn, params.spec.terms.case.as_ref())?;
    spaces::admit_and_publish::check_admission(
        txn,
        &params.spec.terms,
        params.spec.owner.as_ref(),
        if params.size_deferred { 0 } else { params.size },
    )?;
    nodes::apply::require_member(txn, node)?;
    let (sequence, id) = next_material(txn, params.id.as_ref())?;
    if let Some(origin) = &params.origin {
        runs::apply::track_material(txn, origin, &id)?;
    }
    let generation = next_generation(txn)?;
    let population = if params.partial { 1 } else { params.spec.population };
    let spec = MaterialSpec { population, ..params.spec.clone() };
    let record = MaterialRecord {
        size: if params.size_deferred { 0 } else { params.size },
        size_deferred: params.size_deferred,
        is_single_request: params.is_single_request,
        demands: params.demands.clone(),
        awaits_second_copy: params.awaits_second_copy,
        expected_blake3: params.expected_blake3.clone(),
        origin: params.origin.clone(),
        concat: params.partial.then_some(ConcatRole::Partial { taken_by: None }),
        request: params.request.clone(),
        s3_checksums: params.s3_checksums.clone(),
        ..MaterialRecord::new(spec, sequence, at, ReplicaRecord::new(node, ReplicaState::Receiving, generation))
    };
    store_material(txn, at, &id, None, record)?;
    if let Some(second) = &params.second_node {
        store_change(second_copies::apply::assign(txn, at, &id, second)?, txn, at)?;
    }
    Ok(Outcome::Material { material: id, generation, existed: false })
}

/// Returns the outcome for a repeated request.
fn repeated_outcome(txn: &StateTransaction<'_>, earlier: &RequestRecord, params: &NewUpload) -> ApplyResult {
    let RequestRecord::Material(id) = earlier else { return key_reused() };
    let record = require_material(txn, id)?;
    if record.size_deferred != params.size_deferred
        || (!params.size_deferred && record.size != params.size)
        || record.origin != params.origin
        || !record.matches(&params.spec, params.expected_blake3.as_deref())
        || record.concat.is_some() != params.partial
        || (params.partial && !record.is_partial())
    {
        return key_reused();
    }
    // A complete material has no upload assignment, so use any replica's generation.
    let replica = record.uploaded_to().or_else(|| record.replicas.first());
    let generation = replica.map_or(Generation(0), |replica| replica.generation);
    Ok(Outcome::Material { material: id.clone(), generation, existed: true })
}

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

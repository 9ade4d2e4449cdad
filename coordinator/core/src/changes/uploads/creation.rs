//! Creates the material of an upload.

use crate::{
    changes::{
        runs,
        writing::material::{store_change, store_material},
    },
    data::{
        commands::{
            apply_error::{ApplyResult, reject},
            materials::NewUpload,
            outcome::Outcome,
        },
        records::{
            materials::{ConcatRole, MaterialRecord, replicas::ReplicaRecord, spec::MaterialSpec},
            requests::RequestRecord,
        },
        state::transaction::StateTransaction,
    },
    laboratory::cases,
    storage::{
        cluster::id_allocation::next_generation,
        idempotency::{key_reused, previous_request},
        materials::{
            changes::{check_name, check_population, next_material},
            lookup::require_material,
        },
        nodes, second_copies,
        spaces::admission,
    },
};
use microtome_proto::{Code, Generation, Timestamp, limits::MATERIAL_SIZE_MAX, material::ReplicaState};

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
    cases::apply::check_case_exists(txn, params.spec.terms.case.as_ref())?;
    admission::check_admission(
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
        store_change(second_copies::changes::assign(txn, at, &id, second)?, txn, at)?;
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

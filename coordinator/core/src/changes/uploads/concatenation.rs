//! Creates concatenated materials, and claims, releases and deletes their parts.

use crate::{
    changes::writing::material::{discard, store_material},
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            materials::NewConcatenation,
            outcome::Outcome,
        },
        records::{
            materials::{ConcatRole, MaterialRecord, Materials, replicas::ReplicaRecord},
            requests::RequestRecord,
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    laboratory::cases,
    storage::{
        cluster::id_allocation::next_generation,
        idempotency::{key_reused, previous_request},
        materials::{
            changes::{check_name, check_population, next_material},
            lookup::require_material,
        },
        nodes,
        spaces::admission,
    },
};
use microtome_proto::{
    Code, Generation, MaterialId, Timestamp,
    limits::{MATERIAL_SIZE_MAX, S3_PARTS_MAX},
    material::ReplicaState,
    protocol::TWO_COPIES,
};
use std::collections::BTreeSet;

pub(crate) fn concatenate(txn: &mut StateTransaction<'_>, at: Timestamp, params: &NewConcatenation) -> ApplyResult {
    let node = &params.node;
    if let Some(earlier) = previous_request(txn, params.request.as_deref())? {
        let RequestRecord::Material(id) = earlier else { return key_reused() };
        let record = require_material(txn, &id)?;
        let is_same = matches!(&record.concat, Some(ConcatRole::Final { upload_concat_header, .. }) if *upload_concat_header == params.upload_concat_header)
            && record.matches(&params.spec, params.expected_blake3.as_deref());
        return if is_same { Ok(existing_outcome(id, &record)) } else { key_reused() };
    }
    cases::apply::check_case_exists(txn, params.spec.terms.case.as_ref())?;
    check_name(&params.spec.name)?;
    check_population(params.spec.population)?;
    let distinct: BTreeSet<_> = params.parts.iter().collect();
    if params.parts.is_empty() || params.parts.len() > S3_PARTS_MAX || distinct.len() != params.parts.len() {
        return reject(Code::BadRequest, format!("a concatenation needs 1 to {S3_PARTS_MAX} distinct parts"));
    }
    let mut parts = Vec::with_capacity(params.parts.len());
    for id in &params.parts {
        let record = require_part(txn, id)?;
        // An administrator may concatenate other users' parts.
        if params.spec.owner.is_some() && record.spec.owner.as_ref() != params.spec.owner.as_ref() {
            return reject(Code::NotFound, format!("there is no part {id}"));
        }
        if let Some(taker) = record.taken_by() {
            // A retry after a lost response.
            let taken = require_material(txn, taker)?;
            if taken.pending_parts() == Some(&params.parts) {
                return Ok(existing_outcome(taker.clone(), &taken));
            }
            return reject(Code::Conflict, format!("{id} is already a part of {taker}"));
        }
        if record.blake3.is_none() {
            return reject(Code::Conflict, format!("the part {id} is not completely uploaded"));
        }
        parts.push(record);
    }
    let size = parts.iter().fold(0, |sum: u64, part| sum.saturating_add(part.size));
    if size > MATERIAL_SIZE_MAX {
        return reject(
            Code::TooLarge,
            format!("the parts total {size} bytes: the maximum size of a material is {MATERIAL_SIZE_MAX}"),
        );
    }
    admission::check_admission(txn, &params.spec.terms, params.spec.owner.as_ref(), size)?;
    nodes::apply::require_member(txn, node)?;
    let (sequence, id) = next_material(txn, params.id.as_ref())?;
    for (part, before) in params.parts.iter().zip(parts) {
        set_taken_by(txn, at, part, &before, Some(id.clone()))?;
    }
    let generation = next_generation(txn)?;
    let record = MaterialRecord {
        size,
        concat: Some(ConcatRole::Final {
            parts: params.parts.clone(),
            upload_concat_header: params.upload_concat_header.clone(),
            is_awaited: txn.meta()?.protocol() >= TWO_COPIES,
        }),
        awaits_second_copy: params.awaits_second_copy,
        request: params.request.clone(),
        expected_blake3: params.expected_blake3.clone(),
        ..MaterialRecord::new(
            params.spec.clone(),
            sequence,
            at,
            ReplicaRecord::new(node, ReplicaState::Receiving, generation),
        )
    };
    store_material(txn, at, &id, None, record)?;
    Ok(Outcome::Material { material: id, generation, existed: false })
}

fn existing_outcome(material: MaterialId, record: &MaterialRecord) -> Outcome {
    let replica = record.receiving().or_else(|| record.replicas.first());
    Outcome::Material {
        material,
        generation: replica.map_or(Generation(0), |replica| replica.generation),
        existed: true,
    }
}

/// Loads a partial upload, complete or not.
fn require_part(txn: &StateTransaction<'_>, id: &MaterialId) -> Result<MaterialRecord, ApplyError> {
    match txn.get_record::<Materials>(id)? {
        Some(record) if record.is_deleted() => reject(Code::Gone, format!("the part {id} was deleted")),
        Some(record) if matches!(record.concat, Some(ConcatRole::Partial { .. })) => Ok(record),
        Some(_) => {
            reject(Code::BadRequest, format!("{id} is not a part: it was created without 'Upload-Concat: partial'"))
        }
        None => reject(Code::NotFound, format!("there is no part {id}")),
    }
}

fn set_taken_by(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    part: &MaterialId,
    before: &MaterialRecord,
    taken_by: Option<MaterialId>,
) -> Result<(), ApplyError> {
    let after = MaterialRecord { concat: Some(ConcatRole::Partial { taken_by }), ..before.clone() };
    store_material(txn, at, part, Some(before), after)
}

/// Deletes a concatenation with its parts, unless a node has finished it.
pub(crate) fn end(txn: &mut StateTransaction<'_>, at: Timestamp, material: &MaterialId) -> Result<(), ApplyError> {
    if let Some(record) = txn.get_record::<Materials>(material)?
        && record.pending_parts().is_some()
        && record.arrived_blake3().is_none()
    {
        discard(txn, at, material)?;
    }
    Ok(())
}

pub(crate) fn release(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    material: &MaterialId,
    generation: Generation,
) -> ApplyResult {
    let Some(before) = txn.get_record::<Materials>(material)? else { return Ok(Outcome::Done) };
    let is_latest = before.receiving().is_some_and(|replica| replica.generation == generation);
    let (Some(parts), true) = (before.pending_parts(), is_latest) else {
        return reject(
            Code::StaleGeneration,
            format!("{material} has no pending concatenation with generation {generation}"),
        );
    };
    for part in parts {
        if let Some(record) = txn.get_record::<Materials>(part)? {
            set_taken_by(txn, at, part, &record, None)?;
        }
    }
    let after = MaterialRecord { replicas: Vec::new(), ..before.ended(at) };
    store_material(txn, at, material, Some(&before), after)?;
    Ok(Outcome::Done)
}

//! Creates concatenated materials, and claims, releases and deletes their parts.

use super::{
    Applied, Stop, accounts,
    books::store_material,
    earlier, key_reused,
    materials::{check_name, check_population, is_same_place, living},
    next_generation, next_material, nodes, refuse, spaces,
};
use crate::core::{
    command::Outcome,
    draft::Draft,
    tables::{Concat, MaterialRecord, Materials, ReplicaRecord, RequestRecord},
    view::Typed,
};
use microtome_proto::{
    Code, Generation, MaterialId, NodeId, Timestamp,
    limits::{CONCAT_PARTS_MAX, MATERIAL_SIZE_MAX},
    material::{Owner, ReplicaState, Terms},
};
use std::collections::BTreeSet;

pub(super) struct Wanted<'a> {
    pub(super) id: Option<&'a MaterialId>,
    pub(super) request: Option<&'a str>,
    pub(super) name: &'a str,
    pub(super) media_type: &'a str,
    pub(super) blake3: Option<&'a str>,
    pub(super) population: u32,
    pub(super) parts: &'a [MaterialId],
    pub(super) given: &'a str,
    pub(super) owner: Option<&'a Owner>,
    pub(super) terms: &'a Terms,
    pub(super) notify: Option<&'a String>,
}

pub(super) fn join(draft: &mut Draft<'_>, at: Timestamp, wanted: &Wanted<'_>, node: &NodeId) -> Applied {
    if let Some(earlier) = earlier(draft, wanted.request)? {
        let RequestRecord::Material(id) = earlier else { return key_reused() };
        let record = living(draft, &id)?;
        let is_same = matches!(&record.concat, Some(Concat::Final { given, .. }) if given == wanted.given)
            && record.announced.as_deref() == wanted.blake3
            && record.owner.as_ref() == wanted.owner
            && is_same_place(&record.terms, wanted.terms);
        return if is_same { Ok(made_before(id, &record)) } else { key_reused() };
    }
    accounts::must_live(draft, wanted.terms.case.as_ref())?;
    check_name(wanted.name)?;
    check_population(wanted.population)?;
    let distinct: BTreeSet<_> = wanted.parts.iter().collect();
    if wanted.parts.is_empty() || wanted.parts.len() > CONCAT_PARTS_MAX || distinct.len() != wanted.parts.len() {
        return refuse(Code::BadRequest, format!("a concatenation needs 1 to {CONCAT_PARTS_MAX} distinct parts"));
    }
    let mut parts = Vec::with_capacity(wanted.parts.len());
    for id in wanted.parts {
        let record = part(draft, id)?;
        // An administrator may concatenate other users' parts.
        if wanted.owner.is_some() && record.owner.as_ref() != wanted.owner {
            return refuse(Code::NotFound, format!("there is no part {id}"));
        }
        if let Some(taker) = record.taken_by() {
            // A retry after a lost response.
            let taken = living(draft, taker)?;
            if taken.joining() == Some(wanted.parts) {
                return Ok(made_before(taker.clone(), &taken));
            }
            return refuse(Code::Conflict, format!("{id} is already a part of {taker}"));
        }
        if record.blake3.is_none() {
            return refuse(Code::Conflict, format!("the part {id} is not completely uploaded"));
        }
        parts.push(record);
    }
    let size = parts.iter().fold(0, |sum: u64, part| sum.saturating_add(part.size));
    if size > MATERIAL_SIZE_MAX {
        return refuse(Code::TooLarge, format!("the parts total {size} bytes: the maximum size of a material is {MATERIAL_SIZE_MAX}"));
    }
    spaces::must_admit(draft, wanted.terms, wanted.owner, size)?;
    nodes::member(draft, node)?;
    let (sequence, id) = next_material(draft, wanted.id)?;
    for (part, before) in wanted.parts.iter().zip(parts) {
        set_taken_by(draft, at, part, &before, Some(id.clone()))?;
    }
    let generation = next_generation(draft)?;
    let record = MaterialRecord {
        sequence,
        name: wanted.name.to_owned(),
        size,
        size_deferred: false,
        media_type: wanted.media_type.to_owned(),
        announced: wanted.blake3.map(str::to_owned),
        blake3: None,
        population: wanted.population,
        origin: None,
        concat: Some(Concat::Final { parts: wanted.parts.to_vec(), given: wanted.given.to_owned() }),
        owner: wanted.owner.cloned(),
        terms: wanted.terms.clone(),
        notify: wanted.notify.cloned(),
        package_of: None,
        used_at: None,
        check: None,
        request: wanted.request.map(str::to_owned),
        created_at: at,
        deleted_at: None,
        replicas: vec![ReplicaRecord::new(node, ReplicaState::Receiving, generation)],
    };
    store_material(draft, at, &id, None, record)?;
    Ok(Outcome::Material { material: id, generation, existed: false })
}

fn made_before(material: MaterialId, record: &MaterialRecord) -> Outcome {
    let replica = record.receiving().or_else(|| record.replicas.first());
    Outcome::Material {
        material,
        generation: replica.map_or(Generation(0), |replica| replica.generation),
        existed: true,
    }
}

/// Loads a partial upload, complete or not.
fn part(draft: &Draft<'_>, id: &MaterialId) -> Result<MaterialRecord, Stop> {
    match draft.get_record::<Materials>(id)? {
        Some(record) if record.is_deleted() => refuse(Code::Gone, format!("the part {id} was deleted")),
        Some(record) if record.is_partial() => Ok(record),
        Some(_) => refuse(Code::BadRequest, format!("{id} is not a part: it was created without 'Upload-Concat: partial'")),
        None => refuse(Code::NotFound, format!("there is no part {id}")),
    }
}

fn set_taken_by(
    draft: &mut Draft<'_>,
    at: Timestamp,
    part: &MaterialId,
    before: &MaterialRecord,
    taken_by: Option<MaterialId>,
) -> Result<(), Stop> {
    let after = MaterialRecord { concat: Some(Concat::Partial { taken_by }), ..before.clone() };
    store_material(draft, at, part, Some(before), after)
}

pub(super) fn release(draft: &mut Draft<'_>, at: Timestamp, material: &MaterialId, generation: Generation) -> Applied {
    let Some(before) = draft.get_record::<Materials>(material)? else { return Ok(Outcome::Done) };
    let is_latest = before.receiving().is_some_and(|replica| replica.generation == generation);
    let (Some(parts), true) = (before.joining(), is_latest) else {
        return refuse(
            Code::StaleGeneration,
            format!("{material} has no pending concatenation with generation {generation}"),
        );
    };
    for part in parts {
        if let Some(record) = draft.get_record::<Materials>(part)? {
            set_taken_by(draft, at, part, &record, None)?;
        }
    }
    let after = MaterialRecord { deleted_at: Some(at), replicas: Vec::new(), ..before.clone() };
    store_material(draft, at, material, Some(&before), after)?;
    Ok(Outcome::Done)
}

/// Deletes the parts still claimed by a material that is now complete or deleted.
pub(super) fn end_parts(
    draft: &mut Draft<'_>,
    at: Timestamp,
    material: &MaterialId,
    parts: &[MaterialId],
) -> Result<(), Stop> {
    for part in parts {
        let Some(before) = draft.get_record::<Materials>(part)? else { continue };
        if before.taken_by() == Some(material) {
            let concat = Some(Concat::Partial { taken_by: None });
            let after = MaterialRecord { deleted_at: Some(at), concat, ..before.clone() };
            store_material(draft, at, part, Some(&before), after)?;
        }
    }
    Ok(())
}

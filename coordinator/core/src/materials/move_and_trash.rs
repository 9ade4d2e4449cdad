//! Moves materials between cases, and into and out of the trash.
//!
//! Both release the idempotency key, because the file is no longer what that request has asked for.

use super::{
    records::{MaterialRecord, Materials},
    write_record::{release_key, require_complete, store_material},
};
use crate::{
    accounts::cases::check_case_exists,
    apply_error::{ApplyResult, reject},
    arrivals::apply::{Mover, depart},
    deletions::undo::undo_one,
    old_data::{moved_outputs::outputs_beside, since},
    outcome::Outcome,
    results,
    second_sites::records::keep_s,
    spaces::records::FilesByKey,
    standby::set_aside::bring_back,
    state::{catalog::Ties, reader::TableReader as _, transaction::StateTransaction},
    worklist::records::Topic,
};
use microtome_proto::{
    CaseId, Code, MaterialId, Timestamp, limits::TRASH_KEPT_S, material::StorageOptions, site::REPLICATED_FROM,
};
use std::collections::BTreeMap;

/// Moves a material out of its case or space. Its results move too, so that deleting the former case does not delete
/// them. Moving a result publishes it.
pub(crate) fn move_to_case(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    case: Option<&CaseId>,
    mover: Mover,
) -> ApplyResult {
    let record = require_complete(txn, id)?;
    check_case_exists(txn, case)?;
    if record.spec.terms.case.as_ref() == case {
        return Ok(Outcome::Done);
    }
    let (outputs, detached) = if since::has_grants(txn)? {
        (BTreeMap::new(), record.origin.is_some())
    } else {
        (outputs_beside(txn, id, &record.spec.terms)?, false)
    };
    for (id, before) in outputs.into_iter().chain([(id.clone(), record)]) {
        release_key(txn, &id, &before)?;
        let terms = StorageOptions {
            case: case.cloned(),
            space: None,
            key: None,
            condition: None,
            ..before.spec.terms.clone()
        };
        let mut after = MaterialRecord { detached, request: None, ..before.clone() };
        depart(txn, &id, &mut after, mover)?;
        after.spec.terms = terms;
        store_material(txn, at, &id, Some(&before), after)?;
    }
    Ok(Outcome::Done)
}

/// Hides a material and frees its key. It expires unless it is restored.
pub(crate) fn trash(txn: &mut StateTransaction<'_>, at: Timestamp, id: &MaterialId) -> ApplyResult {
    let before = require_complete(txn, id)?;
    release_key(txn, id, &before)?;
    let is_copy = before.spec.terms.metadata.contains_key(REPLICATED_FROM)
        || txn.get_record::<Ties>(&Topic::Material(id.clone()))?.is_some();
    let kept_s = keep_s(txn, &before.spec.terms)?.filter(|_| is_copy).unwrap_or(TRASH_KEPT_S);
    let trashed_until = before.trashed_until.or(Some(at.plus_millis(kept_s * 1_000)));
    let left_key_at = before.left_key_at.or(since::has_grants(txn)?.then_some(at));
    store_material(
        txn,
        at,
        id,
        Some(&before),
        MaterialRecord { trashed_until, left_key_at, request: None, ..before.clone() },
    )?;
    Ok(Outcome::Done)
}

pub(crate) fn restore(txn: &mut StateTransaction<'_>, at: Timestamp, id: &MaterialId) -> ApplyResult {
    if let Some(file) = txn.get_record::<Materials>(id)?.filter(|file| file.kept().is_some()) {
        undo_one(txn, at, id, &file)?;
        return Ok(Outcome::Done);
    }
    let before = require_complete(txn, id)?;
    if before.trashed_until.is_some() && since::has_grants(txn)? {
        results::apply::check_restore(txn, id, &before)?;
    }
    if let (Some(_), Some(space), Some(key)) = (before.trashed_until, &before.spec.terms.space, &before.spec.terms.key)
    {
        let location = (space.clone(), key.clone());
        if txn.get_record::<FilesByKey>(&location)?.is_some() {
            let detail = format!("another file is now stored under '{key}' in the space '{space}': delete it first");
            return reject(Code::Conflict, detail);
        }
        txn.put::<FilesByKey>(&location, id)?;
    }
    let left_key_at = before.left_key_at.filter(|_| before.trashed_until.is_none());
    let mut after = MaterialRecord { trashed_until: None, left_key_at, ..before.clone() };
    if before.trashed_until.is_none() {
        // A held file is set aside without being in the trash.
        bring_back(txn, id, &mut after)?;
    }
    store_material(txn, at, id, Some(&before), after)?;
    Ok(Outcome::Done)
}

//! Deletes files: into the trash, or for good.

use crate::{
    changes::{
        old_data::two_trashes,
        removal::{Deleter, remove},
        writing::material::{discard, store_material_alone},
    },
    compute::finished_files::require_complete,
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            deletions::Way,
            outcome::Outcome,
        },
        encoding::stored_records::StateError,
        records::{
            actor::Actor,
            deletions::KeptInPlace,
            materials::Materials,
            spaces::{CaseOrSpace, Spaces},
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    safekeeping::audit::{events::AuditEvent, log::append},
};
use microtome_proto::{
    Code, DeletionId, MaterialId, Timestamp,
    deletion::{DeletionKind, DeletionStep},
    limits::NAME_LEN_MAX,
};

/// Deletes a file at somebody's request. Returns the deletion that can undo this.
pub(crate) fn delete(
    txn: &mut StateTransaction<'_>,
    deleter: Deleter<'_>,
    id: &MaterialId,
) -> Result<Option<DeletionId>, ApplyError> {
    let Some(file) = txn.get_record::<Materials>(id)? else {
        return reject(Code::NotFound, format!("there is no material {id}"));
    };
    if let Some(taker) = file.taken_by() {
        let detail = format!("{id} is a part of {taker}, which is being concatenated: delete that material instead");
        return reject(Code::Conflict, detail);
    }
    if let Some(pipeline) = &file.package_of {
        return reject(
            Code::Conflict,
            format!("{id} is the package of pipeline {pipeline}: remove the pipeline instead"),
        );
    }
    if *deleter.way != Way::ForGood {
        // A request that is sent twice must not finish the job.
        if let Some(removal) = file.removal() {
            return Ok(Some(removal.deletion.clone()));
        }
        let is_final = !since::has_one_trash(txn)? && two_trashes::is_deleted_twice(txn, &file)?;
        if !is_final && let Some(deletion) = remove(txn, deleter, DeletionKind::Files, id, &file)? {
            return Ok(Some(deletion));
        }
    }
    discard(txn, deleter.at, id)?;
    Ok(None)
}

/// Like [`delete`], but only a complete file.
pub(crate) fn trash(txn: &mut StateTransaction<'_>, deleter: Deleter<'_>, id: &MaterialId) -> ApplyResult {
    if !since::has_one_trash(txn)? {
        return two_trashes::hide(txn, deleter.at, id);
    }
    if txn.get_record::<Materials>(id)?.is_none_or(|file| file.removal().is_none()) {
        require_complete(txn, id)?;
    }
    delete(txn, deleter, id).map(|_| Outcome::Done)
}

pub(crate) fn purge(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    by: &Actor,
    materials: &[MaterialId],
    why: &str,
) -> Result<DeletionStep, ApplyError> {
    let mut step = DeletionStep::default();
    for id in materials {
        let Some(file) = txn.get_record::<Materials>(id)?.filter(|file| file.removal().is_some()) else { continue };
        if let Some(reason) = file.hold_reason(at) {
            step.refused.push(reason);
            continue;
        }
        discard(txn, at, id)?;
        append(txn, at, by.clone(), AuditEvent::new("delete_material", id).with(why))?;
        step.done += 1;
    }
    Ok(step)
}

/// A later space of this name must not get its kept files. They go to one that only administrators read.
pub(crate) fn leave_space(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    space: &str,
    records: usize,
) -> Result<(), ApplyError> {
    let prefix = CaseOrSpace::Space(space.to_owned()).encode();
    let files: Vec<_> = txn.scan_keys::<KeptInPlace>(&prefix, None).take(records).collect::<Result<_, _>>()?;
    let refuge = unused_name(txn, at, space)?;
    for (_, id) in files {
        let Some(before) = txn.get_record::<Materials>(&id)? else { continue };
        let mut after = before.clone();
        after.spec.terms.space = Some(refuge.clone());
        store_material_alone(txn, at, &id, Some(&before), after)?;
    }
    Ok(())
}

/// Returns `lab~2026-12-24`, or that with a number.
fn unused_name(txn: &StateTransaction<'_>, at: Timestamp, space: &str) -> Result<String, StateError> {
    let stem = format!("{}~{:.10}", &space[..space.floor_char_boundary(NAME_LEN_MAX - 20)], at.to_string());
    let mut name = stem.clone();
    let mut number = 1;
    while txn.get_record::<Spaces>(&name)?.is_some() {
        number += 1;
        name = format!("{stem}-{number}");
    }
    Ok(name)
}

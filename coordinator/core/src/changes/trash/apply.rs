//! Applies the commands for the trash.

use super::{
    cases,
    commands::{DeletionCommand, Way},
    giving_way::give_way,
    records::{KeptCases, KeptInPlace},
    removing::{Deleter, is_in_deleted_case, remove},
    swapping::take_keys_back,
    undo,
};
use crate::{
    apply_error::{ApplyError, ApplyResult, reject},
    audit::{
        events::AuditEvent,
        log::{append, automatic},
    },
    cluster::{
        id_allocation::meta,
        records::{Meta, MetaRecord},
    },
    command::Actor,
    erasure,
    materials::{
        records::Materials,
        write_record::{discard, require_complete, store_material_alone},
    },
    old_data::{since, two_trashes},
    outcome::Outcome,
    spaces::{
        self,
        records::{CaseOrSpace, Spaces},
    },
    state::{
        reader::{StateError, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{
    Code, DeletionId, MaterialId, Timestamp,
    deletion::{DeletionKind, DeletionStep},
    limits::NAME_LEN_MAX,
};

pub(crate) fn apply(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    by: Option<&Actor>,
    command: &DeletionCommand,
) -> ApplyResult {
    let actor = by.cloned().unwrap_or_else(automatic);
    match command {
        DeletionCommand::SetPeriod { keep_s } => {
            let meta = MetaRecord { keep_deleted_s: *keep_s, ..meta(txn)? };
            txn.put::<Meta>(&(), &meta)?;
        }
        DeletionCommand::DeleteFile { material, way } => {
            return Ok(Outcome::Deleted { deletion: delete(txn, Deleter::new(at, by, way), material)? });
        }
        DeletionCommand::DeleteCase { case, way } => {
            return Ok(Outcome::Deleted { deletion: cases::delete(txn, Deleter::new(at, by, way), case)? });
        }
        DeletionCommand::FollowCase { material } => {
            if let Some(file) = txn.get_record::<Materials>(material)?
                && is_in_deleted_case(txn, &file)?
            {
                delete(txn, Deleter::new(at, by, &Way::Recent), material)?;
            }
        }
        DeletionCommand::Undo { case, materials } => {
            return Ok(Outcome::Step(undo::undo(txn, at, &actor, case.as_ref(), materials)?));
        }
        DeletionCommand::TakeKeysBack { materials } => {
            return Ok(Outcome::Step(take_keys_back(txn, at, &actor, materials)?));
        }
        DeletionCommand::Purge { case, materials } => {
            let mut materials = materials.clone();
            if let Some(case) = case
                && txn.get_record::<KeptCases>(case)?.is_some()
            {
                // Its files that were deleted before it go too. When its time ends, theirs has ended already.
                if by.is_some() {
                    materials.extend(cases::kept_files(txn, case)?);
                }
                cases::take(txn, case)?;
                append(txn, at, actor.clone(), AuditEvent::new("delete_case", case).with("for good"))?;
            }
            return Ok(Outcome::Step(purge(txn, at, &actor, &materials, "for good")?));
        }
        DeletionCommand::Erase { cases, materials } => erasure::apply::erase(txn, at, &actor, cases, materials)?,
        DeletionCommand::GiveWay { materials } => give_way(txn, at, materials)?,
        DeletionCommand::DropStandIns { replicas } => super::stand_ins::drop_replicas(txn, at, replicas)?,
        DeletionCommand::EndCutUpload { material, generation } => {
            crate::replicas::cut_uploads::end(txn, at, material, *generation)?;
        }
        DeletionCommand::EndConcatenation { material } => crate::concatenation::apply::end(txn, at, material)?,
        DeletionCommand::LeaveSpace { space, records } => {
            spaces::apply::require_removable(txn, at, space)?;
            leave_space(txn, at, space, *records)?;
        }
    }
    Ok(Outcome::Done)
}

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

pub(super) fn purge(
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

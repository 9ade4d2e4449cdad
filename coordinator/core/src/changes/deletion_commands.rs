//! Applies the commands for the trash, and for all else that deletes.

use crate::{
    changes::{
        erasure,
        removal::{Deleter, is_in_deleted_case},
        spaces,
        trash::{
            apply::{delete, leave_space, purge},
            cases,
            giving_way::give_way,
            stand_ins,
            swapping::take_keys_back,
            undo,
        },
        uploads::{concatenation, cut},
    },
    data::{
        commands::{
            apply_error::ApplyResult,
            deletions::{DeletionCommand, Way},
            outcome::Outcome,
        },
        records::{
            actor::Actor,
            cluster::{Meta, MetaRecord},
            deletions::KeptCases,
            materials::Materials,
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    safekeeping::audit::{
        events::AuditEvent,
        log::{append, automatic},
    },
    storage::{cluster::id_allocation::meta, trash::kept_cases},
};
use microtome_proto::Timestamp;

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
                    materials.extend(kept_cases::kept_files(txn, case)?);
                }
                cases::take(txn, case)?;
                append(txn, at, actor.clone(), AuditEvent::new("delete_case", case).with("for good"))?;
            }
            return Ok(Outcome::Step(purge(txn, at, &actor, &materials, "for good")?));
        }
        DeletionCommand::Erase { cases, materials } => erasure::apply::erase(txn, at, &actor, cases, materials)?,
        DeletionCommand::GiveWay { materials } => give_way(txn, at, materials)?,
        DeletionCommand::DropStandIns { replicas } => stand_ins::drop_replicas(txn, at, replicas)?,
        DeletionCommand::EndCutUpload { material, generation } => {
            cut::end(txn, at, material, *generation)?;
        }
        DeletionCommand::EndConcatenation { material } => concatenation::end(txn, at, material)?,
        DeletionCommand::LeaveSpace { space, records } => {
            spaces::require_removable(txn, at, space)?;
            leave_space(txn, at, space, *records)?;
        }
    }
    Ok(Outcome::Done)
}

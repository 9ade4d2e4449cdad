//! Sets and releases the hold of a single file, also in the trash.

use crate::{
    compute::{finished_files::require_complete, runs::files_in_use::used_by_runs},
    data::{
        commands::{
            apply_error::{ApplyError, reject},
            outcome::Outcome,
        },
        records::{materials::Materials, runs::Runs},
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::cases::apply::check_case_exists,
    storage::materials::change::Change,
};
use microtome_proto::{Code, MaterialId, hold::PatchHold};

pub(crate) fn set(txn: &StateTransaction<'_>, id: &MaterialId, patch: &PatchHold) -> Result<Change, ApplyError> {
    let before = match txn.get_record::<Materials>(id)? {
        Some(file) if file.removal().is_some() && since::has_one_trash(txn)? => file,
        _ => require_complete(txn, id)?,
    };
    check_case_exists(txn, before.spec.terms.case.as_ref())?;
    // A split run cannot end without deleting the outputs of its shards.
    let run = before.origin.as_ref().map_or(Ok(None), |origin| txn.get_record::<Runs>(&origin.run))?;
    let may_be_intermediate =
        if since::has_grants(txn)? { run.is_some_and(|run| run.shard_of().is_some()) } else { before.origin.is_some() };
    if may_be_intermediate && used_by_runs(txn)?.contains(id) {
        return reject(Code::Conflict, format!("a run uses {id}: wait until it has ended"));
    }
    let mut after = before.clone();
    after.hold.keep_until = patch.keep_until.unwrap_or(after.hold.keep_until);
    after.hold.legal_hold = patch.legal_hold.clone().unwrap_or(after.hold.legal_hold);
    Ok(Change::of(id, before, after, Outcome::Done))
}

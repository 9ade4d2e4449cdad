//! Lets results follow their inputs: to another place, into and out of the trash, and into deletion.

use super::{
    dependents,
    dependents::Dependents,
    sources,
    sources::{DeletedInputs, Derivation},
};
use crate::core::{
    access::Place,
    apply_error::{ApplyError, reject},
    audit::{events::AuditEvent, log::append_automatic},
    listing::scope_index,
    materials::{
        records::{MaterialRecord, Materials},
        write_record::store_material_alone,
    },
    runs::{
        records::{RunRecord, Runs},
        write_record::store_run,
    },
    state::{
        reader::{StateError, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{Code, MaterialId, RunId, Timestamp, run::Tails};

/// The reason of a run whose results are gone.
pub(crate) const RESULTS_DELETED: &str = "its results were deleted with an input";

/// Updates what is derived from a material that has just been changed.
pub(crate) fn follow(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    before: &MaterialRecord,
    after: &MaterialRecord,
) -> Result<(), ApplyError> {
    // A run on a folder does not list its files, and this one can no longer be found by its key.
    for (run_id, run) in dependents::runs_on_folder_of(txn, before)? {
        if !run.inputs.contains(id) && !run.moved_inputs.contains(id) && !(after.is_deleted() && run.state.is_final()) {
            let moved_inputs = run.moved_inputs.iter().chain([id]).cloned().collect();
            store_run(txn, &run_id, Some(&run), &RunRecord { moved_inputs, ..run.clone() })?;
            scope_index::index_further_input(txn, &run_id, id)?;
        }
    }
    let Dependents { runs, mut files, .. } = Dependents::of(txn, id, before)?;
    if after.is_deleted() {
        remember_place(txn, id, before)?;
    }
    for (run_id, run) in runs {
        let first_input = run.inputs.first().map_or(Ok(None), |input| txn.get_record::<Materials>(input))?;
        let (trashed_until, mut is_held) = (trashed_input_until(txn, &run)?, false);
        for (output, old) in run.outputs.iter().filter_map(|output| files.remove_entry(&output.material)) {
            let mut new = old.clone();
            let action = if before.spec.terms.case != after.spec.terms.case {
                let Some(input) = &first_input else { continue };
                let Place { case, space, .. } = Place::of(input);
                (new.spec.terms.case, new.spec.terms.space) = (case, space);
                "move_material"
            } else if before.trashed_until.is_some() && after.trashed_until.is_none() {
                // One that was trashed by itself stays there, and so does one with another input in the trash.
                if old.trashed_until == before.trashed_until {
                    new.trashed_until = trashed_until.filter(|_| old.hold_reason(at).is_none());
                }
                if new.trashed_until.is_some() { "trash_material" } else { "restore_material" }
            } else if old.hold_reason(at).is_some() {
                is_held = true;
                continue;
            } else if after.is_deleted() {
                remember_place(txn, &output, &old)?;
                new.deleted_at = Some(at);
                "delete_material"
            } else {
                new.trashed_until = old.trashed_until.or(after.trashed_until);
                "trash_material"
            };
            if new != old {
                append_automatic(
                    txn,
                    at,
                    AuditEvent::new(action, &output).with(format!("{}, with its input {id}", old.spec.name)),
                )?;
                store_material_alone(txn, at, &output, Some(&old), new)?;
            }
        }
        if after.is_deleted() && !is_held && run.state.is_final() {
            run.shards().iter().chain([&run_id]).try_for_each(|run| erase_results(txn, run))?;
        }
    }
    Ok(())
}

/// Rejects taking a result out of the trash while one of its inputs is there.
pub(crate) fn check_restore(
    txn: &StateTransaction<'_>,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<(), ApplyError> {
    if let Derivation::ResultOf(run) = sources::derivation(txn, id, record)?
        && let Some(run) = txn.get_record::<Runs>(&run)?
        && trashed_input_until(txn, &run)?.is_some()
    {
        return reject(
            Code::Conflict,
            format!("an input of {id} is in the trash: restore that, and its results return with it"),
        );
    }
    Ok(())
}

/// Returns an input that was trashed or deleted while a run was on its way. Its results would be left behind.
pub(crate) fn removed_input<'a>(
    txn: &StateTransaction<'_>,
    run: &'a RunRecord,
) -> Result<Option<&'a MaterialId>, StateError> {
    for id in run.inputs.iter().chain(&run.moved_inputs).filter(|_| run.has_dependent_results()) {
        if txn.get_record::<Materials>(id)?.is_none_or(|input| input.is_deleted() || input.trashed_until.is_some()) {
            return Ok(Some(id));
        }
    }
    Ok(None)
}

fn trashed_input_until(txn: &StateTransaction<'_>, run: &RunRecord) -> Result<Option<Timestamp>, StateError> {
    run.inputs.iter().chain(&run.moved_inputs).try_fold(None, |latest: Option<Timestamp>, id| {
        Ok(latest.max(txn.get_record::<Materials>(id)?.and_then(|input| input.trashed_until)))
    })
}

fn remember_place(txn: &mut StateTransaction<'_>, id: &MaterialId, record: &MaterialRecord) -> Result<(), StateError> {
    if dependents::runs_on(txn, id)?.is_empty() {
        return Ok(());
    }
    let derivation = sources::derivation(txn, id, record)?;
    txn.put::<DeletedInputs>(id, &(Place::of(record), derivation))
}

fn erase_results(txn: &mut StateTransaction<'_>, id: &RunId) -> Result<(), ApplyError> {
    let Some(run) = txn.get_record::<Runs>(id)? else { return Ok(()) };
    let erased =
        RunRecord { result: None, logs: Tails::default(), reason: Some(RESULTS_DELETED.to_owned()), ..run.clone() };
    store_run(txn, id, Some(&run), &erased)
}

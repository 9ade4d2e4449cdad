//! Lets results follow their inputs: to another place, into and out of the trash, and into deletion.

use super::{material::store_material_alone, old_data, run::store_run};
use crate::{
    compute::results::dependents::Dependents,
    data::{
        commands::apply_error::{ApplyError, reject},
        encoding::stored_records::StateError,
        records::{
            materials::{MaterialRecord, Materials},
            place::Place,
            runs::{DeletedInputs, Derivation, RunRecord, Runs},
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::listing::{runs_on, scope_index},
    people::access::result_sources,
    safekeeping::audit::{events::AuditEvent, log::append_automatic},
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{Code, MaterialId, RunId, Timestamp, run::Tails};

/// The reason of a run whose results are gone.
pub const RESULTS_DELETED: &str = "its results were deleted with an input";

/// Updates what is derived from a material that has just been changed.
pub(crate) fn follow(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    before: &MaterialRecord,
    after: &MaterialRecord,
) -> Result<(), ApplyError> {
    keep_in_folder_runs(txn, id, before, after.is_deleted_for_good())?;
    if after.is_deleted_for_good() {
        remember_place(txn, id, before)?;
    }
    let Dependents { runs, mut files, .. } = Dependents::with_kept(txn, id, before)?;
    let mut deleted_results = Vec::new();
    for (run_id, run) in runs {
        let results: Vec<_> = run.outputs.iter().filter_map(|output| files.remove_entry(&output.material)).collect();
        if before.spec.terms.case != after.spec.terms.case {
            move_to_first_input(txn, at, &run, results)?;
            continue;
        }
        let is_held = |result: &MaterialRecord| result.hold_reason(at).is_some();
        let other_input_until = trashed_input_until(txn, &run)?;
        for (result, old) in &results {
            let (new, action) = if !after.is_deleted_for_good() {
                let Some(change) = old_data::follow_input(at, old, before, after, other_input_until) else {
                    continue;
                };
                change
            } else if is_held(old) {
                continue;
            } else {
                remember_place(txn, result, old)?;
                deleted_results.push(result.clone());
                (old.ended(at), "delete_material")
            };
            if new != *old {
                append_automatic(txn, at, AuditEvent::new(action, result).with(format!("with its input {id}")))?;
                store_material_alone(txn, at, result, Some(old), new)?;
            }
        }
        if after.is_deleted_for_good() && run.state.is_final() && !results.iter().any(|(_, result)| is_held(result)) {
            run.shards().iter().chain([&run_id]).try_for_each(|run| erase_results(txn, run))?;
        }
    }
    if after.is_deleted_for_good() && meta(txn)?.protocol() >= since::LATE_ERASURE {
        let mut affected = runs_on::runs_on(txn, id)?;
        for result in &deleted_results {
            affected.extend(runs_on::runs_on(txn, result)?);
        }
        affected.extend(runs_on::runs_on_folder_of(txn, before)?.into_iter().map(|(run, _)| run));
        affected.extend(maker_with_deleted_input(txn, id, before)?);
        for run in &affected {
            erase_if_outputs_are_gone(txn, run)?;
        }
    }
    Ok(())
}

/// Returns the run that has this output, if one of its inputs is deleted.
fn maker_with_deleted_input(
    txn: &StateTransaction<'_>,
    id: &MaterialId,
    file: &MaterialRecord,
) -> Result<Option<RunId>, StateError> {
    let Some(origin) = &file.origin else { return Ok(None) };
    let Some(run) = txn.get_record::<Runs>(&origin.run)? else { return Ok(None) };
    if !run.outputs.iter().any(|output| output.material == *id) {
        return Ok(None);
    }
    for input in run.inputs.iter().chain(&run.moved_inputs) {
        if is_gone(txn, input)? {
            return Ok(Some(origin.run.clone()));
        }
    }
    Ok(None)
}

/// Published and held outputs keep a run's figures beyond its input, but only while one of them exists.
fn erase_if_outputs_are_gone(txn: &mut StateTransaction<'_>, id: &RunId) -> Result<(), ApplyError> {
    let Some(run) = txn.get_record::<Runs>(id)? else { return Ok(()) };
    if !run.state.is_final() || run.outputs.is_empty() || run.reason.as_deref() == Some(RESULTS_DELETED) {
        return Ok(());
    }
    for output in &run.outputs {
        if !is_gone(txn, &output.material)? {
            return Ok(());
        }
    }
    run.shards().iter().try_for_each(|shard| erase_results(txn, shard))?;
    erase_results(txn, id)
}

pub(crate) fn is_gone(txn: &StateTransaction<'_>, id: &MaterialId) -> Result<bool, StateError> {
    Ok(txn.get_record::<Materials>(id)?.is_none_or(|file| file.is_deleted_for_good()))
}

/// A run on a folder does not list its files, so it has to remember one that can no longer be found by its key.
pub(crate) fn keep_in_folder_runs(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    file: &MaterialRecord,
    is_deleted: bool,
) -> Result<(), ApplyError> {
    for (run_id, run) in runs_on::runs_on_folder_of(txn, file)? {
        let is_settled = is_deleted && run.state.is_final();
        if !is_settled && !run.inputs.contains(id) && !run.moved_inputs.contains(id) {
            let moved_inputs = run.moved_inputs.iter().chain([id]).cloned().collect();
            store_run(txn, &run_id, Some(&run), &RunRecord { moved_inputs, ..run.clone() })?;
            scope_index::index_further_input(txn, &run_id, id)?;
        }
    }
    Ok(())
}

/// Gives the runs on one slide to another record of the same slide.
pub(crate) fn pass_runs_on(
    txn: &mut StateTransaction<'_>,
    from: &MaterialId,
    record: &MaterialRecord,
    to: &MaterialId,
    has_same_bytes: bool,
) -> Result<(), ApplyError> {
    keep_in_folder_runs(txn, from, record, false)?;
    let mut runs = runs_on::runs_on(txn, from)?;
    while let Some(id) = runs.pop() {
        let Some(before) = txn.get_record::<Runs>(&id)? else { continue };
        runs.extend_from_slice(before.shards());
        let mut after = before.clone();
        after.is_of_earlier_scan |= !has_same_bytes;
        for input in after.inputs.iter_mut().chain(&mut after.moved_inputs).filter(|input| *input == from) {
            input.clone_from(to);
        }
        if let Some(size) = after.pixel_sizes.remove(from) {
            after.pixel_sizes.insert(to.clone(), size);
        }
        scope_index::index_run(txn, &id, Some(&before), Some(&after))?;
        store_run(txn, &id, Some(&before), &after)?;
    }
    Ok(())
}

/// Puts the results of a file where it is.
pub(crate) fn gather(txn: &mut StateTransaction<'_>, at: Timestamp, id: &MaterialId) -> Result<(), ApplyError> {
    let Some(record) = txn.get_record::<Materials>(id)? else { return Ok(()) };
    let Dependents { runs, mut files, .. } = Dependents::with_kept(txn, id, &record)?;
    for (_, run) in runs {
        let results = run.outputs.iter().filter_map(|output| files.remove_entry(&output.material)).collect();
        move_to_first_input(txn, at, &run, results)?;
    }
    Ok(())
}

fn move_to_first_input(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    run: &RunRecord,
    results: Vec<(MaterialId, MaterialRecord)>,
) -> Result<(), ApplyError> {
    let first = run.inputs.first().map_or(Ok(None), |input| txn.get_record::<Materials>(input))?;
    let Some(Place { case, space, .. }) = first.filter(|input| !input.is_deleted()).as_ref().map(Place::of) else {
        return Ok(());
    };
    for (id, old) in results {
        let mut new = old.clone();
        (new.spec.terms.case, new.spec.terms.space) = (case.clone(), space.clone());
        store_material_alone(txn, at, &id, Some(&old), new)?;
    }
    Ok(())
}

/// Rejects taking a result out of the trash while one of its inputs is there.
pub(crate) fn check_restore(
    txn: &StateTransaction<'_>,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<(), ApplyError> {
    if follows_trashed_input(txn, id, record)? {
        return reject(
            Code::Conflict,
            format!("an input of {id} is in the trash: restore that, and its results return with it"),
        );
    }
    Ok(())
}

pub(crate) fn follows_trashed_input(
    txn: &StateTransaction<'_>,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<bool, StateError> {
    let Derivation::ResultOf(run) = result_sources::derivation(txn, id, record)? else { return Ok(false) };
    let Some(run) = txn.get_record::<Runs>(&run)? else { return Ok(false) };
    Ok(trashed_input_until(txn, &run)?.is_some())
}

/// Returns an input that was trashed or deleted while a run was on its way. Its results would be left behind.
pub(crate) fn removed_input<'a>(
    txn: &StateTransaction<'_>,
    run: &'a RunRecord,
) -> Result<Option<&'a MaterialId>, StateError> {
    for id in run.inputs.iter().chain(&run.moved_inputs).filter(|_| run.has_dependent_results()) {
        if txn.get_record::<Materials>(id)?.is_none_or(|input| input.is_deleted() || input.is_trashed()) {
            return Ok(Some(id));
        }
    }
    Ok(None)
}

fn trashed_input_until(txn: &StateTransaction<'_>, run: &RunRecord) -> Result<Option<Timestamp>, StateError> {
    run.inputs.iter().chain(&run.moved_inputs).try_fold(None, |latest: Option<Timestamp>, id| {
        Ok(latest.max(txn.get_record::<Materials>(id)?.and_then(|input| input.trashed_until())))
    })
}

/// Returns until when the trash keeps a deleted input of a run, if it has one.
pub(crate) fn kept_input_until(txn: &StateTransaction<'_>, run: &RunRecord) -> Result<Option<Timestamp>, StateError> {
    let mut latest = None;
    for id in run.inputs.iter().chain(&run.moved_inputs) {
        if let Some(input) = txn.get_record::<Materials>(id)?
            && input.removal().is_some()
        {
            latest = latest.max(input.trashed_until());
        }
    }
    Ok(latest)
}

fn remember_place(txn: &mut StateTransaction<'_>, id: &MaterialId, record: &MaterialRecord) -> Result<(), StateError> {
    if runs_on::runs_on(txn, id)?.is_empty() {
        return Ok(());
    }
    let derivation = result_sources::derivation(txn, id, record)?;
    txn.put::<DeletedInputs>(id, &(Place::of(record), derivation))
}

fn erase_results(txn: &mut StateTransaction<'_>, id: &RunId) -> Result<(), ApplyError> {
    let Some(run) = txn.get_record::<Runs>(id)? else { return Ok(()) };
    let erased =
        RunRecord { result: None, logs: Tails::default(), reason: Some(RESULTS_DELETED.to_owned()), ..run.clone() };
    store_run(txn, id, Some(&run), &erased)
}

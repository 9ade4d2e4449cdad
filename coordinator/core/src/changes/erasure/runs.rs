//! Takes the names of erased files, and the texts of their annotations, out of runs.

use crate::{
    changes::{
        runs::ending,
        writing::{
            results::{RESULTS_DELETED, is_gone},
            run::store_run,
        },
    },
    data::{
        commands::apply_error::ApplyError,
        records::runs::{RunProvenances, RunRecord, Runs},
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    laboratory::listing::runs_on::runs_on,
    safekeeping::erasure::ERASED,
};
use microtome_proto::{MaterialId, RunId, Timestamp, run::Tails};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// They would store further texts when they end.
pub(super) fn cancel_unfinished(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    runs: &[RunId],
) -> Result<(), ApplyError> {
    for id in runs {
        if txn.get_record::<Runs>(id)?.is_some_and(|run| !run.state.is_final() && run.shard_of().is_none()) {
            ending::cancel(txn, at, id)?;
        }
    }
    Ok(())
}

/// Also takes the runs on these runs' deleted outputs, and adds those outputs to `gone`.
pub(super) fn erase_texts(
    txn: &mut StateTransaction<'_>,
    mut runs: Vec<RunId>,
    gone: &mut BTreeSet<MaterialId>,
) -> Result<(), ApplyError> {
    let mut visited = BTreeSet::new();
    while let Some(id) = runs.pop() {
        if !visited.insert(id.clone()) {
            continue;
        }
        let Some(before) = txn.get_record::<Runs>(&id)?.filter(|run| run.state.is_final()) else { continue };
        runs.extend_from_slice(before.shards());
        let mut after = RunRecord { name: before.pipeline.clone(), logs: Tails::default(), ..before.clone() };
        let mut has_output = false;
        for output in &mut after.outputs {
            if is_gone(txn, &output.material)? {
                ERASED.clone_into(&mut output.name);
                runs.extend(runs_on(txn, &output.material)?);
                gone.insert(output.material.clone());
            } else {
                has_output = true;
            }
        }
        if !has_output {
            after.result = None;
            after.reason = Some(RESULTS_DELETED.to_owned());
        }
        erase_parameters(&mut after.parameters, has_output);
        store_run(txn, &id, Some(&before), &after)?;
        erase_provenance(txn, &id, has_output)?;
    }
    Ok(())
}

fn erase_provenance(txn: &mut StateTransaction<'_>, id: &RunId, has_output: bool) -> Result<(), ApplyError> {
    let Some(mut provenance) = txn.get_record::<RunProvenances>(id)? else { return Ok(()) };
    erase_parameters(&mut provenance.parameters, has_output);
    for input in &mut provenance.inputs {
        if is_gone(txn, &input.material)? {
            input.name.clear();
        }
    }
    Ok(txn.put::<RunProvenances>(id, &provenance)?)
}

/// A published output still needs to say how it was computed, but not what its region was called.
fn erase_parameters(parameters: &mut Value, has_output: bool) {
    if !has_output {
        *parameters = json!({});
    }
    for (_, value) in parameters.as_object_mut().into_iter().flatten() {
        if let Some(name) = value.get_mut("name") {
            *name = ERASED.into();
        }
    }
}

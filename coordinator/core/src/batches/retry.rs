//! Repeats the runs of a batch that did not succeed.

use super::records::{BatchRecord, RunsByBatch};
use crate::{
    materials::records::Materials,
    runs::records::{RunRecord, Runs},
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
    },
};
use microtome_proto::{BatchId, batch::CreateBatch, run::RunState};
use std::collections::BTreeSet;

/// Returns a request for the same work as a finished batch, without the runs whose inputs were deleted.
///
/// # Errors
/// Fails if the state cannot be read. The inner error is a message for the user.
pub fn same_request(
    view: &dyn StateReader,
    id: &BatchId,
    batch: BatchRecord,
) -> Result<Result<CreateBatch, String>, StateError> {
    if batch.runs.open() > 0 {
        return Ok(Err(format!("{id} is still running: wait for it, or cancel it")));
    }
    let (mut inputs, mut unsuccessful) = (Vec::new(), None::<RunRecord>);
    for entry in view.scan_keys::<RunsByBatch>(&key_encoding::numbered(id.as_str()), None) {
        let Some(run) = view.get_record::<Runs>(&entry?.1)? else { continue };
        if has_all_inputs(view, &run)? {
            inputs.extend_from_slice(&run.inputs);
            unsuccessful = unsuccessful.or((run.state != RunState::Done).then_some(run));
        }
    }
    let Some(RunRecord { inputs: own_inputs, options, .. }) = unsuccessful else {
        return Ok(Err(format!("{id} has no failed or cancelled run whose inputs still exist")));
    };
    let is_grouped = batch.runs.total > 1 && own_inputs.len() > 1;
    if own_inputs.len() == 1 {
        // A slide may have had a run for each of its regions.
        let mut seen = BTreeSet::new();
        inputs.retain(|input| seen.insert(input.clone()));
    }
    let request = CreateBatch {
        name: Some(batch.name),
        parameters: batch.parameters,
        priority: options.priority,
        notify: batch.notify,
        notify_failures_only: batch.notify_failures_only,
        together: own_inputs.len() != 1 && !is_grouped,
        group_size: is_grouped.then_some(own_inputs.len()),
        to: options.to,
        ..CreateBatch::of(&batch.pipeline, inputs)
    };
    Ok(Ok(match options.input_folder {
        Some(folder) => {
            CreateBatch { inputs: Vec::new(), space: Some(folder.space), prefix: folder.prefix, force: true, ..request }
        }
        // The batch has only this run.
        None if request.together => CreateBatch { force: true, ..request },
        None => request,
    }))
}

fn has_all_inputs(view: &dyn StateReader, run: &RunRecord) -> Result<bool, StateError> {
    for input in &run.inputs {
        if view.get_record::<Materials>(input)?.is_none_or(|input| input.is_deleted() || input.trashed_until.is_some())
        {
            return Ok(false);
        }
    }
    Ok(true)
}

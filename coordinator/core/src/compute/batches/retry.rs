//! Repeats the runs of a batch that did not succeed.

use super::steps::{file_at, has_all_inputs};
use crate::data::{
    encoding::{key_encoding, stored_records::StateError},
    records::{
        batches::{Backlog, BacklogPages, BatchRecord, NewBacklog, RunsByBatch},
        runs::{RunOptions, RunRecord, Runs},
    },
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{BatchId, MaterialId, batch::CreateBatch, run::RunState};
use std::collections::BTreeSet;

/// Returns a request for the same work as a finished batch, without the runs whose inputs were deleted.
///
/// # Errors
/// Fails if the state cannot be read. The inner error is a message for the user.
pub fn same_request(
    view: &dyn StateReader,
    id: &BatchId,
    batch: BatchRecord,
) -> Result<Result<(CreateBatch, Option<NewBacklog>), String>, StateError> {
    if batch.runs.open() > 0 {
        return Ok(Err(format!("{id} is still running: wait for it, or cancel it")));
    }
    if let Some(backlog) = batch.backlog.clone() {
        return same_backlog(view, id, batch, *backlog);
    }
    let (mut inputs, mut unsuccessful) = (Vec::new(), None::<RunRecord>);
    for entry in view.scan_keys::<RunsByBatch>(&key_encoding::numbered(id.as_str()), None) {
        let Some(run) = view.get_record::<Runs>(&entry?.1)? else { continue };
        if has_all_inputs(view, &run.inputs)? {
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
        together: own_inputs.len() != 1 && !is_grouped,
        group_size: is_grouped.then_some(own_inputs.len()),
        ..request_like(batch, &options, inputs)
    };
    let request = match options.input_folder {
        Some(folder) => {
            CreateBatch { inputs: Vec::new(), space: Some(folder.space), prefix: folder.prefix, force: true, ..request }
        }
        // The batch has only this run.
        None if request.together => CreateBatch { force: true, ..request },
        None => request,
    };
    Ok(Ok((request, None)))
}

/// The request has the inputs of only one run, with which it can be checked.
fn same_backlog(
    view: &dyn StateReader,
    id: &BatchId,
    batch: BatchRecord,
    backlog: Backlog,
) -> Result<Result<(CreateBatch, Option<NewBacklog>), String>, StateError> {
    let Backlog { takes_only_slides, class_parameter, options, .. } = backlog;
    let mut files = NewBacklog { takes_only_slides, class_parameter, ..NewBacklog::default() };
    for page in view.scan_records::<BacklogPages>(&key_encoding::numbered(id.as_str()), None) {
        files.sequences.extend(page?.1.sequences);
    }
    let size = backlog.group_size as usize;
    if batch.runs.done == batch.runs.total {
        return Ok(Err(format!("{id} has no failed or cancelled run")));
    }
    for group in files.sequences.chunks(size) {
        let mut inputs = Vec::new();
        for sequence in group {
            inputs.extend(file_at(view, *sequence)?.map(|(id, _)| id));
        }
        if inputs.len() == size {
            let group_size = if size > 1 { Some(size) } else { None };
            let request = CreateBatch { group_size, ..request_like(batch, &options, inputs) };
            return Ok(Ok((request, Some(files))));
        }
    }
    Ok(Err(format!("{id} has no failed or cancelled run whose inputs still exist")))
}

fn request_like(batch: BatchRecord, options: &RunOptions, inputs: Vec<MaterialId>) -> CreateBatch {
    CreateBatch {
        name: Some(batch.name),
        memory_mb: options.memory_mb,
        parameters: batch.parameters,
        priority: options.priority,
        notify: batch.notify,
        notify_failures_only: batch.notify_failures_only,
        to: options.to.clone(),
        ..CreateBatch::of(&batch.pipeline, inputs)
    }
}

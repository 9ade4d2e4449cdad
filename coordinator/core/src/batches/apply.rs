//! Batches: one run per input or group of inputs, except for inputs with a previous result.

use super::{
    progress::{count_end, require_batch, store},
    records::{BatchRecord, Batches, RunsByBatch, RunsByDedupKey},
    selection::{dedup_key, find_previous_run},
};
use crate::{
    apply_error::{ApplyError, ApplyResult, reject},
    cluster::id_allocation::next_counter,
    idempotency::{RequestRecord, Requests, key_reused, previous_request},
    listing, materials,
    outcome::Outcome,
    pipelines::commands::NewBatch,
    runs::{
        self,
        records::{RunOptions, RunRecord, Runs},
    },
    state::{reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::{
    BatchId, Code, MaterialId, ScheduleId, Timestamp,
    batch::{BatchState, Tally},
    limits::BATCH_INPUTS_MAX,
    run::RunState,
};

pub(crate) fn create(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    request: Option<&str>,
    new: &NewBatch,
) -> ApplyResult {
    if let Some(earlier) = previous_request(txn, request)? {
        let RequestRecord::Batch(batch) = earlier else { return key_reused() };
        let record = require_batch(txn, &batch)?;
        let is_same = record.request_hash == new.request_hash && record.owner == new.owner;
        return if is_same { Ok(Outcome::Batch { batch }) } else { key_reused() };
    }
    let batch = start(txn, at, request, new, None)?;
    Ok(Outcome::Batch { batch })
}

/// Creates the batch and its runs. Writes nothing if it is rejected.
pub(crate) fn start(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    request: Option<&str>,
    new: &NewBatch,
    schedule: Option<ScheduleId>,
) -> Result<BatchId, ApplyError> {
    let count = new.inputs.len();
    if (count == 0 && !new.together) || count > BATCH_INPUTS_MAX {
        return reject(Code::BadRun, format!("{count} materials: a batch has 1 to {BATCH_INPUTS_MAX}"));
    }
    let mut names = Vec::new();
    for input in &new.inputs {
        names.push(materials::write_record::require_material(txn, input)?.spec.name);
    }
    // The inputs and the name of each run.
    let runs: Vec<(&[MaterialId], String)> = if new.together && count != 1 {
        vec![(&new.inputs, new.name.clone())]
    } else {
        let size = new.group_size.unwrap_or(1).max(1);
        new.inputs.chunks(size).zip(names.into_iter().step_by(size)).collect()
    };
    let batch = BatchId::from_counter(next_counter(txn, |meta| &mut meta.batch_last)?);
    let mut tally = Tally { total: u32::try_from(runs.len()).unwrap_or(u32::MAX), ..Tally::default() };
    for (nth, (inputs, name)) in runs.into_iter().enumerate() {
        let parameters = new.run_parameters.get(nth).unwrap_or(&new.parameters);
        let key = dedup_key(&new.pipeline, parameters, &new.options, inputs);
        // A run without inputs may give a different result each time.
        let is_repeated = new.force || inputs.is_empty();
        let is_reused = |state: RunState| if new.retry_failed { state == RunState::Done } else { state.is_final() };
        let before =
            if is_repeated { None } else { find_previous_run(txn, &key)?.filter(|(_, state)| is_reused(*state)) };
        let run = match before {
            Some((run, state)) => {
                tally.earlier += 1;
                count_end(&mut tally, state);
                run
            }
            None => {
                let options =
                    RunOptions { batch: Some(batch.clone()), dedup_key: Some(key.clone()), ..new.options.clone() };
                let record = RunRecord {
                    owner: new.owner.clone(),
                    options,
                    ..RunRecord::new(&new.pipeline, &name, inputs, parameters, at)
                };
                let run = runs::write_record::submit(txn, &record)?;
                txn.put::<RunsByDedupKey>(&key, &run)?;
                run
            }
        };
        txn.put::<RunsByBatch>(&(batch.clone(), run), &())?;
    }
    let request = request.map(str::to_owned);
    if let Some(request) = &request {
        txn.put::<Requests>(request, &RequestRecord::Batch(batch.clone()))?;
    }
    let record = BatchRecord {
        name: new.name.clone(),
        pipeline: new.pipeline.clone(),
        parameters: new.parameters.clone(),
        owner: new.owner.clone(),
        parent: new.options.parent.clone(),
        state: BatchState::Running,
        runs: tally,
        notify: new.notify.clone(),
        notify_failures_only: new.notify_failures_only,
        schedule,
        request_hash: new.request_hash.clone(),
        request,
        created_at: at,
        ended_at: None,
    };
    listing::scope_index::index_new_batch(txn, &batch, &record)?;
    store(txn, at, &batch, record)?;
    Ok(batch)
}

pub(crate) fn cancel(txn: &mut StateTransaction<'_>, at: Timestamp, batch: &BatchId) -> ApplyResult {
    let record = require_batch(txn, batch)?;
    match record.state {
        BatchState::Canceled => return Ok(Outcome::Done),
        BatchState::Done => return reject(Code::Conflict, format!("batch {batch} has already finished")),
        BatchState::Running => {}
    }
    txn.put::<Batches>(batch, &BatchRecord { state: BatchState::Canceled, ..record })?;
    let prefix = crate::state::key_encoding::numbered(batch.as_str());
    let own: Vec<_> = txn.scan_keys::<RunsByBatch>(&prefix, None).collect::<Result<_, _>>()?;
    for (_, run) in own {
        let is_own = |run: &RunRecord| run.options.batch.as_ref() == Some(batch) && !run.state.is_final();
        if txn.get_record::<Runs>(&run)?.as_ref().is_some_and(is_own) {
            runs::ending::cancel(txn, at, &run)?;
        }
    }
    Ok(Outcome::Done)
}

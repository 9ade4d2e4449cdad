//! Creates and cancels batches. Each input or group of inputs gets one run, unless it has a previous result.

use crate::{
    changes::{
        runs::{
            batch_progress::{count_end, require_batch, store},
            ending,
        },
        writing::run,
    },
    compute::{
        batches::reuse::{Reuse, dedup_key, find_previous_run},
        results::outdated::despite_same_request,
        runs,
    },
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
            pipelines::NewBatch,
        },
        encoding::{key_encoding, stored_records::StateError},
        records::{
            batches::{Backlog, BatchRecord, RunsByBatch, RunsByDedupKey},
            materials::Materials,
            requests::{RequestRecord, Requests},
            runs::{RunRecord, Runs, RunsOnNode, SuspendedRuns, WaitingRuns},
        },
        state::{
            reader::{StateReader, TableReader as _},
            since,
            transaction::StateTransaction,
        },
    },
    laboratory::listing,
    storage::{
        cluster::id_allocation::{meta, next_counter},
        idempotency::{key_reused, previous_request},
        materials,
    },
};
use microtome_proto::{
    BatchId, Code, MaterialId, RunId, ScheduleId, Timestamp,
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
    if (count == 0 && !new.together && new.backlog.is_none()) || count > BATCH_INPUTS_MAX {
        return reject(Code::BadRun, format!("{count} materials: a batch has 1 to {BATCH_INPUTS_MAX}"));
    }
    let mut names = Vec::new();
    for input in &new.inputs {
        names.push(materials::lookup::require_material(txn, input)?.spec.name);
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
        let record = RunRecord {
            owner: new.owner.clone(),
            options: new.options.clone(),
            ..RunRecord::new(&new.pipeline, &name, inputs, parameters, at)
        };
        // A run without inputs may give a different result each time.
        add_run(txn, &batch, record, Reuse::of(new.force || inputs.is_empty(), new.retry_failed), &mut tally)?;
    }
    let mut backlog = None;
    if let Some(files) = &new.backlog {
        tally.total += backlog.insert(Box::new(Backlog::create(txn, &batch, new, files)?)).items;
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
        last_end_at: None,
        backlog,
    };
    listing::scope_index::index_new_batch(txn, &batch, &record)?;
    store(txn, at, &batch, record)?;
    Ok(batch)
}

/// Submits a run for a batch, or gives that an earlier one.
pub(super) fn add_run(
    txn: &mut StateTransaction<'_>,
    batch: &BatchId,
    mut record: RunRecord,
    reuse: Reuse,
    tally: &mut Tally,
) -> Result<(RunId, RunState), ApplyError> {
    let key = dedup_key(&record.pipeline, &record.parameters, &record.options, &record.inputs);
    if let Some((run, state)) = find_previous_run(txn, &key)?
        && reuse.takes(state)
        && !is_outdated(txn, &run)?
        && !has_unusable_output(txn, &run)?
    {
        tally.earlier += 1;
        count_end(tally, state);
        txn.put::<RunsByBatch>(&(batch.clone(), run.clone()), &())?;
        return Ok((run, state));
    }
    record.options.batch = Some(batch.clone());
    record.options.dedup_key = Some(key.clone());
    let run = run::submit(txn, &record)?;
    txn.put::<RunsByDedupKey>(&key, &run)?;
    txn.put::<RunsByBatch>(&(batch.clone(), run.clone()), &())?;
    Ok((run, record.state))
}

fn is_outdated(txn: &StateTransaction<'_>, run: &RunId) -> Result<bool, ApplyError> {
    Ok(meta(txn)?.protocol() >= since::CALIBRATION
        && !despite_same_request(txn, &runs::lookup::require_run(txn, run)?)?.is_empty())
}

fn has_unusable_output(txn: &StateTransaction<'_>, run: &RunId) -> Result<bool, ApplyError> {
    if meta(txn)?.protocol() < since::TRASHED_OUTPUTS {
        return Ok(false);
    }
    for output in runs::lookup::require_run(txn, run)?.outputs {
        let Some(file) = txn.get_record::<Materials>(&output.material)? else { continue };
        let is_lost = file.readable().next().is_none() && file.verified_archive().is_none();
        if is_lost || file.is_trashed() {
            return Ok(true);
        }
    }
    Ok(false)
}

pub(crate) fn cancel(txn: &mut StateTransaction<'_>, at: Timestamp, batch: &BatchId) -> ApplyResult {
    let mut record = require_batch(txn, batch)?;
    match record.state {
        BatchState::Canceled => return Ok(Outcome::Done),
        BatchState::Done => return reject(Code::Conflict, format!("batch {batch} has already finished")),
        BatchState::Running => {}
    }
    if let Some(backlog) = record.backlog.as_mut().filter(|backlog| backlog.items_left() > 0) {
        record.runs.canceled += backlog.abandon();
    }
    store(txn, at, batch, BatchRecord { state: BatchState::Canceled, ..record })?;
    for run in unfinished_runs(txn)? {
        let is_own = |run: &RunRecord| run.options.batch.as_ref() == Some(batch) && !run.state.is_final();
        if txn.get_record::<Runs>(&run)?.as_ref().is_some_and(is_own) {
            ending::cancel(txn, at, &run)?;
        }
    }
    Ok(Outcome::Done)
}

/// Returns those of all batches, the oldest first. They are far fewer than the runs of a large batch.
fn unfinished_runs(view: &dyn StateReader) -> Result<Vec<RunId>, StateError> {
    let waiting = view.scan_keys::<WaitingRuns>(&[], None).map(|key| Ok(key?.1));
    let on_nodes = view.scan_keys::<RunsOnNode>(&[], None).map(|key| Ok(key?.1));
    let mut all: Vec<_> =
        waiting.chain(on_nodes).chain(view.scan_keys::<SuspendedRuns>(&[], None)).collect::<Result<_, _>>()?;
    all.sort_by_cached_key(key_encoding::run);
    Ok(all)
}

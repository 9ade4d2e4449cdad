//! Writes a run record together with its queues and indexes.

use super::need;
use crate::{
    compute::runs::{lookup::require_run, provenance},
    data::{
        commands::apply_error::{ApplyError, reject},
        encoding::stored_records::StateError,
        records::{
            requests::{RequestRecord, Requests},
            runs::{RunRecord, Runs, RunsOnNode, SuspendedRuns, WaitingRuns},
        },
        state::{
            index_updates::{IndexEntries, reindex},
            transaction::StateTransaction,
        },
    },
    laboratory::listing,
    storage::cluster::id_allocation::next_counter,
};
use microtome_proto::{Code, Generation, RunId, run::RunState};

/// Writes a run.
pub(crate) fn store_run(
    txn: &mut StateTransaction<'_>,
    id: &RunId,
    before: Option<&RunRecord>,
    after: &RunRecord,
) -> Result<(), ApplyError> {
    if before == Some(after) {
        return Ok(());
    }
    txn.put::<Runs>(id, after)?;
    let is_assigned = |before: &RunRecord| after.node.is_some() && before.attempt != after.attempt;
    if before.is_some_and(|before| is_assigned(before) || before.split != after.split) {
        provenance::record(txn, id, after)?;
    }
    if before.is_none() {
        listing::scope_index::index_new_run(txn, id, after)?;
        for material in after.inputs.iter().chain(after.options.databases.iter().map(|file| &file.material)) {
            need::keep_on_nodes(txn, after.created_at, material)?;
        }
    }
    if before.is_none()
        && let Some(request) = &after.request
    {
        txn.put::<Requests>(request, &RequestRecord::Run(id.clone()))?;
    }
    reindex(txn, &run_index(id, before)?, run_index(id, Some(after))?);
    Ok(())
}

pub(crate) fn run_index(id: &RunId, record: Option<&RunRecord>) -> Result<IndexEntries, StateError> {
    let mut index = IndexEntries::default();
    let Some(record) = record else { return Ok(index) };
    match (record.state, &record.node) {
        (state, _) if state.is_final() => {}
        (RunState::Waiting, _) => index.add::<WaitingRuns>(&(record.queue_priority(), id.clone()), &())?,
        (_, Some(node)) => index.add::<RunsOnNode>(&(node.clone(), id.clone()), &record.attempt)?,
        (_, None) => index.add::<SuspendedRuns>(id, &())?,
    }
    Ok(index)
}

/// Writes a new run.
pub(crate) fn submit(txn: &mut StateTransaction<'_>, record: &RunRecord) -> Result<RunId, ApplyError> {
    let run = RunId::from_counter(next_counter(txn, |meta| &mut meta.run_last)?);
    let pixel_sizes = match record.shard_of() {
        Some((parent, _)) => require_run(txn, parent)?.pixel_sizes,
        None => record.present_pixel_sizes(txn)?,
    };
    store_run(txn, &run, None, &RunRecord { pixel_sizes, ..record.clone() })?;
    Ok(run)
}

/// Loads a run, or rejects the command if `attempt` is not in progress.
pub(crate) fn require_attempt(
    txn: &StateTransaction<'_>,
    run: &RunId,
    attempt: Generation,
) -> Result<RunRecord, ApplyError> {
    let record = require_run(txn, run)?;
    if record.attempt != attempt || record.node.is_none() || record.state.is_final() {
        return reject(Code::StaleGeneration, format!("attempt {attempt} of run {run} has ended"));
    }
    Ok(record)
}

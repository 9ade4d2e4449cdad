//! Writes a run record together with its queues and indexes.

use super::records::{RunRecord, Runs, RunsOnNode, SuspendedRuns, WaitingRuns};
use crate::core::{
    apply_error::ApplyError,
    idempotency::{RequestRecord, Requests},
    listing,
    state::{
        indexes::{IndexEntries, reindex},
        reader::StateError,
        transaction::StateTransaction,
    },
};
use microtome_proto::{RunId, run::RunState};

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
    if before.is_none() {
        listing::index::index_new_run(txn, id, after)?;
    }
    if before.is_none()
        && let Some(request) = &after.request
    {
        txn.put::<Requests>(request, &RequestRecord::Run(id.clone()))?;
    }
    reindex(txn, &run_index(id, before)?, run_index(id, Some(after))?);
    Ok(())
}

fn run_index(id: &RunId, record: Option<&RunRecord>) -> Result<IndexEntries, StateError> {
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

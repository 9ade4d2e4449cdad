//! Counts the ended runs of a batch, and ends the batch with the last one.

use crate::{
    compute::{batches::backlog, schedules},
    data::{
        commands::apply_error::{ApplyError, reject},
        records::{
            batches::{BatchRecord, Batches, RunsByDedupKey},
            notifications::NotificationSubject,
            runs::{self, RunRecord},
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::notifications,
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{
    BatchId, Code, RunId, Timestamp,
    batch::{BatchState, Tally},
    run::RunState,
};

/// Counts a finished run in its batch and records it as a previous result. If it was cancelled or ran out of attempts,
/// the next batch tries again.
pub(crate) fn run_ended(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    run: &RunId,
    record: &RunRecord,
) -> Result<(), ApplyError> {
    let Some(batch) = &record.options.batch else { return Ok(()) };
    if let Some(key) = &record.options.dedup_key {
        let is_given_up = record.state == RunState::Error && record.attempts >= runs::ATTEMPTS_MAX;
        if record.state != RunState::Canceled && !is_given_up {
            txn.put::<RunsByDedupKey>(key, run)?;
        } else if txn.get_record::<RunsByDedupKey>(key)?.as_ref() == Some(run) {
            txn.remove::<RunsByDedupKey>(key);
        }
    }
    let mut batch_record = require_batch(txn, batch)?;
    count_end(&mut batch_record.runs, record.state);
    if meta(txn)?.protocol() >= since::SELECTIONS {
        batch_record.last_end_at = Some(at);
    }
    if let Some(backlog) = &mut batch_record.backlog {
        backlog.note_state(run, record.state);
    }
    store(txn, at, batch, batch_record)
}

pub(crate) fn count_end(tally: &mut Tally, state: RunState) {
    match state {
        RunState::Done => tally.done += 1,
        RunState::Canceled => tally.canceled += 1,
        _ => tally.failed += 1,
    }
}

/// Writes a batch. After its last run, finishes it, queues notifications and lets its schedule continue.
pub(crate) fn store(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    batch: &BatchId,
    mut record: BatchRecord,
) -> Result<(), ApplyError> {
    let ends = record.runs.open() == 0 && record.ended_at.is_none();
    if ends {
        record.ended_at = Some(at);
        if record.state == BatchState::Running {
            record.state = BatchState::Done;
        }
    }
    txn.put::<Batches>(batch, &record)?;
    backlog::update_index(txn, batch, Some(&record))?;
    if ends {
        if record.runs.failed > 0 || !record.notify_failures_only {
            notifications::enqueue(txn, at, &record.notify, &NotificationSubject::Batch(batch.clone()))?;
        }
        if let Some(schedule) = &record.schedule {
            schedules::triggers::batch_ended(txn, at, schedule, record.runs.done > 0)?;
        }
    }
    Ok(())
}

pub(crate) fn require_batch(txn: &StateTransaction<'_>, batch: &BatchId) -> Result<BatchRecord, ApplyError> {
    match txn.get_record::<Batches>(batch)? {
        Some(record) => Ok(record),
        None => reject(Code::NotFound, format!("there is no batch {batch}")),
    }
}

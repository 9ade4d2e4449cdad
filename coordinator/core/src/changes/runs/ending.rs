//! Ends a run and updates its shards, its parent run and its batch.

use super::batch_progress;
use crate::{
    changes::writing::{material::discard, run::store_run},
    compute::runs::lookup::require_run,
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
        },
        records::{
            notifications::NotificationSubject,
            runs::{RunRecord, RunSplit, Runs},
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::notifications,
};
use microtome_proto::{
    Code, RunId, Timestamp,
    run::{Output, RunState},
};

pub(crate) fn cancel(txn: &mut StateTransaction<'_>, at: Timestamp, run: &RunId) -> ApplyResult {
    let before = require_run(txn, run)?;
    match before.state {
        RunState::Canceled => Ok(Outcome::Done),
        RunState::Done | RunState::Error => reject(Code::Conflict, format!("run {run} has already finished")),
        _ => end(txn, at, run, &before, RunRecord { reason: None, ..before.clone() }, RunState::Canceled),
    }
}

pub(crate) fn fail(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    run: &RunId,
    before: &RunRecord,
    reason: String,
) -> ApplyResult {
    end(txn, at, run, before, RunRecord { reason: Some(reason), ..before.clone() }, RunState::Error)
}

/// Ends a run without outputs.
pub(super) fn end(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    run: &RunId,
    before: &RunRecord,
    after: RunRecord,
    state: RunState,
) -> ApplyResult {
    discard_unpublished(txn, at, before, &[])?;
    let after =
        RunRecord { state, started_before_pause: false, created_materials: Vec::new(), ended_at: Some(at), ..after };
    finish(txn, at, run, before, &after)
}

/// Writes a finished run, updates its shards or parent and its batch, and queues notifications.
pub(super) fn finish(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    run: &RunId,
    before: &RunRecord,
    after: &RunRecord,
) -> ApplyResult {
    store_run(txn, run, Some(before), after)?;
    propagate_end(txn, at, after)?;
    batch_progress::run_ended(txn, at, run, after)?;
    notifications::enqueue(txn, at, &after.options.notify, &NotificationSubject::Run(run.clone()))?;
    Ok(Outcome::Done)
}

pub(super) fn discard_unpublished(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    run: &RunRecord,
    kept: &[Output],
) -> Result<(), ApplyError> {
    for material in &run.created_materials {
        if !kept.iter().any(|output| output.material == *material) {
            discard(txn, at, material)?;
        }
    }
    Ok(())
}

/// Returns whether any shard is not done yet.
pub(crate) fn are_in_progress(txn: &StateTransaction<'_>, parent_run: &RunRecord) -> Result<bool, ApplyError> {
    for shard in parent_run.shards() {
        if require_run(txn, shard)?.state != RunState::Done {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Propagates the end of a run. When a parent ends, cancels its unfinished shards and deletes the outputs of the
/// others. When the last shard succeeds, queues the parent for merging. When a shard fails or is cancelled, so does the
/// parent.
pub(crate) fn propagate_end(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    after: &RunRecord,
) -> Result<(), ApplyError> {
    match &after.split {
        None => Ok(()),
        Some(RunSplit::Parent { shards }) => {
            for shard in shards {
                let record = require_run(txn, shard)?;
                if record.state.is_final() {
                    discard_outputs(txn, at, &record)?;
                } else {
                    cancel(txn, at, shard)?;
                }
            }
            Ok(())
        }
        Some(RunSplit::Shard { parent: of, shard: share }) => {
            let Some(parent_run) = txn.get_record::<Runs>(of)? else { return Ok(()) };
            if parent_run.state.is_final() {
                return discard_outputs(txn, at, after);
            }
            match after.state {
                RunState::Done if are_in_progress(txn, &parent_run)? => Ok(()),
                // A paused parent is queued when it is resumed.
                RunState::Done if parent_run.state == RunState::Paused => Ok(()),
                RunState::Done => {
                    let queued = RunRecord { state: RunState::Waiting, started_at: None, ..parent_run.clone() };
                    store_run(txn, of, Some(&parent_run), &queued)
                }
                RunState::Canceled => cancel(txn, at, of).map(drop),
                _ => {
                    let reason = after.reason.as_deref().unwrap_or_default();
                    let reason = if after.was_stopped() && since::has_grants(txn)? {
                        reason.to_owned()
                    } else {
                        format!("part {} of {}: {reason}", share.index + 1, share.count)
                    };
                    let attempts = parent_run.attempts.max(after.attempts);
                    let parent_run = RunRecord { logs: after.logs.clone(), attempts, ..parent_run };
                    fail(txn, at, of, &parent_run, reason).map(drop)
                }
            }
        }
    }
}

fn discard_outputs(txn: &mut StateTransaction<'_>, at: Timestamp, shard: &RunRecord) -> Result<(), ApplyError> {
    for output in &shard.outputs {
        discard(txn, at, &output.material)?;
    }
    Ok(())
}

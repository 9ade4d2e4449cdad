//! Splits a run across the nodes that hold its slide. Each shard is a separate run, and the parent merges their
//! outputs. Shard outputs are intermediate and are deleted when the parent ends.

use super::{
    apply::{cancel, fail, require_run, submit},
    records::{RunOptions, RunRecord, RunSplit, Runs},
    store::store_run,
};
use crate::core::{
    apply_error::{ApplyError, ApplyResult, reject},
    materials::apply::discard,
    outcome::Outcome,
    state::{reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::{
    Code, RunId, Timestamp,
    limits::{NAME_LEN_MAX, RUN_PARTS_MAX},
    run::{RunState, Shard},
};

pub(crate) fn split(txn: &mut StateTransaction<'_>, at: Timestamp, run: &RunId, count: u32) -> ApplyResult {
    let before = require_run(txn, run)?;
    if before.state != RunState::Waiting || before.split.is_some() {
        return reject(Code::Conflict, format!("run {run} is {:?} or already split", before.state));
    }
    if !(2..=before.options.shards_max.min(RUN_PARTS_MAX)).contains(&count) {
        return reject(Code::BadRequest, format!("run {run} cannot be split into {count} shards"));
    }
    let mut shards = Vec::new();
    for index in 0..count {
        let mut name = format!("{}, part {} of {count}", before.name, index + 1);
        while name.len() > NAME_LEN_MAX {
            name.remove(0);
        }
        let RunOptions { priority, package, databases, .. } = before.options.clone();
        let record = RunRecord {
            owner: before.owner.clone(),
            options: RunOptions { priority, package, databases, ..RunOptions::default() },
            split: Some(RunSplit::Shard { parent: run.clone(), shard: Shard { index, count } }),
            ..RunRecord::new(&before.pipeline, &name, &before.inputs, &before.parameters, at)
        };
        shards.push(submit(txn, &record)?);
    }
    let role = Some(RunSplit::Parent { shards });
    let after = RunRecord { state: RunState::Running, split: role, started_at: Some(at), ..before.clone() };
    store_run(txn, run, Some(&before), &after)?;
    Ok(Outcome::Done)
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
                    let reason = format!("part {} of {}: {reason}", share.index + 1, share.count);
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

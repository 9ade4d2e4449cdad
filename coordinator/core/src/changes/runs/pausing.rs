//! Pauses and resumes runs. A run can be paused while it waits or while its program runs, in which case the node keeps
//! its progress.

use super::ending;
use crate::{
    changes::writing::run::store_run,
    compute::runs::lookup::require_run,
    data::{
        commands::{
            apply_error::{ApplyResult, reject},
            outcome::Outcome,
        },
        encoding::key_encoding,
        records::runs::{RunRecord, RunsOnNode},
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
};
use microtome_proto::{Code, RunId, run::RunState};

/// Maximum number of paused runs per node. Each keeps its memory.
const PAUSED_MAX: usize = 32;

pub(crate) fn pause(txn: &mut StateTransaction<'_>, run: &RunId) -> ApplyResult {
    let before = require_run(txn, run)?;
    match before.state {
        RunState::Paused => return Ok(Outcome::Done),
        RunState::Waiting | RunState::Initializing | RunState::Running => {}
        RunState::Finalizing => return reject(Code::Conflict, format!("run {run} is already publishing its outputs")),
        RunState::Done | RunState::Error | RunState::Canceled => {
            return reject(Code::Conflict, format!("run {run} has already finished"));
        }
    }
    if let Some(node) = &before.node {
        let mut paused = 0;
        for entry in txn.scan_keys::<RunsOnNode>(&key_encoding::node(node), None).collect::<Result<Vec<_>, _>>()? {
            paused += usize::from(require_run(txn, &entry.1)?.state == RunState::Paused);
        }
        if paused >= PAUSED_MAX {
            let detail =
                format!("{paused} runs are already paused on {node} and hold its memory: resume or cancel one first");
            return reject(Code::TooManyRequests, detail);
        }
    }
    for shard in before.shards() {
        let state = require_run(txn, shard)?.state;
        if !state.is_final() && state != RunState::Finalizing {
            pause(txn, shard)?;
        }
    }
    let started_before_pause = before.state == RunState::Running && before.node.is_some();
    let after = RunRecord { state: RunState::Paused, started_before_pause, ..before.clone() };
    store_run(txn, run, Some(&before), &after)?;
    Ok(Outcome::Done)
}

pub(crate) fn resume(txn: &mut StateTransaction<'_>, run: &RunId) -> ApplyResult {
    let before = require_run(txn, run)?;
    if before.state != RunState::Paused {
        return reject(Code::Conflict, format!("run {run} is not paused"));
    }
    for shard in before.shards() {
        if require_run(txn, shard)?.state == RunState::Paused {
            resume(txn, shard)?;
        }
    }
    let state = match &before.node {
        Some(_) if before.started_before_pause => RunState::Running,
        Some(_) => RunState::Initializing,
        None if ending::are_in_progress(txn, &before)? => RunState::Running,
        None => RunState::Waiting,
    };
    let after = RunRecord { state, started_before_pause: false, ..before.clone() };
    store_run(txn, run, Some(&before), &after)?;
    Ok(Outcome::Done)
}

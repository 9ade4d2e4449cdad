//! Pauses and resumes runs. A run can be paused while it waits or while its program runs, in which case the node keeps
//! its progress.

use super::{Applied, known, parts, refuse, store_run};
use crate::core::{
    command::Outcome,
    draft::Draft,
    keys,
    tables::{RunRecord, RunsOnNode},
    view::Typed as _,
};
use microtome_proto::{Code, RunId, run::RunState};

/// Maximum number of paused runs per node. Each keeps its memory.
const HALTED_MAX: usize = 32;

pub(in super::super) fn pause(draft: &mut Draft<'_>, run: &RunId) -> Applied {
    let before = known(draft, run)?;
    match before.state {
        RunState::Paused => return Ok(Outcome::Done),
        RunState::Waiting | RunState::Initializing | RunState::Running => {}
        RunState::Finalizing => return refuse(Code::Conflict, format!("run {run} is already publishing its outputs")),
        RunState::Done | RunState::Error | RunState::Canceled => {
            return refuse(Code::Conflict, format!("run {run} has already finished"));
        }
    }
    if let Some(node) = &before.node {
        let mut halted = 0;
        for entry in draft.scan_keys::<RunsOnNode>(&keys::node(node), None).collect::<Result<Vec<_>, _>>()? {
            halted += usize::from(known(draft, &entry.1)?.state == RunState::Paused);
        }
        if halted >= HALTED_MAX {
            let detail = format!("{halted} runs are already paused on {node} and hold its memory: resume or cancel one first");
            return refuse(Code::TooManyRequests, detail);
        }
    }
    for part in before.parts() {
        let state = known(draft, part)?.state;
        if !state.is_final() && state != RunState::Finalizing {
            pause(draft, part)?;
        }
    }
    let held_running = before.state == RunState::Running && before.node.is_some();
    let after = RunRecord { state: RunState::Paused, held_running, ..before.clone() };
    store_run(draft, run, Some(&before), &after)?;
    Ok(Outcome::Done)
}

pub(in super::super) fn resume(draft: &mut Draft<'_>, run: &RunId) -> Applied {
    let before = known(draft, run)?;
    if before.state != RunState::Paused {
        return refuse(Code::Conflict, format!("run {run} is not paused"));
    }
    for part in before.parts() {
        if known(draft, part)?.state == RunState::Paused {
            resume(draft, part)?;
        }
    }
    let state = match &before.node {
        Some(_) if before.held_running => RunState::Running,
        Some(_) => RunState::Initializing,
        None if parts::are_under_way(draft, &before)? => RunState::Running,
        None => RunState::Waiting,
    };
    let after = RunRecord { state, held_running: false, ..before.clone() };
    store_run(draft, run, Some(&before), &after)?;
    Ok(Outcome::Done)
}

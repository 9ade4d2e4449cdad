//! Splits a run across the nodes that hold its slide. Each shard is a separate run, and the parent merges their
//! outputs. Shard outputs are intermediate and are deleted when the parent ends.

use super::{Applied, Stop, cancel, fail, known, refuse, store_run, submit};
use crate::core::{
    apply::materials::discard,
    command::Outcome,
    draft::Draft,
    tables::{Manner, Parting, RunRecord, Runs},
    view::Typed as _,
};
use microtome_proto::{
    Code, RunId, Timestamp,
    limits::{NAME_LEN_MAX, RUN_PARTS_MAX},
    run::{RunState, Share},
};

pub(in super::super) fn part(draft: &mut Draft<'_>, at: Timestamp, run: &RunId, count: u32) -> Applied {
    let before = known(draft, run)?;
    if before.state != RunState::Waiting || before.parting.is_some() {
        return refuse(Code::Conflict, format!("run {run} is {:?} or already split", before.state));
    }
    if !(2..=before.manner.parts_max.min(RUN_PARTS_MAX)).contains(&count) {
        return refuse(Code::BadRequest, format!("run {run} cannot be split into {count} shards"));
    }
    let mut parts = Vec::new();
    for index in 0..count {
        let mut name = format!("{}, part {} of {count}", before.name, index + 1);
        while name.len() > NAME_LEN_MAX {
            name.remove(0);
        }
        let Manner { priority, package, databases, .. } = before.manner.clone();
        let record = RunRecord {
            owner: before.owner.clone(),
            manner: Manner { priority, package, databases, ..Manner::default() },
            parting: Some(Parting::Part { of: run.clone(), share: Share { index, count } }),
            ..RunRecord::new(&before.pipeline, &name, &before.inputs, &before.parameters, at)
        };
        parts.push(submit(draft, &record)?);
    }
    let parting = Some(Parting::Whole { parts });
    let after = RunRecord { state: RunState::Running, parting, started_at: Some(at), ..before.clone() };
    store_run(draft, run, Some(&before), &after)?;
    Ok(Outcome::Done)
}

/// Returns whether any shard is not done yet.
pub(super) fn are_under_way(draft: &Draft<'_>, whole: &RunRecord) -> Result<bool, Stop> {
    for part in whole.parts() {
        if known(draft, part)?.state != RunState::Done {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Propagates the end of a run. When a parent ends, cancels its unfinished shards and deletes the outputs of the
/// others. When the last shard succeeds, queues the parent for merging. When a shard fails or is cancelled, so does the
/// parent.
pub(super) fn ended(draft: &mut Draft<'_>, at: Timestamp, after: &RunRecord) -> Result<(), Stop> {
    match &after.parting {
        None => Ok(()),
        Some(Parting::Whole { parts }) => {
            for part in parts {
                let record = known(draft, part)?;
                if record.state.is_final() {
                    discard_outputs(draft, at, &record)?;
                } else {
                    cancel(draft, at, part)?;
                }
            }
            Ok(())
        }
        Some(Parting::Part { of, share }) => {
            let Some(whole) = draft.get_record::<Runs>(of)? else { return Ok(()) };
            if whole.state.is_final() {
                return discard_outputs(draft, at, after);
            }
            match after.state {
                RunState::Done if are_under_way(draft, &whole)? => Ok(()),
                // A paused parent is queued when it is resumed.
                RunState::Done if whole.state == RunState::Paused => Ok(()),
                RunState::Done => {
                    let joins = RunRecord { state: RunState::Waiting, started_at: None, ..whole.clone() };
                    store_run(draft, of, Some(&whole), &joins)
                }
                RunState::Canceled => cancel(draft, at, of).map(drop),
                _ => {
                    let reason = after.reason.as_deref().unwrap_or_default();
                    let reason = format!("part {} of {}: {reason}", share.index + 1, share.count);
                    let attempts = whole.attempts.max(after.attempts);
                    let whole = RunRecord { logs: after.logs.clone(), attempts, ..whole };
                    fail(draft, at, of, &whole, reason).map(drop)
                }
            }
        }
    }
}

fn discard_outputs(draft: &mut Draft<'_>, at: Timestamp, part: &RunRecord) -> Result<(), Stop> {
    for output in &part.outputs {
        discard(draft, at, &output.material)?;
    }
    Ok(())
}

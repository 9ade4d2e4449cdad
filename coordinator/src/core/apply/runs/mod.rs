//! The run state machine: waiting → initializing → running → finalizing → done or error.
//!
//! A run returns to waiting if an attempt is interrupted. It can be paused ([`pausing`]) until its program exits and
//! cancelled in any non-final state. An attempt's materials are either published once or deleted. A run on a slide can
//! be split across nodes ([`shards`]).

mod hold;
mod parts;

pub(super) use hold::{pause, resume};
pub(super) use parts::part;

use super::{
    Applied, Stop, batches, books::store_run, earlier, key_reused, materials, messages, next, next_generation, nodes,
    pipelines, refuse, spaces,
};
use crate::core::{
    command::Outcome,
    draft::Draft,
    tables::{Manner, Materials, NO_ATTEMPT, RequestRecord, RunRecord, Runs, Subject},
    view::Typed,
};
use microtome_proto::{
    Code, Generation, MaterialId, NodeId, RunId, Timestamp,
    limits::{RUN_INPUTS_MAX, RUN_OUTPUTS_MAX},
    material::{Origin, Owner},
    pipeline::INSTALL,
    run::{Output, RunState, Tails},
};
use std::collections::BTreeMap;

/// Number of interrupted attempts after which a run fails, since it may be what crashes its nodes.
pub(crate) const ATTEMPTS_MAX: u32 = 10;

pub(super) struct Wanted<'a> {
    pub(super) request: Option<&'a str>,
    pub(super) pipeline: &'a str,
    pub(super) name: &'a str,
    pub(super) inputs: &'a [MaterialId],
    pub(super) parameters: &'a serde_json::Value,
    pub(super) owner: Option<&'a Owner>,
    pub(super) manner: &'a Manner,
}

/// The report of a successful attempt.
pub(super) struct Published<'a> {
    pub(super) outputs: &'a [Output],
    pub(super) result: &'a serde_json::Value,
    pub(super) bytes_moved: u64,
    pub(super) logs: &'a Tails,
}

pub(super) fn create(draft: &mut Draft<'_>, at: Timestamp, wanted: &Wanted<'_>) -> Applied {
    if let Some(earlier) = earlier(draft, wanted.request)? {
        let RequestRecord::Run(run) = earlier else { return key_reused() };
        let record = known(draft, &run)?;
        let is_same = record.pipeline == wanted.pipeline
            && record.inputs == wanted.inputs
            && record.parameters == *wanted.parameters
            && record.owner.as_ref() == wanted.owner
            && record.manner == *wanted.manner;
        return if is_same { Ok(Outcome::Run { run }) } else { key_reused() };
    }
    if wanted.inputs.len() > RUN_INPUTS_MAX {
        return refuse(Code::BadRun, format!("{} inputs exceed the limit of {RUN_INPUTS_MAX} per run", wanted.inputs.len()));
    }
    for input in wanted.inputs {
        if materials::living(draft, input)?.is_partial() {
            return refuse(Code::NotFound, format!("there is no material {input}"));
        }
    }
    let record = RunRecord {
        owner: wanted.owner.cloned(),
        manner: wanted.manner.clone(),
        request: wanted.request.map(str::to_owned),
        ..RunRecord::new(wanted.pipeline, wanted.name, wanted.inputs, wanted.parameters, at)
    };
    Ok(Outcome::Run { run: submit(draft, &record)? })
}

/// Writes a new run.
pub(super) fn submit(draft: &mut Draft<'_>, record: &RunRecord) -> Result<RunId, Stop> {
    let run = RunId::from_counter(next(draft, |meta| &mut meta.run_last)?);
    store_run(draft, &run, None, record)?;
    Ok(run)
}

pub(super) fn assign(draft: &mut Draft<'_>, at: Timestamp, run: &RunId, node: &NodeId) -> Applied {
    let before = known(draft, run)?;
    nodes::member(draft, node)?;
    match before.state {
        RunState::Waiting => {}
        RunState::Initializing if before.node.as_ref() == Some(node) => {
            return Ok(Outcome::Assigned { generation: before.attempt });
        }
        state => return refuse(Code::Conflict, format!("run {run} is {state:?}, not waiting")),
    }
    let attempt = next_generation(draft)?;
    let after = RunRecord {
        state: RunState::Initializing,
        node: Some(node.clone()),
        attempt,
        attempts: before.attempts + 1,
        reason: None,
        started_at: Some(at),
        ..before.clone()
    };
    store_run(draft, run, Some(&before), &after)?;
    Ok(Outcome::Assigned { generation: attempt })
}

pub(super) fn requeue(draft: &mut Draft<'_>, at: Timestamp, run: &RunId, attempt: Generation, reason: &str) -> Applied {
    let before = under_way(draft, run, attempt)?;
    if before.attempts >= ATTEMPTS_MAX {
        let reason = format!("given up after {ATTEMPTS_MAX} attempts, the last one because: {reason}");
        return fail(draft, at, run, &before, reason);
    }
    discard_made(draft, at, &before, &[])?;
    let after = RunRecord {
        // A paused run restarts when it is resumed.
        state: if before.state == RunState::Paused { RunState::Paused } else { RunState::Waiting },
        held_running: false,
        node: None,
        attempt: NO_ATTEMPT,
        made: Vec::new(),
        reason: Some(reason.to_owned()),
        started_at: None,
        ..before.clone()
    };
    store_run(draft, run, Some(&before), &after)?;
    Ok(Outcome::Done)
}

pub(super) fn started(draft: &mut Draft<'_>, run: &RunId, attempt: Generation) -> Applied {
    let before = under_way(draft, run, attempt)?;
    let after = match before.state {
        RunState::Initializing => RunRecord { state: RunState::Running, ..before.clone() },
        RunState::Paused => RunRecord { held_running: true, ..before.clone() },
        _ => return Ok(Outcome::Done),
    };
    store_run(draft, run, Some(&before), &after)?;
    Ok(Outcome::Done)
}

/// Records that the program has exited. This also ends a pause.
pub(super) fn finalizing(draft: &mut Draft<'_>, run: &RunId, attempt: Generation) -> Applied {
    let before = under_way(draft, run, attempt)?;
    let after = RunRecord { state: RunState::Finalizing, held_running: false, ..before.clone() };
    store_run(draft, run, Some(&before), &after)?;
    Ok(Outcome::Done)
}

pub(super) fn done(
    draft: &mut Draft<'_>,
    at: Timestamp,
    run: &RunId,
    attempt: Generation,
    published: &Published<'_>,
) -> Applied {
    let before = known(draft, run)?;
    if before.state == RunState::Done && before.attempt == attempt {
        return Ok(Outcome::Done);
    }
    let before = under_way(draft, run, attempt)?;
    for output in published.outputs {
        let record = draft.get_record::<Materials>(&output.material)?.filter(|record| !record.is_deleted());
        match record {
            Some(_) if !before.made.contains(&output.material) => {
                return refuse(
                    Code::BadRun,
                    format!("{} was not created by attempt {attempt} of run {run}", output.material),
                );
            }
            Some(record) if record.blake3.is_none() => {
                return refuse(Code::NotReady, format!("output {} has no verified replica yet", output.material));
            }
            Some(_) => {}
            None => return refuse(Code::BadRun, format!("output {} no longer exists", output.material)),
        }
    }
    if before.pipeline == INSTALL
        && let Err(reason) = pipelines::installed(draft, run, published.result)?
    {
        return fail(draft, at, run, &before, reason);
    }
    if let Err(reason) = publish_outputs(draft, at, published.outputs)? {
        return fail(draft, at, run, &before, reason);
    }
    discard_made(draft, at, &before, published.outputs)?;
    let after = RunRecord {
        state: RunState::Done,
        held_running: false,
        made: Vec::new(),
        outputs: published.outputs.to_vec(),
        result: Some(published.result.clone()),
        reason: None,
        logs: published.logs.clone(),
        bytes_moved: published.bytes_moved,
        ended_at: Some(at),
        ..before.clone()
    };
    finish(draft, at, run, &before, &after)
}

/// Publishes outputs under their keys. If two have the same key, changes nothing and returns the reason.
fn publish_outputs(draft: &mut Draft<'_>, at: Timestamp, outputs: &[Output]) -> Result<Result<(), String>, Stop> {
    let mut placed = BTreeMap::new();
    for output in outputs {
        let terms = materials::living(draft, &output.material)?.terms;
        let Some(key) = &terms.key else { continue };
        if let Some((other, _)) = placed.insert(key.clone(), (&output.name, (&output.material, terms.clone()))) {
            let name = &output.name;
            return Ok(Err(format!("'{other}' and '{name}' both go to '{key}': put '{{output}}' into the key")));
        }
    }
    for (_, (id, terms)) in placed.into_values() {
        spaces::publish(draft, at, id, &terms)?;
    }
    Ok(Ok(()))
}

pub(super) fn failed(
    draft: &mut Draft<'_>,
    at: Timestamp,
    run: &RunId,
    attempt: Generation,
    (reason, logs): (&str, &Tails),
) -> Applied {
    let before = known(draft, run)?;
    if before.state == RunState::Error && before.attempt == attempt {
        return Ok(Outcome::Done);
    }
    let is_waiting = before.state == RunState::Waiting && attempt == NO_ATTEMPT;
    let before = if is_waiting { before } else { under_way(draft, run, attempt)? };
    let after = RunRecord { reason: Some(reason.to_owned()), logs: logs.clone(), ..before.clone() };
    end(draft, at, run, &before, after, RunState::Error)
}

pub(super) fn cancel(draft: &mut Draft<'_>, at: Timestamp, run: &RunId) -> Applied {
    let before = known(draft, run)?;
    match before.state {
        RunState::Canceled => Ok(Outcome::Done),
        RunState::Done | RunState::Error => refuse(Code::Conflict, format!("run {run} has already finished")),
        _ => end(draft, at, run, &before, RunRecord { reason: None, ..before.clone() }, RunState::Canceled),
    }
}

/// Records a material as created by an attempt, which must be the current one.
pub(super) fn remember(draft: &mut Draft<'_>, origin: &Origin, material: &MaterialId) -> Result<(), Stop> {
    let before = under_way(draft, &origin.run, origin.attempt)?;
    if before.made.len() >= RUN_OUTPUTS_MAX {
        return refuse(Code::TooLarge, format!("a run can create at most {RUN_OUTPUTS_MAX} materials"));
    }
    let mut after = before.clone();
    after.made.push(material.clone());
    store_run(draft, &origin.run, Some(&before), &after)
}

fn fail(draft: &mut Draft<'_>, at: Timestamp, run: &RunId, before: &RunRecord, reason: String) -> Applied {
    end(draft, at, run, before, RunRecord { reason: Some(reason), ..before.clone() }, RunState::Error)
}

/// Ends a run without outputs.
fn end(
    draft: &mut Draft<'_>,
    at: Timestamp,
    run: &RunId,
    before: &RunRecord,
    after: RunRecord,
    state: RunState,
) -> Applied {
    discard_made(draft, at, before, &[])?;
    let after = RunRecord { state, held_running: false, made: Vec::new(), ended_at: Some(at), ..after };
    finish(draft, at, run, before, &after)
}

/// Writes a finished run, updates its shards or parent and its batch, and queues notifications.
fn finish(draft: &mut Draft<'_>, at: Timestamp, run: &RunId, before: &RunRecord, after: &RunRecord) -> Applied {
    store_run(draft, run, Some(before), after)?;
    parts::ended(draft, at, after)?;
    batches::run_ended(draft, at, run, after)?;
    messages::post(draft, at, &after.manner.notify, &Subject::Run(run.clone()))?;
    Ok(Outcome::Done)
}

fn discard_made(draft: &mut Draft<'_>, at: Timestamp, run: &RunRecord, kept: &[Output]) -> Result<(), Stop> {
    for material in &run.made {
        if !kept.iter().any(|output| output.material == *material) {
            materials::discard(draft, at, material)?;
        }
    }
    Ok(())
}

fn known(draft: &Draft<'_>, run: &RunId) -> Result<RunRecord, Stop> {
    match draft.get_record::<Runs>(run)? {
        Some(record) => Ok(record),
        None => refuse(Code::NotFound, format!("there is no run {run}")),
    }
}

/// Loads a run, or rejects the command if `attempt` is not in progress.
fn under_way(draft: &Draft<'_>, run: &RunId, attempt: Generation) -> Result<RunRecord, Stop> {
    let record = known(draft, run)?;
    if record.attempt != attempt || record.node.is_none() || record.state.is_final() {
        return refuse(Code::StaleGeneration, format!("attempt {attempt} of run {run} has ended"));
    }
    Ok(record)
}

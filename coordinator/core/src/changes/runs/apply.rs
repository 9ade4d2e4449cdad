//! The run state machine: waiting → initializing → running → finalizing → done or error.
//!
//! A run returns to waiting if an attempt is interrupted. It can be paused ([`crate::changes::runs::pausing`]) until its program exits and
//! cancelled in any non-final state. An attempt's materials are either published once or deleted. A run on a slide can
//! be split across nodes ([`shards`](super::shards)).

use super::{
    ending::{discard_unpublished, end, fail, finish},
    pipelines, result_keys,
};
use crate::{
    changes::{
        completion::publishing,
        holds,
        writing::{
            results,
            run::{require_attempt, store_run, submit},
        },
    },
    compute::runs::lookup::require_run,
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
            runs::NewRun,
        },
        records::{
            materials::Materials,
            requests::RequestRecord,
            runs::{ATTEMPTS_MAX, NO_ATTEMPT, RunOptions, RunRecord, STOPPED},
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    storage::{
        cluster::id_allocation::next_generation,
        idempotency::{key_reused, previous_request},
        materials, nodes,
    },
};
use microtome_proto::{
    Code, Generation, MaterialId, NodeId, RunId, Timestamp,
    limits::{RUN_INPUTS_MAX, RUN_OUTPUTS_MAX},
    material::Origin,
    pipeline::INSTALL,
    run::{Output, RunState, Tails},
};
use std::collections::BTreeMap;

/// The report of a successful attempt.
pub(crate) struct RunCompletion<'a> {
    pub(crate) outputs: &'a [Output],
    pub(crate) result: &'a serde_json::Value,
    pub(crate) bytes_moved: u64,
    pub(crate) logs: &'a Tails,
}

pub(crate) fn create(txn: &mut StateTransaction<'_>, at: Timestamp, params: &NewRun) -> ApplyResult {
    if let Some(earlier) = previous_request(txn, params.request.as_deref())? {
        let RequestRecord::Run(run) = earlier else { return key_reused() };
        let record = require_run(txn, &run)?;
        let is_same = record.pipeline == params.pipeline
            && record.inputs == params.inputs
            && record.parameters == params.parameters
            && record.owner == params.owner
            // A retry may come with a renewed token.
&& RunOptions { parent: params.options.parent.clone(), ..record.options } == params.options;
        return if is_same { Ok(Outcome::Run { run }) } else { key_reused() };
    }
    if params.inputs.len() > RUN_INPUTS_MAX {
        return reject(
            Code::BadRun,
            format!("{} inputs exceed the limit of {RUN_INPUTS_MAX} per run", params.inputs.len()),
        );
    }
    for input in &params.inputs {
        if materials::lookup::require_material(txn, input)?.is_partial() {
            return reject(Code::NotFound, format!("there is no material {input}"));
        }
    }
    let record = RunRecord {
        owner: params.owner.clone(),
        options: params.options.clone(),
        request: params.request.clone(),
        ..RunRecord::new(&params.pipeline, &params.name, &params.inputs, &params.parameters, at)
    };
    Ok(Outcome::Run { run: submit(txn, &record)? })
}

pub(crate) fn assign(txn: &mut StateTransaction<'_>, at: Timestamp, run: &RunId, node: &NodeId) -> ApplyResult {
    let before = require_run(txn, run)?;
    nodes::apply::require_member(txn, node)?;
    match before.state {
        RunState::Waiting => {}
        RunState::Initializing if before.node.as_ref() == Some(node) => {
            return Ok(Outcome::Assigned { generation: before.attempt });
        }
        state => return reject(Code::Conflict, format!("run {run} is {state:?}, not waiting")),
    }
    let attempt = next_generation(txn)?;
    let after = RunRecord {
        state: RunState::Initializing,
        node: Some(node.clone()),
        attempt,
        attempts: before.attempts + 1,
        reason: None,
        started_at: Some(at),
        ..before.clone()
    };
    store_run(txn, run, Some(&before), &after)?;
    Ok(Outcome::Assigned { generation: attempt })
}

pub(crate) fn requeue(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    run: &RunId,
    attempt: Generation,
    reason: &str,
) -> ApplyResult {
    let before = require_attempt(txn, run, attempt)?;
    if before.attempts >= ATTEMPTS_MAX {
        let reason = format!("given up after {ATTEMPTS_MAX} attempts, the last one because: {reason}");
        return fail(txn, at, run, &before, reason);
    }
    discard_unpublished(txn, at, &before, &[])?;
    let after = RunRecord {
        // A paused run restarts when it is resumed.
        state: if before.state == RunState::Paused { RunState::Paused } else { RunState::Waiting },
        started_before_pause: false,
        node: None,
        attempt: NO_ATTEMPT,
        created_materials: Vec::new(),
        reason: Some(reason.to_owned()),
        started_at: None,
        ..before.clone()
    };
    store_run(txn, run, Some(&before), &after)?;
    Ok(Outcome::Done)
}

pub(crate) fn started(txn: &mut StateTransaction<'_>, run: &RunId, attempt: Generation) -> ApplyResult {
    let before = require_attempt(txn, run, attempt)?;
    let after = match before.state {
        RunState::Initializing => RunRecord { state: RunState::Running, ..before.clone() },
        RunState::Paused => RunRecord { started_before_pause: true, ..before.clone() },
        _ => return Ok(Outcome::Done),
    };
    store_run(txn, run, Some(&before), &after)?;
    Ok(Outcome::Done)
}

/// Records that the program has exited. This also ends a pause.
pub(crate) fn finalizing(txn: &mut StateTransaction<'_>, run: &RunId, attempt: Generation) -> ApplyResult {
    let before = require_attempt(txn, run, attempt)?;
    let after = RunRecord { state: RunState::Finalizing, started_before_pause: false, ..before.clone() };
    store_run(txn, run, Some(&before), &after)?;
    Ok(Outcome::Done)
}

pub(crate) fn done(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    run: &RunId,
    attempt: Generation,
    completion: &RunCompletion<'_>,
) -> ApplyResult {
    let before = require_run(txn, run)?;
    if before.state == RunState::Done && before.attempt == attempt {
        return Ok(Outcome::Done);
    }
    let before = require_attempt(txn, run, attempt)?;
    if since::has_grants(txn)?
        && let Some(input) = results::removed_input(txn, &before)?
    {
        return fail(txn, at, run, &before, format!("{STOPPED}the input {input} was trashed or deleted"));
    }
    for output in completion.outputs {
        let record = txn.get_record::<Materials>(&output.material)?.filter(|record| !record.is_deleted());
        match record {
            Some(_) if !before.created_materials.contains(&output.material) => {
                return reject(
                    Code::BadRun,
                    format!("{} was not created by attempt {attempt} of run {run}", output.material),
                );
            }
            Some(record) if record.blake3.is_none() => {
                return reject(Code::NotReady, format!("output {} has no verified replica yet", output.material));
            }
            Some(_) => {}
            None => return reject(Code::BadRun, format!("output {} no longer exists", output.material)),
        }
    }
    if before.pipeline == INSTALL
        && let Err(reason) = pipelines::complete_install(txn, run, completion.result)?
    {
        return fail(txn, at, run, &before, reason);
    }
    for output in completion.outputs {
        result_keys::keep_apart(txn, at, &before, &output.material)?;
    }
    if let Err(reason) = publish_outputs(txn, at, completion.outputs)? {
        return fail(txn, at, run, &before, reason);
    }
    discard_unpublished(txn, at, &before, completion.outputs)?;
    let after = RunRecord {
        state: RunState::Done,
        started_before_pause: false,
        created_materials: Vec::new(),
        outputs: completion.outputs.to_vec(),
        result: Some(completion.result.clone()),
        reason: None,
        logs: completion.logs.clone(),
        bytes_moved: completion.bytes_moved,
        ended_at: Some(at),
        ..before.clone()
    };
    let outcome = finish(txn, at, run, &before, &after)?;
    for output in completion.outputs {
        holds::claims::refresh(txn, at, &output.material)?;
    }
    Ok(outcome)
}

/// Publishes outputs under their keys. If two have the same key, changes nothing and returns the reason.
fn publish_outputs(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    outputs: &[Output],
) -> Result<Result<(), String>, ApplyError> {
    let mut placed = BTreeMap::new();
    for output in outputs {
        let spec = materials::lookup::require_material(txn, &output.material)?.spec;
        let Some(key) = &spec.terms.key else { continue };
        if let Some((other, _)) =
            placed.insert((spec.terms.space.clone(), key.clone()), (&output.name, (&output.material, spec.clone())))
        {
            let name = &output.name;
            return Ok(Err(format!("'{other}' and '{name}' both go to '{key}': put '{{output}}' into the key")));
        }
    }
    for (_, (id, spec)) in placed.into_values() {
        publishing::publish(txn, at, id, &spec, None)?;
    }
    Ok(Ok(()))
}

pub(crate) fn failed(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    run: &RunId,
    attempt: Generation,
    reason: &str,
    logs: &Tails,
) -> ApplyResult {
    let before = require_run(txn, run)?;
    if before.state == RunState::Error && before.attempt == attempt {
        return Ok(Outcome::Done);
    }
    let is_waiting = before.state == RunState::Waiting && attempt == NO_ATTEMPT;
    let before = if is_waiting { before } else { require_attempt(txn, run, attempt)? };
    let after = RunRecord { reason: Some(reason.to_owned()), logs: logs.clone(), ..before.clone() };
    end(txn, at, run, &before, after, RunState::Error)
}

/// Records a material as created by an attempt, which must be the current one.
pub(crate) fn track_material(
    txn: &mut StateTransaction<'_>,
    origin: &Origin,
    material: &MaterialId,
) -> Result<(), ApplyError> {
    let before = require_attempt(txn, &origin.run, origin.attempt)?;
    if before.created_materials.len() >= RUN_OUTPUTS_MAX {
        return reject(Code::TooLarge, format!("a run can create at most {RUN_OUTPUTS_MAX} materials"));
    }
    let mut after = before.clone();
    after.created_materials.push(material.clone());
    store_run(txn, &origin.run, Some(&before), &after)
}

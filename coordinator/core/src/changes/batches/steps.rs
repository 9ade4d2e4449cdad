//! Applies a planned step of a batch, and starts its runs.

use super::apply::add_run;
use crate::{
    changes::runs::batch_progress::{require_batch, store},
    compute::{
        batches::{
            backlog::OpenPages,
            reuse::{Reuse, dedup_key, find_previous_run},
            steps::{GONE, has_all_inputs},
        },
        results::old_data::is_superseded,
    },
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult},
            outcome::Outcome,
            pipelines::{BatchStep, Fate},
        },
        records::{
            batches::{Backlog, BatchRecord},
            runs::{RunRecord, Runs},
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    storage::{cluster::id_allocation::meta, materials::lookup::require_material},
};
use microtome_proto::{BatchId, MaterialId, RunId, Timestamp};

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, step: &BatchStep) -> ApplyResult {
    let id = &step.batch;
    let mut record = require_batch(txn, id)?;
    let Some(mut backlog) = record.backlog.take_if(|backlog| backlog.steps == step.number) else {
        return Ok(Outcome::Done);
    };
    backlog.steps += 1;
    if step.stop.is_some() {
        record.runs.failed += backlog.abandon();
        backlog.stopped.clone_from(&step.stop);
    }
    let mut pages = OpenPages::new(id, &backlog);
    for (item, fate) in &step.items {
        backlog.deferred.retain(|(deferred, _)| deferred != item);
        backlog.next = backlog.next.max(item + 1);
        let reason = match fate {
            Fate::Skip(reason) => reason,
            Fate::Run { inputs, .. } if !has_all_inputs(txn, inputs)? => GONE,
            Fate::Run { inputs, parameters } => {
                if let Some(awaited) = add_runs(txn, at, (id, &mut record), &mut backlog, inputs, parameters)? {
                    backlog.deferred.push((*item, awaited));
                }
                continue;
            }
        };
        record.runs.total -= 1;
        pages.note_skipped(txn, *item, reason)?;
        *backlog.skipped.entry(reason.split(':').next().unwrap_or_default().to_owned()).or_default() += 1;
    }
    pages.store(txn)?;
    record.backlog = Some(backlog);
    store(txn, at, id, record)?;
    Ok(Outcome::Done)
}

/// Adds nothing while another batch does the same work, and returns that run.
fn add_runs(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    (id, batch): (&BatchId, &mut BatchRecord),
    backlog: &mut Backlog,
    inputs: &[MaterialId],
    of_regions: &[serde_json::Value],
) -> Result<Option<RunId>, ApplyError> {
    let all = if of_regions.is_empty() { std::slice::from_ref(&batch.parameters) } else { of_regions };
    for parameters in all {
        if !backlog.force
            && let Some((run, state)) =
                find_previous_run(txn, &dedup_key(&batch.pipeline, parameters, &backlog.options, inputs))?
            && !state.is_final()
        {
            return Ok(Some(run));
        }
    }
    let name = require_material(txn, &inputs[0])?.spec.name;
    batch.runs.total += all.len() as u32 - 1;
    for parameters in all {
        let record = RunRecord {
            owner: batch.owner.clone(),
            options: backlog.options.clone(),
            ..RunRecord::new(&batch.pipeline, &name, inputs, parameters, at)
        };
        let mut force = backlog.force;
        if !of_regions.is_empty()
            && meta(txn)?.protocol() < since::ONE_RESULT
            && let Some((earlier, _)) =
                find_previous_run(txn, &dedup_key(&batch.pipeline, parameters, &backlog.options, inputs))?
        {
            force |= is_superseded(txn, &earlier, &record)?;
        }
        let (run, state) = add_run(txn, id, record, Reuse::of(force, backlog.retry_failed), &mut batch.runs)?;
        backlog.note_state(&run, state);
        if state.is_final()
            && let Some(reused) = txn.get_record::<Runs>(&run)?
            && reused.ended_at > Some(batch.created_at)
        {
            backlog.awaited += 1;
            batch.last_end_at = batch.last_end_at.max(reused.ended_at);
        }
    }
    Ok(None)
}

//! Finds due schedules and prepares their batches.

use super::cron;
use crate::{
    compute::{
        batches::{
            reuse::{dedup_key, find_previous_run},
            selection::BatchSelection,
        },
        pipelines::resolve::resolve_pipeline,
        runs::lost_rights::stopped,
    },
    data::{
        commands::pipelines::ScheduledAction,
        encoding::stored_records::StateError,
        records::{
            batches::BatchesWithBacklog,
            materials::Materials,
            runs::RunOptions,
            schedules::{DueSchedules, ScheduleRecord, Schedules},
        },
        state::reader::{StateReader, TableReader as _},
    },
    people::access::{Action, Resource, Subject, decide},
};
use microtome_proto::{
    ScheduleId, Timestamp,
    batch::{CreateSchedule, Missed, Overlap},
    run::Destination,
};
use std::collections::BTreeSet;

/// Maximum number of schedules fired at a time.
const DUE_MAX: usize = 20;
/// An occurrence overdue by this much was missed because there was no leader.
const MISSED_AFTER_MS: u64 = 120_000;

/// Returns the due schedules with their due times, earliest first.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn due(view: &dyn StateReader, at: Timestamp) -> Result<Vec<(Timestamp, ScheduleId, ScheduleRecord)>, StateError> {
    let mut all = Vec::new();
    for entry in view.scan_keys::<DueSchedules>(&[], None) {
        let (due, id) = entry?;
        if due > at || all.len() == DUE_MAX {
            break;
        }
        if let Some(record) = view.get_record::<Schedules>(&id)?
            && !awaits_backlog(view, &record)?
        {
            all.push((due, id, record));
        }
    }
    Ok(all)
}

/// Each event would select all that the last batch has yet to come to, only to be queued.
fn awaits_backlog(view: &dyn StateReader, record: &ScheduleRecord) -> Result<bool, StateError> {
    let Some(last) = &record.last_batch else { return Ok(false) };
    Ok(record.trigger().is_some()
        && record.definition.overlap != Overlap::Replace
        && view.get_record::<BatchesWithBacklog>(last)?.is_some())
}

/// Returns whether an occurrence was missed and should be skipped.
pub fn is_missed(record: &ScheduleRecord, due: Timestamp, at: Timestamp) -> bool {
    at.millis_since(due) > MISSED_AFTER_MS && record.definition.missed == Missed::Skip && record.trigger().is_none()
}

/// Returns the next occurrence. `None` if there is none or the schedule is triggered by events.
pub fn next(record: &ScheduleRecord, at: Timestamp) -> Option<Timestamp> {
    if record.trigger().is_some() {
        return None;
    }
    cron::next(&record.definition.cron, at).ok().flatten()
}

/// Checks whether a new schedule would trigger itself endlessly. Returns the schedule that closes the cycle.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn find_cycle(view: &dyn StateReader, request: &CreateSchedule) -> Result<Option<ScheduleId>, StateError> {
    let all = view.scan_records::<Schedules>(&[], None).collect::<Result<Vec<_>, _>>()?;
    let (mut visited, mut next) = (BTreeSet::new(), vec![(None, request)]);
    while let Some((id, schedule)) = next.pop() {
        if id.is_some() && is_triggered_by(request, id, schedule) {
            return Ok(id.cloned());
        }
        for (other, record) in &all {
            if is_triggered_by(&record.definition, id, schedule) && visited.insert(other) {
                next.push((Some(other), &record.definition));
            }
        }
    }
    Ok(None)
}

/// Returns whether a schedule is triggered by another one's completion or outputs.
fn is_triggered_by(request: &CreateSchedule, other: Option<&ScheduleId>, schedule: &CreateSchedule) -> bool {
    let arrives = |to: &Destination| {
        let key_prefix = to.key.split('{').next().unwrap_or_default();
        let prefix = &request.batch.prefix;
        request.batch.space.as_ref() == Some(&to.space)
            && (key_prefix.starts_with(prefix.as_str()) || prefix.starts_with(key_prefix))
    };
    (other.is_some() && request.after.as_ref() == other)
        || (request.on_arrival && schedule.batch.to.as_ref().is_some_and(arrives))
}

/// Prepares the input selection for a schedule, or returns why it cannot start. Skips inputs that are deleted or
/// already processed.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn prepare(
    view: &dyn StateReader,
    record: &ScheduleRecord,
    at: Timestamp,
) -> Result<Result<BatchSelection, String>, StateError> {
    let mut request = record.definition.batch.clone();
    let owner = match Subject::of_grant(view, record.owner.as_ref(), &record.parent, at)? {
        Ok(owner) => owner,
        Err(refusal) => return Ok(Err(stopped(refusal))),
    };
    let Some(pipeline) = resolve_pipeline(view, &owner, &request.pipeline)? else {
        return Ok(Err(format!("the pipeline '{}' no longer exists", request.pipeline)));
    };
    // The pipeline may have been upgraded since the schedule was created.
    if let Err(reason) = pipeline.validate_parameters(view, &request.inputs, &request.parameters)? {
        return Ok(Err(reason));
    }
    let memory_mb = request.memory_mb;
    if let Err(reason) = pipeline.check_memory(view, memory_mb)? {
        return Ok(Err(reason));
    }
    let options = match pipeline.options(view, &request.parameters, None)? {
        Ok(options) => RunOptions {
            priority: request.priority,
            to: request.to.clone(),
            parent: record.parent.clone(),
            memory_mb,
            ..options
        },
        Err(reason) => return Ok(Err(reason)),
    };
    request.pipeline = pipeline.title();
    request.name = Some(record.definition.name.clone());
    for resource in request.space.as_deref().map(Resource::Space).into_iter().chain([Resource::Work(&[], &options)]) {
        if let Err(refusal) = decide(view, &owner, Action::Analyse, resource)? {
            return Ok(Err(stopped(refusal)));
        }
    }
    let mut inputs = Vec::new();
    for input in &request.inputs {
        let Some(material) = view.get_record::<Materials>(input)?.filter(|material| !material.is_deleted()) else {
            continue;
        };
        let key = dedup_key(&request.pipeline, &request.parameters, &options, std::slice::from_ref(input));
        let is_done = !request.force
            && !request.together
            && find_previous_run(view, &key)?.is_some_and(|(_, state)| state.is_final());
        match decide(view, &owner, Action::Analyse, Resource::Material(input, &material))? {
            Ok(_) => inputs.extend((!is_done).then(|| input.clone())),
            Err(refusal) => return Ok(Err(stopped(refusal))),
        }
    }
    request.inputs = inputs;
    let mut selection = BatchSelection::new(owner, request, options, &pipeline);
    selection.negation_takes_missing = !record.leaves_out_missing;
    Ok(Ok(selection))
}

/// Converts a finished selection into the schedule's action.
pub fn scheduled_action(selection: BatchSelection, record: &ScheduleRecord) -> ScheduledAction {
    match selection.batch(record.owner.clone()) {
        Ok(batch) => ScheduledAction::Batch { batch: Box::new(batch) },
        Err(reason) => ScheduledAction::Nothing { reason },
    }
}

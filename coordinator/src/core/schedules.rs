//! Finds due schedules and prepares their batches.

use super::{
    access::Principal,
    batches::{Selection, deed, doer},
    calendar,
    command::Begins,
    pipelines::choose,
    tables::{DueSchedules, Manner, Materials, ScheduleRecord, Schedules},
    view::{Typed, View, ViewError},
};
use microtome_proto::{
    ScheduleId, Timestamp,
    batch::{CreateSchedule, Missed},
    run::Destination,
};
use std::collections::BTreeSet;

/// Maximum number of schedules fired at a time.
const AT_ONCE_MAX: usize = 20;
/// An occurrence overdue by this much was missed because there was no leader.
const MISSED_AFTER_MS: u64 = 120_000;

/// Returns the due schedules with their due times, earliest first.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn due(view: &dyn View, at: Timestamp) -> Result<Vec<(Timestamp, ScheduleId, ScheduleRecord)>, ViewError> {
    let mut all = Vec::new();
    for entry in view.scan_keys::<DueSchedules>(&[], None).take(AT_ONCE_MAX) {
        let (due, id) = entry?;
        if due > at {
            break;
        }
        all.extend(view.get_record::<Schedules>(&id)?.map(|record| (due, id, record)));
    }
    Ok(all)
}

/// Returns whether an occurrence was missed and should be skipped.
pub fn is_missed(record: &ScheduleRecord, due: Timestamp, at: Timestamp) -> bool {
    at.millis_since(due) > MISSED_AFTER_MS && record.wanted.missed == Missed::Skip && record.trigger().is_none()
}

/// Returns the next occurrence. `None` if there is none or the schedule is triggered by events.
pub fn next(record: &ScheduleRecord, at: Timestamp) -> Option<Timestamp> {
    if record.trigger().is_some() {
        return None;
    }
    calendar::next(&record.wanted.cron, at).ok().flatten()
}

/// Checks whether a new schedule would trigger itself endlessly. Returns the schedule that closes the cycle.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn leads_back(view: &dyn View, wanted: &CreateSchedule) -> Result<Option<ScheduleId>, ViewError> {
    let all = view.scan_records::<Schedules>(&[], None).collect::<Result<Vec<_>, _>>()?;
    let (mut seen, mut next) = (BTreeSet::new(), vec![(None, wanted)]);
    while let Some((id, schedule)) = next.pop() {
        if id.is_some() && begins_by(wanted, id, schedule) {
            return Ok(id.cloned());
        }
        for (other, record) in &all {
            if begins_by(&record.wanted, id, schedule) && seen.insert(other) {
                next.push((Some(other), &record.wanted));
            }
        }
    }
    Ok(None)
}

/// Returns whether a schedule is triggered by another one's completion or outputs.
fn begins_by(wanted: &CreateSchedule, other: Option<&ScheduleId>, schedule: &CreateSchedule) -> bool {
    let arrives = |to: &Destination| {
        let beginning = to.key.split('{').next().unwrap_or_default();
        let prefix = &wanted.batch.prefix;
        wanted.batch.space.as_ref() == Some(&to.space)
            && (beginning.starts_with(prefix.as_str()) || prefix.starts_with(beginning))
    };
    (other.is_some() && wanted.after.as_ref() == other)
        || (wanted.on_arrival && schedule.batch.to.as_ref().is_some_and(arrives))
}

/// Prepares the input selection for a schedule, or returns why it cannot start. Skips inputs that are deleted, no
/// longer readable by the owner, or already processed.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn prepare(view: &dyn View, record: &ScheduleRecord) -> Result<Result<Selection, String>, ViewError> {
    let mut wanted = record.wanted.batch.clone();
    let Some(pipeline) = choose(view, &wanted.pipeline)? else {
        return Ok(Err(format!("the pipeline '{}' no longer exists", wanted.pipeline)));
    };
    // The pipeline may have been upgraded since the schedule was created.
    if let Err(reason) = pipeline.fits(view, &wanted.inputs, &wanted.parameters)? {
        return Ok(Err(reason));
    }
    let manner = match pipeline.manner(view, &wanted.parameters, None)? {
        Ok(manner) => Manner { priority: wanted.priority, to: wanted.to.clone(), ..manner },
        Err(reason) => return Ok(Err(reason)),
    };
    wanted.pipeline = pipeline.title();
    wanted.name = Some(record.wanted.name.clone());
    let owner = Principal::of_owner(view, record.owner.as_ref())?;
    if let Some(to) = &wanted.to {
        let rights = owner.rights_in(view, &to.space)?;
        if !rights.read || !rights.write {
            return Ok(Err(format!("the schedule's owner may no longer overwrite files in the space '{}'", to.space)));
        }
    }
    let mut inputs = Vec::new();
    for input in &wanted.inputs {
        let Some(material) = view.get_record::<Materials>(input)?.filter(|material| !material.is_deleted()) else {
            continue;
        };
        let deed = deed(&wanted.pipeline, &wanted.parameters, &manner, std::slice::from_ref(input));
        let is_done =
            !wanted.force && !wanted.together && doer(view, &deed)?.is_some_and(|(_, state)| state.is_final());
        if !is_done && owner.rights_on(view, input, &material)?.read {
            inputs.push(input.clone());
        }
    }
    wanted.inputs = inputs;
    Ok(Ok(Selection::new(owner, wanted, manner, pipeline.inputs())))
}

/// Converts a finished selection into the schedule's action.
pub fn begins(selection: Selection, record: &ScheduleRecord) -> Begins {
    match selection.batch(record.owner.clone()) {
        Ok(batch) => Begins::Batch { batch: Box::new(batch) },
        Err(reason) => Begins::Nothing { reason },
    }
}

//! Schedules. The leader proposes each occurrence, and the state machine applies it exactly once.

use super::{Applied, Stop, batches, earlier, key_reused, meta, next, refuse};
use crate::core::{
    access::user_of,
    command::{Begins, Outcome},
    draft::Draft,
    keys,
    tables::{Batches, DueSchedules, RequestRecord, Requests, ScheduleRecord, Schedules, Trigger, TriggeredSchedules},
    view::Typed as _,
};
use microtome_proto::{
    Code, ScheduleId, Timestamp, UserId,
    batch::{BatchState, CreateSchedule, Overlap},
    limits::{BATCH_INPUTS_MAX, SCHEDULES_MAX},
    material::Owner,
    protocol,
};
use unicode_normalization::UnicodeNormalization as _;

/// Delay after a file arrives, so that one batch covers files uploaded in quick succession.
const ARRIVALS_GATHERED_MS: u64 = 2_000;

pub(super) fn create(
    draft: &mut Draft<'_>,
    at: Timestamp,
    request: Option<&str>,
    wanted: &CreateSchedule,
    owner: Option<&Owner>,
    next_at: Option<Timestamp>,
) -> Applied {
    if let Some(earlier) = earlier(draft, request)? {
        let RequestRecord::Schedule(schedule) = earlier else { return key_reused() };
        let record = known(draft, &schedule)?;
        let is_same = record.wanted == *wanted && record.owner.as_ref() == owner;
        return if is_same { Ok(Outcome::Schedule { schedule }) } else { key_reused() };
    }
    if draft.scan_keys::<Schedules>(&[], None).nth(SCHEDULES_MAX - 1).is_some() {
        return refuse(Code::Conflict, format!("there are {SCHEDULES_MAX} schedules: delete one first"));
    }
    if let Some(other) = &wanted.after {
        known(draft, other)?;
    }
    let schedule = ScheduleId::from_counter(next(draft, |meta| &mut meta.schedule_last)?);
    let request = request.map(str::to_owned);
    if let Some(request) = &request {
        draft.put::<Requests>(request, &RequestRecord::Schedule(schedule.clone()))?;
    }
    let record = ScheduleRecord {
        wanted: wanted.clone(),
        owner: owner.cloned(),
        disabled: false,
        next_at,
        queued: false,
        triggers: 0,
        last_batch: None,
        reason: None,
        request,
        created_at: at,
    };
    store(draft, &schedule, None, Some(&record))?;
    Ok(Outcome::Schedule { schedule })
}

pub(super) fn set(
    draft: &mut Draft<'_>,
    at: Timestamp,
    schedule: &ScheduleId,
    enabled: bool,
    next_at: Option<Timestamp>,
) -> Applied {
    let before = known(draft, schedule)?;
    // Files may have arrived while it was disabled.
    let next_at = if enabled && before.wanted.on_arrival { Some(at) } else { next_at };
    let after = ScheduleRecord { disabled: !enabled, next_at, queued: false, ..before.clone() };
    store(draft, schedule, Some(&before), Some(&after))?;
    Ok(Outcome::Done)
}

/// Disables the schedules of a user who is being deleted.
pub(super) fn disable_all_of(draft: &mut Draft<'_>, user: &UserId) -> Result<(), Stop> {
    // Older coordinators leave them enabled, and all must reach the same state.
    if meta(draft)?.protocol() < protocol::RECOVERY {
        return Ok(());
    }
    let all = draft.scan_records::<Schedules>(&[], None).collect::<Result<Vec<_>, _>>()?;
    for (id, before) in all {
        let Some(owner) = before.owner.clone().filter(|_| !before.disabled) else { continue };
        if user_of(draft, &owner)?.as_ref() == Some(user) {
            let after = ScheduleRecord { disabled: true, queued: false, ..before.clone() };
            store(draft, &id, Some(&before), Some(&after))?;
        }
    }
    Ok(())
}

pub(super) fn delete(draft: &mut Draft<'_>, schedule: &ScheduleId) -> Applied {
    let before = known(draft, schedule)?;
    let waiting = keys::text(&Trigger::EndOf(schedule).text());
    if let Some(other) = draft.scan_keys::<TriggeredSchedules>(&waiting, None).next().transpose()? {
        return refuse(Code::Conflict, format!("{} runs after {schedule}: delete that schedule first", other.1));
    }
    if let Some(request) = &before.request {
        draft.remove::<Requests>(request);
    }
    store(draft, schedule, Some(&before), None)?;
    Ok(Outcome::Done)
}

/// A due occurrence, see [`PipelineCommand::Fire`](crate::core::command::PipelineCommand::Fire).
pub(super) struct Time {
    pub(super) due: Option<Timestamp>,
    pub(super) next_at: Option<Timestamp>,
    pub(super) triggers: u64,
}

pub(super) fn fire(
    draft: &mut Draft<'_>,
    at: Timestamp,
    schedule: &ScheduleId,
    &Time { due, next_at, triggers }: &Time,
    begins: &Begins,
) -> Applied {
    let before = known(draft, schedule)?;
    if due.is_some() && (before.disabled || before.next_at != due) {
        return refuse(Code::StaleGeneration, format!("this occurrence of {schedule} has already fired or was cancelled"));
    }
    // Fire again for events since the inputs were selected.
    let next_at = if before.triggers > triggers { Some(at) } else { next_at };
    let mut after = ScheduleRecord { next_at, queued: false, reason: None, ..before.clone() };
    let last = match &before.last_batch {
        Some(last) => draft.get_record::<Batches>(last)?.filter(|batch| batch.state == BatchState::Running),
        None => None,
    };
    // Unlike a cron time, an event does not recur, so it is never skipped.
    let overlap = match before.wanted.overlap {
        Overlap::Skip if before.trigger().is_some() && due.is_some() => Overlap::Queue,
        overlap => overlap,
    };
    let begun = match (begins, last, overlap) {
        (Begins::Nothing { reason }, ..) => {
            after.reason = Some(reason.clone());
            None
        }
        (Begins::Batch { .. }, Some(_), Overlap::Skip) if due.is_none() => {
            return refuse(Code::Conflict, format!("the previous batch of {schedule} has not finished"));
        }
        (Begins::Batch { .. }, Some(_), Overlap::Skip) => {
            after.reason = Some("the last batch had not ended".to_owned());
            None
        }
        (Begins::Batch { .. }, Some(_), Overlap::Queue) => {
            after.queued = true;
            None
        }
        (Begins::Batch { batch }, last, _) => {
            if let (Some(_), Some(last)) = (last, &before.last_batch) {
                batches::cancel(draft, at, last)?;
            }
            match batches::begin(draft, at, None, batch, Some(schedule.clone())) {
                Ok(id) => {
                    // There may be more files than fit in one batch.
                    after.queued = before.trigger().is_some() && batch.inputs.len() >= BATCH_INPUTS_MAX;
                    Some(id)
                }
                // The occurrence still counts as fired.
                Err(Stop::Refused(_, reason)) => {
                    after.reason = Some(reason);
                    None
                }
                Err(error) => return Err(error),
            }
        }
    };
    // Cancelling the previous batch may have changed the record.
    let before = known(draft, schedule)?;
    after.last_batch = begun.clone().or(after.last_batch);
    store(draft, schedule, Some(&before), Some(&after))?;
    Ok(begun.map_or(Outcome::Done, |batch| Outcome::Batch { batch }))
}

/// Triggers schedules when a file becomes readable in a space.
pub(super) fn file_arrived(draft: &mut Draft<'_>, at: Timestamp, space: &str, key: Option<&str>) -> Result<(), Stop> {
    trigger(draft, at.plus_millis(ARRIVALS_GATHERED_MS), Trigger::ArrivalIn(space), key)
}

/// Makes the matching schedules due at `at`, unless they already have a due time.
fn trigger(draft: &mut Draft<'_>, at: Timestamp, trigger: Trigger<'_>, key: Option<&str>) -> Result<(), Stop> {
    let prefix = keys::text(&trigger.text());
    let waiting: Vec<_> = draft.scan_keys::<TriggeredSchedules>(&prefix, None).collect::<Result<_, _>>()?;
    for (_, id) in waiting {
        let before = known(draft, &id)?;
        let wanted = &before.wanted.batch.prefix;
        let is_meant = matches!(trigger, Trigger::EndOf(_))
            || wanted.is_empty()
            || key.is_some_and(|key| key.nfc().collect::<String>().starts_with(&wanted.nfc().collect::<String>()));
        if before.disabled || !is_meant {
            continue;
        }
        let next_at = before.next_at.or(Some(at));
        let after = ScheduleRecord { next_at, triggers: before.triggers + 1, ..before.clone() };
        store(draft, &id, Some(&before), Some(&after))?;
    }
    Ok(())
}

/// Fires the queued occurrence and dependent schedules after a batch. Dependents do not fire if no run succeeded.
pub(super) fn batch_ended(
    draft: &mut Draft<'_>,
    at: Timestamp,
    schedule: &ScheduleId,
    has_results: bool,
) -> Result<(), Stop> {
    if has_results {
        trigger(draft, at, Trigger::EndOf(schedule), None)?;
    }
    let Some(before) = draft.get_record::<Schedules>(schedule)?.filter(|record| record.queued) else { return Ok(()) };
    let after = ScheduleRecord { next_at: Some(at), queued: false, ..before.clone() };
    store(draft, schedule, Some(&before), Some(&after))
}

fn known(draft: &Draft<'_>, schedule: &ScheduleId) -> Result<ScheduleRecord, Stop> {
    match draft.get_record::<Schedules>(schedule)? {
        Some(record) => Ok(record),
        None => refuse(Code::NotFound, format!("there is no schedule {schedule}")),
    }
}

fn store(
    draft: &mut Draft<'_>,
    id: &ScheduleId,
    before: Option<&ScheduleRecord>,
    after: Option<&ScheduleRecord>,
) -> Result<(), Stop> {
    let due =
        |record: Option<&ScheduleRecord>| record.filter(|record| !record.disabled).and_then(|record| record.next_at);
    if let Some(at) = due(before) {
        draft.remove::<DueSchedules>(&(at, id.clone()));
    }
    if let Some(at) = due(after) {
        draft.put::<DueSchedules>(&(at, id.clone()), &())?;
    }
    let waits = |record: Option<&ScheduleRecord>| record.and_then(ScheduleRecord::trigger).map(Trigger::text);
    if waits(before) != waits(after) {
        if let Some(trigger) = waits(before) {
            draft.remove::<TriggeredSchedules>(&(trigger, id.clone()));
        }
        if let Some(trigger) = waits(after) {
            draft.put::<TriggeredSchedules>(&(trigger, id.clone()), &())?;
        }
    }
    match after {
        Some(record) => draft.put::<Schedules>(id, record)?,
        None => draft.remove::<Schedules>(id),
    }
    Ok(())
}

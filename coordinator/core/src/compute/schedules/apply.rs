//! Schedules. The leader proposes each occurrence, and the state machine applies it exactly once.
//!
//! Triggers are counted, so a file that arrives while a batch is being prepared starts the next one. Schedules that
//! would trigger each other forever are rejected at creation.

use super::{
    owed::{self, HandledArrivals},
    records::{ScheduleRecord, Schedules, Trigger, TriggeredSchedules},
    write_record::{require_schedule, store},
};
use crate::{
    accounts::owners::user_of,
    apply_error::{ApplyError, ApplyResult, reject},
    audit::{events::AuditEvent, log::append_automatic},
    batches::{self, records::Batches},
    cluster::id_allocation::{meta, next_counter},
    idempotency::{RequestRecord, Requests, key_reused, previous_request},
    old_data::since,
    outcome::Outcome,
    pipelines::commands::ScheduledAction,
    spaces::first_use,
    state::{key_encoding, reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::{
    Code, ScheduleId, Timestamp, UserId,
    batch::{BatchState, CreateSchedule, Overlap},
    limits::{BATCH_INPUTS_MAX, SCHEDULES_MAX},
    material::Owner,
    protocol::ONE_TRASH,
    token::Parent,
};

pub(crate) fn create(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    request: Option<&str>,
    definition: &CreateSchedule,
    owner: Option<&Owner>,
    parent: &Parent,
    next_at: Option<Timestamp>,
) -> ApplyResult {
    if let Some(earlier) = previous_request(txn, request)? {
        let RequestRecord::Schedule(schedule) = earlier else { return key_reused() };
        let record = require_schedule(txn, &schedule)?;
        let is_same = record.definition == *definition && record.owner.as_ref() == owner;
        return if is_same { Ok(Outcome::Schedule { schedule }) } else { key_reused() };
    }
    if txn.scan_keys::<Schedules>(&[], None).nth(SCHEDULES_MAX - 1).is_some() {
        return reject(Code::Conflict, format!("there are {SCHEDULES_MAX} schedules: delete one first"));
    }
    if let Some(other) = &definition.after {
        require_schedule(txn, other)?;
    }
    let schedule = ScheduleId::from_counter(next_counter(txn, |meta| &mut meta.schedule_last)?);
    let request = request.map(str::to_owned);
    if let Some(request) = &request {
        txn.put::<Requests>(request, &RequestRecord::Schedule(schedule.clone()))?;
    }
    let record = ScheduleRecord {
        definition: definition.clone(),
        owner: owner.cloned(),
        parent: Box::new(parent.clone()),
        disabled: false,
        next_at,
        queued: false,
        triggers: 0,
        skipped: 0,
        last_batch: None,
        reason: None,
        request,
        created_at: at,
        leaves_out_missing: definition.batch.filter.is_some() && meta(txn)?.protocol() >= ONE_TRASH,
    };
    store(txn, &schedule, None, Some(&record))?;
    for space in record.spaces() {
        first_use::record(txn, space)?;
    }
    Ok(Outcome::Schedule { schedule })
}

pub(crate) fn set(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    schedule: &ScheduleId,
    enabled: bool,
    next_at: Option<Timestamp>,
) -> ApplyResult {
    let before = require_schedule(txn, schedule)?;
    // Files may have arrived while it was disabled.
    let next_at = if enabled && before.definition.on_arrival { Some(at) } else { next_at };
    let after = ScheduleRecord { disabled: !enabled, next_at, queued: false, ..before.clone() };
    store(txn, schedule, Some(&before), Some(&after))?;
    Ok(Outcome::Done)
}

/// Disables the schedules of a user who is being deleted.
pub(crate) fn disable_all_of(txn: &mut StateTransaction<'_>, user: &UserId) -> Result<(), ApplyError> {
    // Older coordinators leave them enabled, and all must reach the same state.
    if meta(txn)?.protocol() < since::CLEANUP_AFTER_USERS {
        return Ok(());
    }
    let all = txn.scan_records::<Schedules>(&[], None).collect::<Result<Vec<_>, _>>()?;
    for (id, before) in all {
        let Some(owner) = before.owner.clone().filter(|_| !before.disabled) else { continue };
        if user_of(txn, &owner)?.as_ref() == Some(user) {
            let after = ScheduleRecord { disabled: true, queued: false, ..before.clone() };
            store(txn, &id, Some(&before), Some(&after))?;
        }
    }
    Ok(())
}

pub(crate) fn delete(txn: &mut StateTransaction<'_>, schedule: &ScheduleId) -> ApplyResult {
    let before = require_schedule(txn, schedule)?;
    let waiting = key_encoding::text(&Trigger::EndOf(schedule).text());
    if let Some(other) = txn.scan_keys::<TriggeredSchedules>(&waiting, None).next().transpose()? {
        return reject(Code::Conflict, format!("{} runs after {schedule}: delete that schedule first", other.1));
    }
    if let Some(request) = &before.request {
        txn.remove::<Requests>(request);
    }
    owed::remove_all(txn, schedule)?;
    store(txn, schedule, Some(&before), None)?;
    Ok(Outcome::Done)
}

/// Deletes the schedules that name a space, and those that run after them.
pub(crate) fn delete_all_of(txn: &mut StateTransaction<'_>, at: Timestamp, space: &String) -> Result<(), ApplyError> {
    if meta(txn)?.protocol() < since::SPACE_RECORDS {
        return Ok(());
    }
    // A schedule is always newer than the one after which it runs.
    let mut ending = Vec::new();
    for entry in txn.scan_records::<Schedules>(&[], None) {
        let (id, schedule) = entry?;
        let follows_one = schedule.definition.after.as_ref().is_some_and(|earlier| ending.contains(earlier));
        if follows_one || schedule.spaces().any(|named| named == space) {
            ending.push(id);
        }
    }
    for id in ending.iter().rev() {
        delete(txn, id)?;
        append_automatic(txn, at, AuditEvent::new("delete_schedule", id).with(format!("with the space {space}")))?;
    }
    Ok(())
}

/// A due occurrence, see [`PipelineCommand::Fire`](crate::pipelines::commands::PipelineCommand::Fire).
pub(crate) struct Occurrence {
    pub(crate) due: Option<Timestamp>,
    pub(crate) next_at: Option<Timestamp>,
    pub(crate) triggers: u64,
}

pub(crate) fn fire(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    schedule: &ScheduleId,
    &Occurrence { due, next_at, triggers }: &Occurrence,
    action: &ScheduledAction,
    handled: &HandledArrivals,
) -> ApplyResult {
    let before = require_schedule(txn, schedule)?;
    if due.is_some() && (before.disabled || before.next_at != due) {
        return reject(
            Code::StaleGeneration,
            format!("this occurrence of {schedule} has already fired or was cancelled"),
        );
    }
    // Fire again for events since the inputs were selected.
    let next_at = if before.triggers > triggers { Some(at) } else { next_at };
    let mut after = ScheduleRecord { next_at, queued: false, reason: None, ..before.clone() };
    owed::remove(txn, schedule, &handled.done)?;
    after.skipped += owed::remove(txn, schedule, &handled.skipped)?;
    let last = match &before.last_batch {
        Some(last) => txn.get_record::<Batches>(last)?.filter(|batch| batch.state == BatchState::Running),
        None => None,
    };
    // Unlike a cron time, an event does not recur, so it is never skipped.
    let overlap = match before.definition.overlap {
        Overlap::Skip if before.trigger().is_some() && due.is_some() => Overlap::Queue,
        overlap => overlap,
    };
    let started = match (action, last, overlap) {
        (ScheduledAction::Nothing { reason }, ..) => {
            after.reason = Some(reason.clone());
            None
        }
        (ScheduledAction::Batch { .. }, Some(_), Overlap::Skip) if due.is_none() => {
            return reject(Code::Conflict, format!("the previous batch of {schedule} has not finished"));
        }
        (ScheduledAction::Batch { .. }, Some(_), Overlap::Skip) => {
            after.reason = Some(super::obstacles::STILL_BUSY.to_owned());
            None
        }
        (ScheduledAction::Batch { .. }, Some(_), Overlap::Queue) => {
            after.queued = true;
            None
        }
        (ScheduledAction::Batch { batch }, last, _) => {
            if let (Some(_), Some(last)) = (last, &before.last_batch) {
                batches::apply::cancel(txn, at, last)?;
            }
            match batches::apply::start(txn, at, None, batch, Some(schedule.clone())) {
                Ok(id) => {
                    // No result of its own will show that such a file is done.
                    if batch.force || batch.together {
                        owed::remove(txn, schedule, &batch.inputs)?;
                        owed::remove_backlog(txn, schedule, batch.backlog.as_ref())?;
                    }
                    // Without a backlog, there may be more files than fit in one batch.
                    after.queued = before.trigger().is_some() && batch.inputs.len() >= BATCH_INPUTS_MAX;
                    Some(id)
                }
                // The occurrence still counts as fired.
                Err(ApplyError::Rejected(_, reason)) => {
                    after.reason = Some(reason);
                    None
                }
                Err(error) => return Err(error),
            }
        }
    };
    // Cancelling the previous batch may have changed the record.
    let before = require_schedule(txn, schedule)?;
    after.last_batch = started.clone().or(after.last_batch);
    store(txn, schedule, Some(&before), Some(&after))?;
    Ok(started.map_or(Outcome::Done, |batch| Outcome::Batch { batch }))
}

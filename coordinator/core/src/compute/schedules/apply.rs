//! Creates, changes and deletes schedules.

use super::{
    owed,
    write_record::{require_schedule, store},
};
use crate::{
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
        },
        encoding::key_encoding,
        records::{
            requests::{RequestRecord, Requests},
            schedules::{ScheduleRecord, Schedules, Trigger, TriggeredSchedules},
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::listing::first_use_of_space,
    people::owners::user_of,
    storage::{
        cluster::id_allocation::{meta, next_counter},
        idempotency::{key_reused, previous_request},
    },
};
use microtome_proto::{
    Code, ScheduleId, Timestamp, UserId, batch::CreateSchedule, limits::SCHEDULES_MAX, material::Owner,
    protocol::ONE_TRASH, token::Parent,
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
        first_use_of_space::record(txn, space)?;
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

/// A due occurrence, see [`PipelineCommand::Fire`](crate::data::commands::pipelines::PipelineCommand::Fire).
pub(crate) struct Occurrence {
    pub(crate) due: Option<Timestamp>,
    pub(crate) next_at: Option<Timestamp>,
    pub(crate) triggers: u64,
}

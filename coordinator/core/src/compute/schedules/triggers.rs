//! Makes schedules due when a file arrives or a batch ends.

use super::write_record::{require_schedule, store};
use crate::data::{
    commands::apply_error::ApplyError,
    encoding::key_encoding,
    records::{
        materials::{MaterialRecord, arrival::Address},
        schedules::{ScheduleRecord, Schedules, Trigger, TriggeredSchedules},
    },
    state::{reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::{ScheduleId, Timestamp};

/// Delay after a file arrives, so that one batch covers files uploaded in quick succession.
const ARRIVAL_DELAY_MS: u64 = 2_000;

/// Triggers schedules when a file becomes readable in a space.
pub(crate) fn file_arrived(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    space: &str,
    key: Option<&str>,
) -> Result<(), ApplyError> {
    trigger(txn, at.plus_millis(ARRIVAL_DELAY_MS), Trigger::ArrivalIn(space), &|schedule| schedule.covers_key(key))
}

/// Triggers the schedules with a filter, which a file may meet only once it has its attributes or its verdict.
pub(crate) fn file_changed(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    file: &MaterialRecord,
) -> Result<(), ApplyError> {
    let Address { space: Some(space), key, .. } = file.arrival() else { return Ok(()) };
    let is_match =
        |schedule: &ScheduleRecord| schedule.definition.batch.filter.is_some() && schedule.covers_key(key.as_deref());
    trigger(txn, at.plus_millis(ARRIVAL_DELAY_MS), Trigger::ArrivalIn(&space), &is_match)
}

/// Makes the matching schedules due at `at`, unless they already have a due time.
fn trigger(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    trigger: Trigger<'_>,
    is_match: &dyn Fn(&ScheduleRecord) -> bool,
) -> Result<(), ApplyError> {
    let prefix = key_encoding::text(&trigger.text());
    let waiting: Vec<_> = txn.scan_keys::<TriggeredSchedules>(&prefix, None).collect::<Result<_, _>>()?;
    for (_, id) in waiting {
        let before = require_schedule(txn, &id)?;

        if before.disabled || !is_match(&before) {
            continue;
        }
        let next_at = before.next_at.or(Some(at));
        let after = ScheduleRecord { next_at, triggers: before.triggers + 1, ..before.clone() };
        store(txn, &id, Some(&before), Some(&after))?;
    }
    Ok(())
}

/// Fires the queued occurrence and dependent schedules after a batch. Dependents do not fire if no run succeeded.
pub(crate) fn batch_ended(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    schedule: &ScheduleId,
    has_results: bool,
) -> Result<(), ApplyError> {
    if has_results {
        trigger(txn, at, Trigger::EndOf(schedule), &|_| true)?;
    }
    let Some(before) = txn.get_record::<Schedules>(schedule)?.filter(|record| record.queued) else { return Ok(()) };
    let after = ScheduleRecord { next_at: Some(at), queued: false, ..before.clone() };
    store(txn, schedule, Some(&before), Some(&after))
}

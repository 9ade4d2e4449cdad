//! Reads and writes a schedule record together with its indexes.

use crate::data::{
    commands::apply_error::{ApplyError, reject},
    records::schedules::{DueSchedules, ScheduleRecord, Schedules, Trigger, TriggeredSchedules},
    state::{reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::{Code, ScheduleId};

pub(crate) fn require_schedule(
    txn: &StateTransaction<'_>,
    schedule: &ScheduleId,
) -> Result<ScheduleRecord, ApplyError> {
    match txn.get_record::<Schedules>(schedule)? {
        Some(record) => Ok(record),
        None => reject(Code::NotFound, format!("there is no schedule {schedule}")),
    }
}

pub(crate) fn store(
    txn: &mut StateTransaction<'_>,
    id: &ScheduleId,
    before: Option<&ScheduleRecord>,
    after: Option<&ScheduleRecord>,
) -> Result<(), ApplyError> {
    let due =
        |record: Option<&ScheduleRecord>| record.filter(|record| !record.disabled).and_then(|record| record.next_at);
    if let Some(at) = due(before) {
        txn.remove::<DueSchedules>(&(at, id.clone()));
    }
    if let Some(at) = due(after) {
        txn.put::<DueSchedules>(&(at, id.clone()), &())?;
    }
    let trigger_key = |record: Option<&ScheduleRecord>| record.and_then(ScheduleRecord::trigger).map(Trigger::text);
    if trigger_key(before) != trigger_key(after) {
        if let Some(trigger) = trigger_key(before) {
            txn.remove::<TriggeredSchedules>(&(trigger, id.clone()));
        }
        if let Some(trigger) = trigger_key(after) {
            txn.put::<TriggeredSchedules>(&(trigger, id.clone()), &())?;
        }
    }
    match after {
        Some(record) => txn.put::<Schedules>(id, record)?,
        None => txn.remove::<Schedules>(id),
    }
    Ok(())
}

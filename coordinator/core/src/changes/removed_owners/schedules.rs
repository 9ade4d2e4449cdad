//! Deletes the schedules of a space that is deleted.

use crate::{
    compute::schedules::apply::delete,
    data::{
        commands::apply_error::ApplyError,
        records::schedules::Schedules,
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    safekeeping::audit::{events::AuditEvent, log::append_automatic},
    storage::cluster::id_allocation::meta,
};
use microtome_proto::Timestamp;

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

//! Keeps a file due to the schedules of its space when it leaves its key, until each has handled it.

use crate::data::{
    encoding::{key_encoding, stored_records::StateError},
    records::{
        batches::NewBacklog,
        materials::Materials,
        schedules::{OwedArrivals, Schedules},
    },
    state::{reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::{MaterialId, ScheduleId, material::StorageOptions};
use std::collections::BTreeSet;

pub(crate) fn add(txn: &mut StateTransaction<'_>, id: &MaterialId, left: &StorageOptions) -> Result<(), StateError> {
    if left.space.is_none() {
        return Ok(());
    }
    for (schedule, record) in txn.scan_records::<Schedules>(&[], None).collect::<Result<Vec<_>, _>>()? {
        if record.definition.batch.space == left.space && record.covers_key(left.key.as_deref()) {
            txn.put::<OwedArrivals>(&(schedule, id.clone()), &())?;
        }
    }
    Ok(())
}

/// Returns how many of the files were owed.
pub(crate) fn remove(
    txn: &mut StateTransaction<'_>,
    schedule: &ScheduleId,
    files: &[MaterialId],
) -> Result<u64, StateError> {
    let mut count = 0;
    for file in files {
        let key = (schedule.clone(), file.clone());
        if txn.get_record::<OwedArrivals>(&key)?.is_some() {
            txn.remove::<OwedArrivals>(&key);
            count += 1;
        }
    }
    Ok(count)
}

pub(crate) fn remove_backlog(
    txn: &mut StateTransaction<'_>,
    schedule: &ScheduleId,
    backlog: Option<&NewBacklog>,
) -> Result<(), StateError> {
    let Some(backlog) = backlog else { return Ok(()) };
    let taken = BTreeSet::from_iter(&backlog.sequences);
    for key in txn
        .scan_keys::<OwedArrivals>(&key_encoding::numbered(schedule.as_str()), None)
        .collect::<Result<Vec<_>, _>>()?
    {
        if txn.get_record::<Materials>(&key.1)?.is_some_and(|file| taken.contains(&file.sequence)) {
            txn.remove::<OwedArrivals>(&key);
        }
    }
    Ok(())
}

pub(super) fn remove_all(txn: &mut StateTransaction<'_>, schedule: &ScheduleId) -> Result<(), StateError> {
    for key in txn
        .scan_keys::<OwedArrivals>(&key_encoding::numbered(schedule.as_str()), None)
        .collect::<Result<Vec<_>, _>>()?
    {
        txn.remove::<OwedArrivals>(&key);
    }
    Ok(())
}

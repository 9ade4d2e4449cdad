//! Keeps a file due to the schedules of its space when it leaves its key, until each has handled it.

use super::records::Schedules;
use crate::{
    batches::backlog::NewBacklog,
    materials::records::Materials,
    state::{
        key_encoding,
        reader::{StateError, TableReader as _},
        tables::table,
        transaction::StateTransaction,
    },
};
use microtome_proto::{MaterialId, ScheduleId, material::StorageOptions};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

table!(
    /// The files that a schedule can no longer find in its space.
    OwedArrivals, 0x85, (ScheduleId, MaterialId) => (),
    |key| [key_encoding::numbered(key.0.as_str()), key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (schedule, rest) = key_encoding::take_id(bytes)?;
        Some((schedule, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    deleted_with: Schedule,
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: NO_PATIENT_DATA,
);

/// What an occurrence has found out about the files that were owed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandledArrivals {
    /// Analysed or deleted.
    pub done: Vec<MaterialId>,
    /// Out of the schedule's reach.
    pub skipped: Vec<MaterialId>,
}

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
pub(super) fn remove(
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

pub(super) fn remove_backlog(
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

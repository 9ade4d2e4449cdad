//! Keeps the indexes of the slides that intake has yet to file.

use super::announcements;
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            cases::Cases,
            intake::{AwaitedKeys, PendingIntake},
            materials::MaterialRecord,
        },
        state::{index_updates::IndexEntries, reader::TableReader as _, since, transaction::StateTransaction},
    },
    storage::cluster::id_allocation::meta,
};
use microtome_proto::MaterialId;

pub(crate) fn add_to_index(
    index: &mut IndexEntries,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<(), StateError> {
    if let Some(relation) = record.relation()
        && record.is_scan()
    {
        for key in &relation.awaits {
            index.add::<AwaitedKeys>(&(key.clone(), id.clone()), &())?;
        }
    }
    Ok(())
}

/// Queues a slide that is new, renamed, moved or back from the trash.
pub(crate) fn update_pending(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), StateError> {
    let [old, new] = [before, after].map(|record| {
        // A slide from a source is only compared with a case that a person has put it in.
        record
            .filter(|record| record.is_scan() && (record.source.is_none() || record.spec.terms.case.is_some()))
            .map(|record| (&record.spec.terms.case, &record.spec.name))
    });
    if old != new && since::has_grants(txn)? {
        // The slides that stay may have been in doubt only because this one named another patient.
        if let Some((Some(case), _)) = old
            && before.is_some_and(|record| record.dicom.is_some())
            && since::has_sure_intake(txn)?
            && txn.get_record::<Cases>(case)?.is_some_and(|case| case.expected_slides.is_some() && !case.is_complete)
        {
            announcements::decide_again(txn, case, std::iter::empty())?;
        }

        // The queue is mirrored, but such a file is not.
        let is_aside =
            after.is_some_and(MaterialRecord::is_set_aside) && meta(txn)?.protocol() >= since::NO_INTAKE_ASIDE;
        if new.is_some() && !is_aside {
            let is_new = (before.is_none() && after.is_some_and(|record| record.intake.is_none()))
                || (old.unzip().0 == new.unzip().0 && txn.get_record::<PendingIntake>(id)? == Some(true));
            txn.put::<PendingIntake>(id, &is_new)?;
        } else {
            txn.remove::<PendingIntake>(id);
        }
    }
    Ok(())
}

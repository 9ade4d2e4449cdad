//! Keeps the trash's indexes and totals in step with its files.

use super::giving_way;
use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            deletions::{Deletions, KeptFiles, KeptIds, KeptInPlace, KeptTotals},
            materials::MaterialRecord,
            place::Place,
            spaces::CaseOrSpace,
        },
        state::{index_updates::IndexEntries, reader::TableReader as _, transaction::StateTransaction},
    },
    storage::spaces::quotas::add,
};
use microtome_proto::{DeletionId, MaterialId};

pub(crate) fn add_to_index(
    index: &mut IndexEntries,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<(), StateError> {
    let Some(removal) = record.removal() else { return Ok(()) };
    index.add::<KeptIds>(id, &())?;
    if !removal.follows_input {
        index.add::<KeptFiles>(&(removal.deletion.clone(), record.sequence), id)?;
    }
    if let Some(place) = CaseOrSpace::of(&record.spec.terms) {
        index.add::<KeptInPlace>(&(place, id.clone()), &())?;
    }
    Ok(())
}

/// Call this after the indexes are updated.
pub(crate) fn update_totals(
    txn: &mut StateTransaction<'_>,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), StateError> {
    for (record, is_new) in [(before, false), (after, true)] {
        let Some(record) = record else { continue };
        let Some(removal) = record.removal() else { continue };
        if !removal.follows_input {
            add::<KeptTotals>(txn, &(removal.deletion.clone(), Place::of(record)), record.size, is_new)?;
        }
        giving_way::add_to_totals(txn, record, is_new)?;
    }
    match before.and_then(MaterialRecord::removal) {
        Some(removal) => remove_if_empty(txn, &removal.deletion),
        None => Ok(()),
    }
}

pub(crate) fn remove_if_empty(txn: &mut StateTransaction<'_>, id: &DeletionId) -> Result<(), StateError> {
    let has_files = txn.scan_keys::<KeptTotals>(&key_encoding::numbered(id.as_str()), None).next().is_some();
    if !has_files && txn.get_record::<Deletions>(id)?.is_some_and(|deletion| deletion.case.is_none()) {
        txn.remove::<Deletions>(id);
    }
    Ok(())
}

//! Tracks which uploads a node has yet to read.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::materials::{MaterialRecord, MaterialsBySeries, PendingInspections},
        state::{since, transaction::StateTransaction},
    },
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{MaterialId, material::Content};

pub(crate) fn update_pending(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), StateError> {
    if let Some(series) =
        before.and_then(|record| record.dicom.as_ref()).filter(|_| after.is_none_or(|record| record.dicom.is_none()))
    {
        txn.remove::<MaterialsBySeries>(&(series.uid.clone(), id.clone()));
    }
    // A source's keeper inspects its files, so that they hold up no upload.
    let is_queued = |record: &MaterialRecord| is_pending(record) && record.source.is_none();
    match (before.is_some_and(is_queued), after.is_some_and(is_queued)) {
        (false, true) if Some(meta(txn)?.protocol()) >= after.map(queued_since) => {
            txn.put::<PendingInspections>(id, &())?;
        }
        (true, false) => txn.remove::<PendingInspections>(id),
        _ => {}
    }
    Ok(())
}

/// An image that an older version has inspected is read again, to learn whether it is tissue.
pub fn is_pending(record: &MaterialRecord) -> bool {
    let is_undecided = |content: &Content| matches!(content, Content::Slide { .. }) && record.shows_tissue.is_none();
    record.is_complete_upload() && record.content.as_ref().is_none_or(is_undecided) && !record.is_archived()
}

/// Returns the first protocol in which a pending material is in [`PendingInspections`].
const fn queued_since(record: &MaterialRecord) -> u32 {
    if record.content.is_none() { since::INSPECTIONS } else { since::TISSUE_INSPECTIONS }
}

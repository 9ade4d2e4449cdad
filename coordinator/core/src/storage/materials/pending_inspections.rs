//! Tracks which uploads a node has yet to read, and records what they contain.

use super::records::{MaterialRecord, Materials, MaterialsBySeries, PendingInspections};
use crate::{
    accounts::cases,
    apply_error::ApplyResult,
    cluster::id_allocation::meta,
    intake,
    materials::write_record::slide_in,
    old_data::since,
    outcome::Outcome,
    state::{
        reader::{StateError, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{MaterialId, internal::DicomSeries, material::Content};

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

pub(crate) fn record_contents(
    txn: &mut StateTransaction<'_>,
    contents: &[(MaterialId, Content)],
    shows_tissue: &[(MaterialId, bool)],
    dicom: &[(MaterialId, DicomSeries)],
) -> ApplyResult {
    let protocol = meta(txn)?.protocol();
    let is_awaited = |record: &MaterialRecord| {
        is_pending(record) && (record.content.is_none() || protocol >= since::TISSUE_INSPECTIONS)
    };
    for (id, content) in contents {
        if let Some(record) = txn.get_record::<Materials>(id)?.filter(is_awaited) {
            let shows_tissue = shows_tissue.iter().find_map(|(other, shows)| (other == id).then_some(*shows));
            let dicom = dicom.iter().find(|(other, _)| other == id).map(|(_, series)| Box::new(series.clone()));
            if let Some(series) = &dicom {
                txn.put::<MaterialsBySeries>(&(series.uid.clone(), id.clone()), &())?;
            }
            let is_new = record.content.is_none();
            let record = MaterialRecord { content: Some(content.clone()), shows_tissue, dicom, ..record };
            // No other index depends on the content.
            txn.put::<Materials>(id, &record)?;
            intake::apply::update_pending(txn, id, None, Some(&record).filter(|_| is_new))?;
            // A recovered slide has arrived before its case was closed.
            let is_recovered = record.intake.is_some()
                && Some(record.created_at) < meta(txn)?.restored_at
                && protocol >= since::DESCRIBED_CASES;
            if is_new
                && !is_recovered
                && let Some(case) = slide_in(&record)
            {
                cases::reopen(txn, case)?;
            }
            if !is_awaited(&record) {
                txn.remove::<PendingInspections>(id);
            }
        }
    }
    Ok(Outcome::Done)
}

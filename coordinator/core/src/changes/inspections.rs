//! Records what a node has found in an upload, and tells intake and the case.

use crate::{
    changes::writing::material::slide_in,
    data::{
        commands::{apply_error::ApplyResult, outcome::Outcome},
        records::materials::{MaterialRecord, Materials, MaterialsBySeries, PendingInspections},
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::{cases, intake},
    storage::{cluster::id_allocation::meta, materials::pending_inspections::is_pending},
};
use microtome_proto::{MaterialId, internal::DicomSeries, material::Content};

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
            intake::index::update_pending(txn, id, None, Some(&record).filter(|_| is_new))?;
            // A recovered slide has arrived before its case was closed.
            let is_recovered = record.intake.is_some()
                && Some(record.created_at) < meta(txn)?.restored_at
                && protocol >= since::DESCRIBED_CASES;
            if is_new
                && !is_recovered
                && let Some(case) = slide_in(&record)
            {
                cases::apply::reopen(txn, case)?;
            }
            if !is_awaited(&record) {
                txn.remove::<PendingInspections>(id);
            }
        }
    }
    Ok(Outcome::Done)
}

//! Copies annotations to a slide that has gained a finer level, so that they stay on their tissue.

use crate::data::{
    encoding::{
        key_encoding,
        stored_records::{StateError, Table},
    },
    records::{
        annotations::{AnnotationHistory, AnnotationRecord, AnnotationTotals, Annotations, AnnotationsById},
        materials::lineage::Scale,
    },
    state::{reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::MaterialId;

/// Keeps authors, times and earlier versions. What was drawn on `to` meanwhile stays.
pub(crate) fn copy_all(
    txn: &mut StateTransaction<'_>,
    from: &MaterialId,
    to: &MaterialId,
    scale: Scale,
) -> Result<(), StateError> {
    let Some(source) = txn.get_record::<AnnotationTotals>(from)? else { return Ok(()) };
    let mut totals = txn.get_record::<AnnotationTotals>(to)?.unwrap_or_default();
    for (version, record) in scaled::<Annotations>(txn, from, scale, totals.version)? {
        let name = (to.clone(), record.id.clone());
        if txn.get_record::<AnnotationsById>(&name)?.is_none() {
            totals.count += 1;
            totals.current_bytes += record.feature_len();
            txn.put::<AnnotationsById>(&name, &version)?;
            txn.put::<Annotations>(&(to.clone(), version), &record)?;
        }
    }
    for (version, record) in scaled::<AnnotationHistory>(txn, from, scale, totals.version)? {
        totals.history_bytes += record.feature_len();
        txn.put::<AnnotationHistory>(&(to.clone(), version), &record)?;
    }
    totals.version += source.version;
    txn.put::<AnnotationTotals>(to, &totals)
}

fn scaled<T: Table<Key = (MaterialId, u64), Record = AnnotationRecord>>(
    txn: &StateTransaction<'_>,
    material: &MaterialId,
    scale: Scale,
    after_version: u64,
) -> Result<Vec<(u64, AnnotationRecord)>, StateError> {
    let mut records = Vec::new();
    for entry in txn.scan_records::<T>(&key_encoding::material(material), None) {
        let ((_, version), mut record) = entry?;
        record.version += after_version;
        if let Some(feature) = &mut record.feature {
            scale.apply_to_feature(feature);
        }
        records.push((version + after_version, record));
    }
    Ok(records)
}

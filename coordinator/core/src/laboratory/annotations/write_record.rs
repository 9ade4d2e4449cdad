//! Writes an annotation with its history and totals.

use crate::data::{
    encoding::stored_records::StateError,
    records::annotations::{AnnotationHistory, AnnotationRecord, AnnotationTotalsRecord, Annotations, AnnotationsById},
    state::transaction::StateTransaction,
};
use microtome_proto::MaterialId;

pub(crate) fn store(
    txn: &mut StateTransaction<'_>,
    material: &MaterialId,
    totals: &mut AnnotationTotalsRecord,
    old: Option<&AnnotationRecord>,
    new: &AnnotationRecord,
) -> Result<(), StateError> {
    let key = (material.clone(), new.version);
    match old {
        Some(old) => {
            txn.remove::<Annotations>(&(material.clone(), old.version));
            txn.put::<AnnotationHistory>(&key, old)?;
            totals.current_bytes -= old.feature_len();
            totals.history_bytes += old.feature_len();
        }
        None => totals.count += 1,
    }
    totals.current_bytes += new.feature_len();
    txn.put::<AnnotationsById>(&(material.clone(), new.id.clone()), &new.version)?;
    txn.put::<Annotations>(&key, new)
}

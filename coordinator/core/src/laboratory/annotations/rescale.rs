//! Copies annotations to a slide that has gained a finer level, so that they stay on their tissue.

use super::records::{AnnotationHistory, AnnotationRecord, AnnotationTotals, Annotations, AnnotationsById};
use crate::state::{
    key_encoding,
    reader::{StateError, Table, TableReader as _},
    transaction::StateTransaction,
};
use microtome_proto::MaterialId;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Width and height of level 0, before and after.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scale {
    pub from: [u64; 2],
    pub to: [u64; 2],
}

impl Scale {
    pub const SAME: Self = Self { from: [1, 1], to: [1, 1] };

    fn apply_to_feature(self, text: &mut String) {
        if self.from != self.to
            && let Ok(Value::Object(mut feature)) = serde_json::from_str(text)
        {
            for name in ["geometry", "nucleusGeometry"] {
                if let Some(geometry) = feature.get_mut(name) {
                    self.apply_to_geometry(geometry);
                }
            }
            feature.remove("bbox");
            *text = Value::Object(feature).to_string();
        }
    }

    fn apply_to_geometry(self, value: &mut Value) {
        match value {
            Value::Object(geometry) => {
                geometry.remove("bbox");
                for name in ["coordinates", "geometries"] {
                    if let Some(inner) = geometry.get_mut(name) {
                        self.apply_to_geometry(inner);
                    }
                }
            }
            Value::Array(position) if position.first().is_some_and(Value::is_number) => {
                for (axis, number) in position.iter_mut().take(2).enumerate() {
                    *number =
                        (number.as_f64().unwrap_or_default() * self.to[axis] as f64 / self.from[axis] as f64).into();
                }
            }
            Value::Array(items) => items.iter_mut().for_each(|item| self.apply_to_geometry(item)),
            _ => {}
        }
    }
}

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

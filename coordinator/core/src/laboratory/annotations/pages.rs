//! Lists the changes of a material's annotations.

use crate::data::{
    encoding::{
        key_encoding,
        stored_records::{StateError, Table},
    },
    records::annotations::{AnnotationRecord, AnnotationTotals, Annotations, AnnotationsById},
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{
    MaterialId,
    annotation::{AnnotationPage, AnnotationVersion},
};

/// A page ends at either limit, because writes wait while it is read.
const PAGE_ITEMS: usize = 2_000;
const PAGE_BYTES: u64 = 1 << 20;

/// Returns the records of `T` after the change `since`.
pub fn page<T: Table<Key = (MaterialId, u64), Record = AnnotationRecord>>(
    view: &dyn StateReader,
    material: &MaterialId,
    since: u64,
    may_change: bool,
) -> Result<AnnotationPage, StateError> {
    let (mut items, mut bytes, mut last) = (Vec::new(), 0, since);
    for entry in view.scan_records::<T>(&key_encoding::material(material), Some(&(material.clone(), since))) {
        if items.len() == PAGE_ITEMS || bytes >= PAGE_BYTES {
            return Ok(AnnotationPage { items, version: last, more: true, may_change });
        }
        let ((_, change), record) = entry?;
        (last, bytes) = (change, bytes + record.feature_len());
        let AnnotationRecord { id, version, feature, author, at, created_by } = record;
        let feature = feature.as_deref().map(serde_json::from_str).transpose();
        let feature = feature.map_err(|error| StateError::Record { key: id.clone(), reason: error.to_string() })?;
        items.push(AnnotationVersion { id, version, feature, author, at, created_by });
    }
    let version = view.get_record::<AnnotationTotals>(material)?.unwrap_or_default().version;
    Ok(AnnotationPage { items, version, more: false, may_change })
}

/// Returns the current version, which may be a deletion.
pub fn current(
    view: &dyn StateReader,
    material: &MaterialId,
    id: &str,
) -> Result<Option<AnnotationRecord>, StateError> {
    let version = view.get_record::<AnnotationsById>(&(material.clone(), id.to_owned()))?;
    version.map_or(Ok(None), |version| view.get_record::<Annotations>(&(material.clone(), version)))
}

/// Returns the next current versions by their ids. In this order, one that changes between two pages is listed once.
pub fn page_by_id(
    view: &dyn StateReader,
    material: &MaterialId,
    after: Option<String>,
) -> Result<Vec<AnnotationRecord>, StateError> {
    let (mut records, mut bytes, after) = (Vec::new(), 0, after.map(|id| (material.clone(), id)));
    for entry in
        view.scan_records::<AnnotationsById>(&key_encoding::material(material), after.as_ref()).take(PAGE_ITEMS)
    {
        let record = view.get_record::<Annotations>(&(material.clone(), entry?.1))?;
        records.extend(record.inspect(|record| bytes += record.feature_len()));
        if bytes >= PAGE_BYTES {
            break;
        }
    }
    Ok(records)
}

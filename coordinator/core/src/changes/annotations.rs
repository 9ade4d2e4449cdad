//! Applies edits of annotations, which keep their material from expiring.

use crate::{
    changes::wanted_hashes,
    data::{
        commands::{
            annotations::AnnotationEdits,
            apply_error::{ApplyResult, reject},
            outcome::Outcome,
        },
        encoding::{key_encoding, stored_records::StateError},
        records::annotations::{
            AnnotationHistory, AnnotationRecord, AnnotationTotals, AnnotationTotalsRecord, Annotations, AnnotationsById,
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    laboratory::annotations::write_record::store,
    storage::materials::lookup::require_material,
};
use microtome_proto::{
    Code, MaterialId, Timestamp,
    limits::{ANNOTATION_HISTORY_LEN_MAX, ANNOTATIONS_LEN_MAX, ANNOTATIONS_MAX},
};

/// Skips an edit whose author has not seen the current version. An edit of a deleted annotation brings it back, because
/// that overwrites nobody's work.
pub(crate) fn edit(txn: &mut StateTransaction<'_>, at: Timestamp, command: &AnnotationEdits) -> ApplyResult {
    let AnnotationEdits { material, author, edits } = command;
    require_material(txn, material)?;
    let mut totals = txn.get_record::<AnnotationTotals>(material)?.unwrap_or_default();
    let mut versions = Vec::with_capacity(edits.len());
    for edit in edits {
        let version = txn.get_record::<AnnotationsById>(&(material.clone(), edit.id.clone()))?;
        let current =
            version.map_or(Ok(None), |version| txn.get_record::<Annotations>(&(material.clone(), version)))?;
        let feature = current.as_ref().and_then(|current| current.feature.as_ref());
        if feature == edit.feature.as_ref() {
            versions.push(version.or(Some(0)));
        } else if feature.is_some() && version != edit.replaces {
            versions.push(None);
        } else {
            totals.version += 1;
            versions.push(Some(totals.version));
            let new = AnnotationRecord {
                id: edit.id.clone(),
                version: totals.version,
                feature: edit.feature.clone(),
                author: author.clone(),
                at,
                created_by: current.as_ref().map_or(author, |current| &current.created_by).clone(),
            };
            store(txn, material, &mut totals, current.as_ref(), &new)?;
        }
    }
    if totals.count > ANNOTATIONS_MAX || totals.current_bytes > ANNOTATIONS_LEN_MAX {
        let limit = format!("{ANNOTATIONS_MAX} annotations or {} MiB of GeoJSON", ANNOTATIONS_LEN_MAX >> 20);
        return reject(
            Code::TooLarge,
            format!("{material} would have more than {limit}: upload them as a file instead"),
        );
    }
    prune_history(txn, material, &mut totals)?;
    txn.put::<AnnotationTotals>(material, &totals)?;
    wanted_hashes::want(txn, at, material)?;
    Ok(Outcome::Annotated { versions })
}

fn prune_history(
    txn: &mut StateTransaction<'_>,
    material: &MaterialId,
    totals: &mut AnnotationTotalsRecord,
) -> Result<(), StateError> {
    let mut oldest = Vec::new();
    for entry in txn.scan_records::<AnnotationHistory>(&key_encoding::material(material), None) {
        if totals.history_bytes <= ANNOTATION_HISTORY_LEN_MAX {
            break;
        }
        let (key, record) = entry?;
        totals.history_bytes -= record.feature_len();
        oldest.push(key);
    }
    oldest.iter().for_each(|key| txn.remove::<AnnotationHistory>(key));
    Ok(())
}

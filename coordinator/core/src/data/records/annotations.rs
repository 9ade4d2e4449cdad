//! Tables for annotations. Every key begins with the material.

use crate::data::encoding::{key_encoding, tables::table};
use microtome_proto::{MaterialId, Timestamp};
use serde::{Deserialize, Serialize};

/// One version of an annotation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnnotationRecord {
    pub id: String,
    pub version: u64,
    /// GeoJSON text. `None` marks a deletion, which other viewers have to learn of.
    pub feature: Option<String>,
    pub author: String,
    pub at: Timestamp,
    pub created_by: String,
}

impl AnnotationRecord {
    pub(crate) fn feature_len(&self) -> u64 {
        self.feature.as_ref().map_or(0, |feature| feature.len() as u64)
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnnotationTotalsRecord {
    /// The number of the last change.
    pub version: u64,
    /// Number of annotations, including deleted ones.
    pub count: u64,
    pub current_bytes: u64,
    pub history_bytes: u64,
}

fn encode_version((material, version): &(MaterialId, u64)) -> Vec<u8> {
    [key_encoding::material(material), version.to_be_bytes().to_vec()].concat()
}

fn decode_version(bytes: &[u8]) -> Option<(MaterialId, u64)> {
    let (material, version) = key_encoding::take_material(bytes)?;
    Some((material, u64::from_be_bytes(version.try_into().ok()?)))
}

table!(
    /// Current annotations by version.
    Annotations, b'(', (MaterialId, u64) => AnnotationRecord, |key| encode_version(key), |bytes| decode_version(bytes),
    deleted_with: Material,
    events: Yes, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: Yes,
);
table!(
    /// Earlier versions by the number of the change that replaced them.
    AnnotationHistory, b')', (MaterialId, u64) => AnnotationRecord,
    |key| encode_version(key), |bytes| decode_version(bytes),
    deleted_with: Material,
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: Yes,
);
table!(
    /// Index: the current version by annotation id.
    AnnotationsById, b'[', (MaterialId, String) => u64,
    |key| [key_encoding::material(&key.0), key.1.as_bytes().to_vec()].concat(),
    |bytes| {
        let (material, id) = key_encoding::take_material(bytes)?;
        Some((material, String::from_utf8(id.to_vec()).ok()?))
    },
    index_of: Annotations,
);
table!(
    AnnotationTotals, b']', MaterialId => AnnotationTotalsRecord,
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    index_of: Annotations,
);
table!(
    /// Deleted materials that still have annotations.
    AnnotationsToDelete, b'~', MaterialId => (),
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    deleted_with: Nothing("it goes when its work is done"),
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);

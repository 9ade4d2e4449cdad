//! Tables for what is known of the copies in archives, and for the work that waits there.

use crate::data::encoding::{key_encoding, tables::table};
use microtome_proto::{MaterialId, Timestamp, internal::ArchiveLayout};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveHealthRecord {
    /// How many of its locations were seen to hold copies.
    pub used_locations: usize,
    pub scrub: ScrubProgress,
    /// The restore after which the manifests were compared with the state.
    pub compared_after: Option<Timestamp>,
    /// The last copy that the comparison found of a material that the state lacks.
    pub unknown: Option<MaterialId>,
}

table!(
    /// By the archive's name.
    ArchiveHealth, b'8', String => ArchiveHealthRecord,
    |name| name.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    deleted_with: Nothing("newer observations replace it"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScrubProgress {
    /// What the scrubs have checked for. They start anew when it changes.
    pub layout: ArchiveLayout,
    /// See `ArchiveProbe::identified_at_s`. They also start anew when this changes.
    pub identified_at_s: i64,
    /// The start of the latest scrub.
    pub started_at: Option<Timestamp>,
    /// The material after which it goes on. `None` once it has ended.
    pub cursor: Option<MaterialId>,
    /// The end of the last complete scrub.
    pub ended_at: Option<Timestamp>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DamagedCopy {
    pub archive: String,
    pub cause: String,
}

table!(
    /// The archived copies that could not be repaired.
    DamagedCopies, b'9', MaterialId => DamagedCopy,
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    deleted_with: Nothing("it goes when the copy is repaired or deleted"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: No("it goes with the archived copy"),
);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveTask {
    pub archive: String,
    /// When to delete the copy. `None` if it or its description is to be written.
    pub delete_at: Option<Timestamp>,
}

table!(
    /// Pending work on archives. A deletion outlasts the material's record.
    ArchiveTasks, b'z', MaterialId => ArchiveTask,
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    deleted_with: Nothing("it goes when its work is done"),
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);

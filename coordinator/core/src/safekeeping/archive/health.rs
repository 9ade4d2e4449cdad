//! What is known of each archive's copies. It outlasts the leader, because a scrub can take weeks.

use crate::{
    materials::records::Materials,
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
        tables::table,
    },
    view_context::ClusterSnapshot,
};
use microtome_proto::{MaterialId, Timestamp, internal::ArchiveLayout};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Materials examined in one step of a search for an archive's copies.
const SCANNED_MAX: usize = 2_000;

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

/// One step of a search for the materials that have a copy in an archive.
pub enum NextCopy {
    Found { material: MaterialId, size: u64 },
    NoneUpTo(MaterialId),
    End,
}

pub fn next_copy(view: &dyn StateReader, archive: &str, after: Option<&MaterialId>) -> Result<NextCopy, StateError> {
    for (scanned, entry) in (1..).zip(view.scan_records::<Materials>(&[], after)) {
        let (material, record) = entry?;
        if record.verified_archive() == Some(archive) && !record.is_deleted() {
            return Ok(NextCopy::Found { material, size: record.size });
        }
        if scanned == SCANNED_MAX {
            return Ok(NextCopy::NoneUpTo(material));
        }
    }
    Ok(NextCopy::End)
}

impl ClusterSnapshot<'_> {
    /// Returns the archives that are configured or have copies.
    pub(crate) fn archives_in_use(&self) -> Result<BTreeMap<String, ArchiveHealthRecord>, StateError> {
        let probes = &self.observations.archive_transfers.probes;
        let mut archives: BTreeMap<_, _> =
            self.view.scan_records::<ArchiveHealth>(&[], None).collect::<Result<_, _>>()?;
        archives.retain(|name, health| health.used_locations > 0 || probes.contains_key(name));
        for name in probes.keys() {
            archives.entry(name.clone()).or_default();
        }
        Ok(archives)
    }

    /// Returns the archives that may have newer descriptions than a state that was restored at this time.
    pub(crate) fn unread_archives(&self, restored_at: Option<Timestamp>) -> Result<Vec<String>, StateError> {
        let archives = self.archives_in_use()?.into_iter();
        Ok(archives.filter(|(_, health)| health.compared_after != restored_at).map(|(name, _)| name).collect())
    }
}

//! What is known of each archive's copies. It outlasts the leader, because a scrub can take weeks.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            archives::{ArchiveHealth, ArchiveHealthRecord},
            materials::Materials,
        },
        state::reader::{StateReader, TableReader as _},
    },
    storage::nodes::snapshot::ClusterSnapshot,
};
use microtome_proto::{MaterialId, Timestamp};
use std::collections::BTreeMap;

/// Materials examined in one step of a search for an archive's copies.
const SCANNED_MAX: usize = 2_000;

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

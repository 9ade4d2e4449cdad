//! The archive status of a material in the API.

use crate::{
    data::records::materials::{ArchiveStage, MaterialRecord},
    storage::nodes::observations::Observations,
};
use microtome_proto::{
    MaterialId,
    archive::{ArchiveState, ArchiveStatus},
};

pub(crate) fn archive_status(
    id: &MaterialId,
    record: &MaterialRecord,
    observations: &Observations,
) -> Option<ArchiveStatus> {
    let copy = record.archive.as_ref().filter(|_| !record.is_deleted())?;
    let transfers = &observations.archive_transfers;
    let (state, percent) = match copy.stage {
        ArchiveStage::Archived => (ArchiveState::Archived, None),
        _ if record.is_only_in_archive() => {
            let clones = record
                .replicas
                .iter()
                .filter_map(|replica| observations.arrival(id, &replica.node, replica.generation));
            let restored = clones.map(|clone| clone.offset.min(record.size)).max().unwrap_or(0);
            (ArchiveState::Restoring, Some((restored * 100 / record.size.max(1)) as u8))
        }
        ArchiveStage::Copying { .. } => {
            (ArchiveState::Archiving, Some(transfers.percent.get(id).copied().unwrap_or(0)))
        }
        ArchiveStage::OnNodes if copy.is_verified => (ArchiveState::Restored, None),
        ArchiveStage::OnNodes => return None,
    };
    let failing = match state {
        ArchiveState::Archiving => transfers.task_errors.contains_key(id),
        ArchiveState::Restoring => transfers.restore_errors.contains_key(id),
        ArchiveState::Archived | ArchiveState::Restored => false,
    };
    Some(ArchiveStatus { name: copy.name.clone(), state, percent, failing })
}

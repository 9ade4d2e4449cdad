//! Applies the steps of archiving.

use crate::{
    changes::writing::{material::store_change, need::keep_on_nodes},
    data::{
        commands::{apply_error::ApplyResult, archive::ArchiveCommand, outcome::Outcome},
        encoding::stored_records::StateError,
        records::{
            archives::{ArchiveHealth, ArchiveHealthRecord, ArchiveTasks, DamagedCopies, DamagedCopy},
            materials::ArchiveStage,
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    safekeeping::archive::stages::{mark_verified, start},
    storage::materials::lookup::{require_material, require_stored},
};
use microtome_proto::Timestamp;

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &ArchiveCommand) -> ApplyResult {
    match command {
        ArchiveCommand::Start { material, archive } => {
            return store_change(start(txn, at, material, archive)?, txn, at);
        }
        ArchiveCommand::Verified { material, archive } => {
            return store_change(mark_verified(txn, at, material, archive)?, txn, at);
        }
        ArchiveCommand::Restore { material } => {
            require_material(txn, material)?;
            keep_on_nodes(txn, at, material)?;
        }
        ArchiveCommand::Deleted { material } => txn.remove::<ArchiveTasks>(material),
        ArchiveCommand::Described { material, version } => {
            let record = require_stored(txn, material)?;
            if record.description_version == *version && !matches!(record.archive_stage(), ArchiveStage::Copying { .. })
            {
                txn.remove::<ArchiveTasks>(material);
            }
        }
        ArchiveCommand::SetDamage { material, cause } => {
            match require_stored(txn, material)?.archive.zip(cause.clone()) {
                Some((copy, cause)) => {
                    txn.put::<DamagedCopies>(material, &DamagedCopy { archive: copy.name, cause })?;
                }
                None => txn.remove::<DamagedCopies>(material),
            }
        }
        ArchiveCommand::SetUsedLocations { archive, count } => {
            change_health(txn, archive, |health| health.used_locations = *count)?;
        }
        ArchiveCommand::SetScrub { archive, scrub } => {
            change_health(txn, archive, |health| health.scrub = scrub.clone())?;
        }
        ArchiveCommand::Compared { archive, restored_at, unknown } => change_health(txn, archive, |health| {
            (health.compared_after, health.unknown) = (Some(*restored_at), unknown.clone());
            // The copies of materials that were deleted after the backup are gone, which a new scrub finds.
            (health.scrub.started_at, health.scrub.cursor) = (None, None);
        })?,
    }
    Ok(Outcome::Done)
}

fn change_health(
    txn: &mut StateTransaction<'_>,
    archive: &String,
    change: impl FnOnce(&mut ArchiveHealthRecord),
) -> Result<(), StateError> {
    let mut health = txn.get_record::<ArchiveHealth>(archive)?.unwrap_or_default();
    change(&mut health);
    txn.put::<ArchiveHealth>(archive, &health)
}

//! Files whose materials were deleted, and which scans therefore leave out.

use crate::{
    changes::trash::undo::undo_one,
    data::{
        commands::apply_error::{ApplyError, reject},
        encoding::stored_records::StateError,
        records::{
            materials::{MaterialRecord, Materials},
            sources::SourceFiles,
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::{listing::runs_on::runs_on, sources::work::has_handwork},
    safekeeping::audit::{events::AuditEvent, log::append_automatic},
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{
    MaterialId, Timestamp,
    internal::sources::{KnownFile, shown_path},
    source::SourceFileState,
};

/// Has these deleted files listed again. A new material would end the undo, so one with work returns from the trash.
pub(super) fn list_again(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    space: &str,
    deleted: Vec<KnownFile>,
) -> Result<(), ApplyError> {
    for file in deleted {
        let Some(record) = kept_with_work(txn, &file.material)? else {
            txn.remove::<SourceFiles>(&(space.to_owned(), file.material));
            continue;
        };
        if file.state != SourceFileState::Present {
            continue;
        }
        match undo_one(txn, at, &file.material, &record) {
            Err(ApplyError::Rejected(code, reason)) => {
                let path = shown_path(&file.item.path);
                return reject(code, format!("{path} has work in the trash, and cannot return: {reason}"));
            }
            undone => undone?,
        }
        append_automatic(txn, at, AuditEvent::new("restore_material", &file.material))?;
    }
    Ok(())
}

fn kept_with_work(txn: &StateTransaction<'_>, id: &MaterialId) -> Result<Option<MaterialRecord>, StateError> {
    let Some(record) = txn.get_record::<Materials>(id)? else { return Ok(None) };
    if meta(txn)?.protocol() < since::FINDINGS || record.removal().is_none() {
        return Ok(None);
    }
    let has_work = has_handwork(txn, id, &record)? || !runs_on(txn, id)?.is_empty();
    Ok(has_work.then_some(record))
}

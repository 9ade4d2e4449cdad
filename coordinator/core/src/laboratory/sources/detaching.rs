//! Detaches a source.

use crate::data::{
    commands::apply_error::{ApplyError, reject},
    encoding::{key_encoding, stored_records::StateError},
    records::sources::{ScanNotes, SourceFiles, SourceQuestions, Sources},
    state::{
        reader::{StateReader, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{Code, internal::sources::KnownFile};

pub(crate) fn deleted_files(view: &dyn StateReader, space: &str) -> Result<Vec<KnownFile>, StateError> {
    let mut deleted = Vec::new();
    for entry in view.scan_records::<SourceFiles>(&key_encoding::text(space), None) {
        deleted.extend(entry?.1);
    }
    Ok(deleted)
}

/// Removes the source of a space that is being deleted.
pub(crate) fn remove(txn: &mut StateTransaction<'_>, space: &String) -> Result<(), ApplyError> {
    if txn.get_record::<Sources>(space)?.is_none() {
        return Ok(());
    }
    for file in deleted_files(txn, space)? {
        txn.remove::<SourceFiles>(&(space.clone(), file.material));
    }
    for key in txn.scan_keys::<ScanNotes>(&key_encoding::text(space), None).collect::<Result<Vec<_>, _>>()? {
        txn.remove::<ScanNotes>(&key);
    }
    for key in txn.scan_keys::<SourceQuestions>(&key_encoding::text(space), None).collect::<Result<Vec<_>, _>>()? {
        txn.remove::<SourceQuestions>(&key);
    }
    if let Some((_, id)) = txn.scan_keys::<SourceFiles>(&key_encoding::text(space), None).next().transpose()? {
        return reject(
            Code::Conflict,
            format!("{id} in a case comes from the source of '{space}': delete it, or keep the space"),
        );
    }
    txn.remove::<Sources>(space);
    Ok(())
}

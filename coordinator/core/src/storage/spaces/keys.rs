//! Frees the key of a file that has left it.

use crate::data::{
    encoding::stored_records::StateError,
    records::{materials::MaterialRecord, space_files::FilesByKey},
    state::{reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::MaterialId;

/// Releases the key of a deleted material.
pub(crate) fn release_key(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    before: &MaterialRecord,
) -> Result<(), StateError> {
    let (Some(space), Some(key)) = (&before.spec.terms.space, &before.spec.terms.key) else { return Ok(()) };
    let location = (space.clone(), key.clone());
    if txn.get_record::<FilesByKey>(&location)?.as_ref() == Some(id) {
        txn.remove::<FilesByKey>(&location);
    }
    Ok(())
}

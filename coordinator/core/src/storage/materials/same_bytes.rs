//! Finds further uploads of a file, in all cases and spaces.

use crate::data::{
    encoding::{key_encoding, stored_records::StateError},
    records::{materials::Materials, space_files::MaterialsByHash, spaces::Spaces, tombstones::DeletedMaterials},
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::MaterialId;
use std::collections::BTreeSet;

/// Returns the hash by which a file's copies are found, also for a while after its deletion.
///
/// Empty files and results are equal by chance, and so have none.
pub(crate) fn hash_of(view: &dyn StateReader, id: &MaterialId) -> Result<Option<String>, StateError> {
    match view.get_record::<Materials>(id)? {
        Some(file) => Ok(file.blake3.filter(|_| file.size > 0 && file.origin.is_none())),
        None => Ok(view.get_record::<DeletedMaterials>(id)?.and_then(|deleted| deleted.blake3)),
    }
}

/// Returns the files that are not deleted and have one of these hashes.
pub(crate) fn same_bytes(
    view: &dyn StateReader,
    hashes: &BTreeSet<String>,
) -> Result<BTreeSet<MaterialId>, StateError> {
    let mut spaces = view.scan_keys::<Spaces>(&[], None).collect::<Result<Vec<_>, _>>()?;
    spaces.push(String::new());
    let mut copies = BTreeSet::new();
    for hash in hashes {
        for space in &spaces {
            for key in view.scan_keys::<MaterialsByHash>(&key_encoding::texts(space, hash), None) {
                let (_, _, id) = key?;
                // A deleted file does not say whether it was a result.
                if hash_of(view, &id)?.is_some() {
                    copies.insert(id);
                }
            }
        }
    }
    Ok(copies)
}

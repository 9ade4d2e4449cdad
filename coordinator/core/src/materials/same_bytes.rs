//! Finds further uploads of a file, in all cases and spaces.

use super::records::MaterialRecord;
use crate::{
    spaces::records::{MaterialsByHash, Spaces},
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
    },
};
use microtome_proto::MaterialId;
use std::collections::BTreeSet;

/// Includes the files themselves. Empty files and results are equal by chance, and so have no copies.
pub(crate) fn same_bytes<'a>(
    view: &dyn StateReader,
    files: impl IntoIterator<Item = &'a MaterialRecord>,
) -> Result<BTreeSet<MaterialId>, StateError> {
    let mut spaces = view.scan_keys::<Spaces>(&[], None).collect::<Result<Vec<_>, _>>()?;
    spaces.push(String::new());
    let mut copies = BTreeSet::new();
    for file in files.into_iter().filter(|file| file.size > 0 && file.origin.is_none()) {
        let Some(hash) = &file.blake3 else { continue };
        for space in &spaces {
            for key in view.scan_keys::<MaterialsByHash>(&key_encoding::texts(space, hash), None) {
                copies.insert(key?.2);
            }
        }
    }
    Ok(copies)
}

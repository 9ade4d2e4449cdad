//! Finds a file by an id or a part that it has had, and what has taken its place.

use crate::data::{
    encoding::{
        key_encoding,
        stored_records::{StateError, Table as _, decode_record},
    },
    records::{
        arrivals::{Departures, FormerIds, SlideParts},
        materials::{Found, Materials, arrival::Address},
    },
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{MaterialId, material::Owner};
use unicode_normalization::UnicodeNormalization as _;

/// Returns the file that an id now stands for, if it is that of a repeat, or of a predecessor that no hold has kept.
pub fn successor(view: &dyn StateReader, former: &MaterialId) -> Result<Option<Found>, StateError> {
    let Some(id) = view.get_record::<FormerIds>(former)? else { return Ok(None) };
    if let Some(own) = view.get_record::<Materials>(former)?
        && own.is_complete_upload()
        && !own.is_trashed()
    {
        return Ok(None);
    }
    Ok(view.get_record::<Materials>(&id)?.map(|record| (id, record)))
}

/// Returns the id of a repeat's original, and any other id as it is.
pub fn original_id(view: &dyn StateReader, id: &MaterialId) -> Result<MaterialId, StateError> {
    match successor(view, id)? {
        Some((original, record)) if record.spec.lineage.repeats.contains(id) => Ok(original),
        _ => Ok(id.clone()),
    }
}

/// Iterates in key order over the sender's files that have left keys with this prefix, from `first_key` on.
pub fn departed(
    view: &dyn StateReader,
    sender: Option<&Owner>,
    space: &str,
    prefix: &str,
    first_key: &str,
) -> impl Iterator<Item = Result<Found, StateError>> {
    let stored = |key| [vec![Departures::TAG], Address::in_space(space, key).departure_prefix(sender)].concat();
    let read = move |(key, bytes): (Vec<u8>, Vec<u8>)| {
        let id = decode_record::<Departures>(&key, &bytes)?;
        Ok(view.get_record::<Materials>(&id)?.map(|record| (id, record)))
    };
    view.scan(&stored(prefix), Some(&stored(first_key))).filter_map(move |entry| entry.and_then(read).transpose())
}

/// Returns the slide that has a file or folder at this path of a space, and the path in its archive.
pub fn slide_with_part(
    view: &dyn StateReader,
    space: &str,
    path: &str,
) -> Result<Option<(MaterialId, String)>, StateError> {
    for end in [path.len()].into_iter().chain(path.rmatch_indices('/').map(|(slash, _)| slash)) {
        if let Some(entry) =
            view.scan_records::<SlideParts>(&key_encoding::texts(space, &path[..end].nfc().to_string()), None).last()
        {
            let ((_, _, id), part) = entry?;
            return Ok(Some((id, format!("{part}{}", &path[end..]))));
        }
    }
    Ok(None)
}

//! Lists the files of a case or a space, a part at a time.

use crate::data::{
    encoding::{
        key_encoding,
        stored_records::{StateError, Table},
    },
    records::{
        cases::MaterialsByCase, deletions::KeptInPlace, holds::ClaimedFiles, materials::holds::Reached,
        space_files::MaterialsBySpace, spaces::CaseOrSpace,
    },
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::MaterialId;

/// Number of files that one step reaches through each index.
pub(crate) const STEP: usize = 500;

type Step = (Vec<MaterialId>, Option<Reached>);

pub(crate) fn files_after(view: &dyn StateReader, place: &CaseOrSpace, reached: &Reached) -> Result<Step, StateError> {
    Ok(match reached {
        Reached::InPlace(after) => {
            let entries = files_in(view, place, *after, STEP)?;
            let next = entries.get(STEP - 1).map_or(Reached::Kept(None), |(last, _)| Reached::InPlace(Some(*last)));
            (entries.into_iter().map(|(_, id)| id).collect(), Some(next))
        }
        Reached::Kept(after) => {
            let files = indexed::<KeptInPlace>(view, place, after.as_ref())?;
            let next = files.get(STEP - 1).map_or(Reached::Claimed(None), |last| Reached::Kept(Some(last.clone())));
            (files, Some(next))
        }
        Reached::Claimed(after) => {
            let files = indexed::<ClaimedFiles>(view, place, after.as_ref())?;
            let next = files.get(STEP - 1).map(|last| Reached::Claimed(Some(last.clone())));
            (files, next)
        }
    })
}

/// Returns up to `count` files of a place with their sequence numbers, the newest first.
pub(crate) fn files_in(
    view: &dyn StateReader,
    place: &CaseOrSpace,
    after: Option<u64>,
    count: usize,
) -> Result<Vec<(u64, MaterialId)>, StateError> {
    match place {
        CaseOrSpace::Case(id) => {
            let after = after.map(|sequence| (id.clone(), sequence));
            let prefix = key_encoding::numbered(id.as_str());
            let entries = view.scan_records::<MaterialsByCase>(&prefix, after.as_ref());
            entries.take(count).map(|entry| entry.map(|((_, sequence), file)| (sequence, file))).collect()
        }
        CaseOrSpace::Space(name) => {
            let after = after.map(|sequence| (name.clone(), sequence));
            let prefix = key_encoding::text(name);
            let entries = view.scan_records::<MaterialsBySpace>(&prefix, after.as_ref());
            entries.take(count).map(|entry| entry.map(|((_, sequence), file)| (sequence, file))).collect()
        }
    }
}

fn indexed<T: Table<Key = (CaseOrSpace, MaterialId)>>(
    view: &dyn StateReader,
    place: &CaseOrSpace,
    after: Option<&MaterialId>,
) -> Result<Vec<MaterialId>, StateError> {
    let after = after.map(|id| (place.clone(), id.clone()));
    view.scan_keys::<T>(&place.encode(), after.as_ref()).take(STEP).map(|key| Ok(key?.1)).collect()
}

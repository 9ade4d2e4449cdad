//! Finds the runs that have read a file.

use crate::data::{
    encoding::{key_encoding, stored_records::StateError},
    records::{
        listing::{InScope, ListScope},
        materials::MaterialRecord,
        runs::{RunRecord, Runs},
    },
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{MaterialId, RunId};
use unicode_normalization::UnicodeNormalization as _;

pub(crate) fn runs_on(view: &dyn StateReader, id: &MaterialId) -> Result<Vec<RunId>, StateError> {
    Ok([runs_in(view, ListScope::RunsOn(id))?, runs_in(view, ListScope::RunsAlsoOn(id))?].concat())
}

/// Returns the runs on a folder that had this file while they ran.
pub(crate) fn runs_on_folder_of(
    view: &dyn StateReader,
    file: &MaterialRecord,
) -> Result<Vec<(RunId, RunRecord)>, StateError> {
    let (Some(space), Some(key), true) = (&file.spec.terms.space, &file.spec.terms.key, file.is_complete()) else {
        return Ok(Vec::new());
    };
    if view.scan_keys::<InScope>(ListScope::RunsOnFolder(space, "").text().as_bytes(), None).next().is_none() {
        return Ok(Vec::new());
    }
    let (key, mut runs): (String, _) = (key.nfc().collect(), Vec::new());
    for end in key.char_indices().map(|(at, _)| at).chain([key.len()]) {
        for id in runs_in(view, ListScope::RunsOnFolder(space, &key[..end]))? {
            let had_file = |run: &RunRecord| {
                run.started_at.is_some_and(|start| file.left_key_at.is_none_or(|left| start <= left))
                    && run.ended_at.is_none_or(|end| file.created_at <= end)
            };
            runs.extend(view.get_record::<Runs>(&id)?.filter(had_file).map(|run| (id, run)));
        }
    }
    Ok(runs)
}

fn runs_in(view: &dyn StateReader, scope: ListScope<'_>) -> Result<Vec<RunId>, StateError> {
    let prefix = key_encoding::text(&scope.text());
    view.scan_records::<InScope>(&prefix, None)
        .filter_map(|entry| entry.map(|(_, id)| id.parse().ok()).transpose())
        .collect()
}

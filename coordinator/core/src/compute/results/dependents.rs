//! Finds the runs that have read a file, and the results that are derived from it.

use crate::{
    listing::records::{InScope, ListScope},
    materials::records::{MaterialRecord, Materials},
    runs::records::{RunRecord, Runs},
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
    },
};
use microtome_proto::{MaterialId, RunId, Timestamp, run::ResultCounts};
use std::collections::{BTreeMap, BTreeSet};
use unicode_normalization::UnicodeNormalization as _;

/// The runs and results that are derived from a file, also through other results.
#[derive(Default)]
pub struct Dependents {
    /// The runs whose results are not published. A run comes after those that made its inputs.
    pub(crate) runs: Vec<(RunId, RunRecord)>,
    /// Their outputs, unless deleted or published.
    pub(crate) files: BTreeMap<MaterialId, MaterialRecord>,
    published: usize,
}

impl Dependents {
    pub fn of(view: &dyn StateReader, id: &MaterialId, record: &MaterialRecord) -> Result<Self, StateError> {
        Self::find(view, id, record, MaterialRecord::is_deleted)
    }

    /// Also finds the deleted results that the trash keeps.
    pub(crate) fn with_kept(
        view: &dyn StateReader,
        id: &MaterialId,
        record: &MaterialRecord,
    ) -> Result<Self, StateError> {
        Self::find(view, id, record, MaterialRecord::is_deleted_for_good)
    }

    fn find(
        view: &dyn StateReader,
        id: &MaterialId,
        record: &MaterialRecord,
        is_gone: fn(&MaterialRecord) -> bool,
    ) -> Result<Self, StateError> {
        let (mut found, mut visited) = (Self::default(), BTreeSet::new());
        let mut runs = runs_on(view, id)?;
        runs.extend(runs_on_folder_of(view, record)?.into_iter().map(|(run, _)| run));
        while let Some(id) = runs.pop() {
            if !visited.insert(id.clone()) {
                continue;
            }
            let Some(run) = view.get_record::<Runs>(&id)? else { continue };
            for output in &run.outputs {
                match view.get_record::<Materials>(&output.material)?.filter(|file| !is_gone(file)) {
                    Some(file) if file.is_published() || !run.has_dependent_results() => found.published += 1,
                    file => {
                        runs.extend(runs_on(view, &output.material)?);
                        found.files.extend(file.map(|file| (output.material.clone(), file)));
                    }
                }
            }
            found.runs.extend(run.has_dependent_results().then_some((id, run)));
        }
        found.runs.sort_by_cached_key(|(id, _)| key_encoding::run(id));
        Ok(found)
    }

    pub fn counts(&self, at: Timestamp) -> ResultCounts {
        let held = self.files.values().filter(|file| file.hold_reason(at).is_some()).count();
        ResultCounts { removed: self.files.len() - held, kept: self.published + held }
    }
}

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

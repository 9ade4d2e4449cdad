//! Finds the results that are derived from a file.

use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            materials::{MaterialRecord, Materials},
            runs::{RunRecord, Runs},
        },
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::listing::runs_on::{runs_on, runs_on_folder_of},
};
use microtome_proto::{MaterialId, RunId, Timestamp, run::ResultCounts};
use std::collections::{BTreeMap, BTreeSet};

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

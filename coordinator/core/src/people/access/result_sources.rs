//! Finds the places of the files that a result is derived from.

use crate::data::{
    encoding::stored_records::StateError,
    records::{
        materials::{MaterialRecord, Materials},
        place::Place,
        runs::{DeletedInputs, Derivation, RunRecord, Runs},
    },
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{MaterialId, material::Owner};
use std::collections::BTreeSet;

/// Where an input that is no result itself is, or was.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Source {
    File(Place),
    /// A folder of this space.
    Folder(String),
}

impl Source {
    pub(crate) fn space(&self) -> Option<&str> {
        match self {
            Self::File(place) => place.space.as_deref(),
            Self::Folder(space) => Some(space),
        }
    }

    /// Stands for a source whose place is unknown: one that only `owner` and administrators read.
    fn private_to(owner: Option<&Owner>) -> Self {
        Self::File(Place { case: None, space: None, owner: owner.cloned() })
    }
}

pub(crate) fn derivation(
    view: &dyn StateReader,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<Derivation, StateError> {
    let Some(origin) = record.origin.as_ref().filter(|_| !record.is_published()) else {
        return Ok(Derivation::Independent);
    };
    let has_made =
        |run: &RunRecord| run.created_materials.contains(id) || run.outputs.iter().any(|output| output.material == *id);
    Ok(match view.get_record::<Runs>(&origin.run)?.filter(has_made) {
        Some(run) if run.has_dependent_results() => Derivation::ResultOf(origin.run.clone()),
        Some(_) => Derivation::Independent,
        None => Derivation::Unknown,
    })
}

pub(crate) fn of_file(
    view: &dyn StateReader,
    place: Place,
    derivation: Derivation,
) -> Result<BTreeSet<Source>, StateError> {
    SourceSearch { files: vec![(place, derivation)], ..SourceSearch::default() }.finish(view)
}

pub(crate) fn of_run(view: &dyn StateReader, run: &RunRecord) -> Result<BTreeSet<Source>, StateError> {
    let mut search = SourceSearch::default();
    search.add_inputs(view, run, None)?;
    search.finish(view)
}

#[derive(Default)]
struct SourceSearch {
    files: Vec<(Place, Derivation)>,
    found: BTreeSet<Source>,
}

impl SourceSearch {
    fn finish(mut self, view: &dyn StateReader) -> Result<BTreeSet<Source>, StateError> {
        let mut visited = BTreeSet::new();
        while let Some((place, derivation)) = self.files.pop() {
            match derivation {
                Derivation::Independent => self.found.extend([Source::File(place)]),
                Derivation::ResultOf(run) if !visited.insert(run.clone()) => {}
                Derivation::ResultOf(run) if let Some(run) = view.get_record::<Runs>(&run)? => {
                    self.add_inputs(view, &run, Some(&place))?;
                }
                Derivation::ResultOf(_) | Derivation::Unknown => self.found.extend([Source::private_to(None)]),
            }
        }
        Ok(self.found)
    }

    fn add_inputs(
        &mut self,
        view: &dyn StateReader,
        run: &RunRecord,
        results: Option<&Place>,
    ) -> Result<(), StateError> {
        self.found.extend(run.options.input_folder.iter().map(|folder| Source::Folder(folder.space.clone())));
        for (index, id) in run.inputs.iter().chain(&run.moved_inputs).enumerate() {
            if let Some(input) = view.get_record::<Materials>(id)?
                && !input.is_set_aside()
            {
                self.files.push((Place::of(&input), derivation(view, id, &input)?));
            } else if let Some(input) = view.get_record::<DeletedInputs>(id)? {
                self.files.push(input);
            } else {
                // Deleted before protocol 8. Results are stored where the first input was.
                let known = results.filter(|_| index == 0).cloned();
                self.found.insert(known.map_or_else(|| Source::private_to(run.owner.as_ref()), Source::File));
            }
        }
        Ok(())
    }
}

//! Finds all that an erasure takes, and the holds that forbid it.

use crate::{
    compute::results::dependents::Dependents,
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            arrivals::FormerIds,
            cases::{Cases, MaterialsByCase},
            cluster::Meta,
            deletions::KeptCases,
            holds::PlaceHolds,
            materials::{MaterialRecord, Materials},
            runs::{DeletedInputs, Derivation},
            spaces::CaseOrSpace,
            tombstones::DeletedMaterials,
        },
        state::{
            pagination::PresentError,
            reader::{StateReader, TableReader as _},
        },
    },
    storage::trash::kept_cases::kept_files,
};
use microtome_proto::{CaseId, Code, MaterialId, Problem, TeamId, Timestamp, erasure::Erase};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub struct Scope {
    /// With their numbers.
    pub cases: BTreeMap<CaseId, String>,
    pub(super) teams: BTreeSet<TeamId>,
    /// Without the results that follow them. One that was deleted for good before may have no record.
    pub files: BTreeMap<MaterialId, Option<MaterialRecord>>,
    pub results: BTreeMap<MaterialId, MaterialRecord>,
    pub held: BTreeSet<String>,
    /// `None` for a case that was deleted for good before.
    cases_created_at: Vec<Option<Timestamp>>,
}

impl Scope {
    pub fn of(view: &dyn StateReader, wanted: &Erase, at: Timestamp) -> Result<Self, PresentError> {
        let mut scope = Self::default();
        let mut ids = Vec::new();
        for id in &wanted.materials {
            ids.push(require_file(view, id)?);
        }
        for case in &wanted.cases {
            scope.add_case(view, case, at)?;
            ids.extend(files_of(view, case)?);
        }
        ids.extend(deleted_inputs_of(view, &wanted.cases)?);
        while let Some(id) = ids.pop() {
            if scope.files.contains_key(&id) {
                continue;
            }
            let file = view.get_record::<Materials>(&id)?;
            if let Some(file) = &file {
                ids.extend_from_slice(&file.spec.lineage.predecessors);
                scope.results.extend(Dependents::with_kept(view, &id, file)?.files);
            }
            scope.files.insert(id, file);
        }
        scope.files.retain(|id, _| !scope.results.contains_key(id));
        let held: Vec<_> = scope.records().filter_map(|(_, file)| file.hold_reason(at)).collect();
        scope.held.extend(held);
        Ok(scope)
    }

    fn add_case(&mut self, view: &dyn StateReader, id: &CaseId, at: Timestamp) -> Result<(), PresentError> {
        let case = view.get_record::<Cases>(id)?.or(view.get_record::<KeptCases>(id)?.map(|kept| kept.case));
        let issued = view.get_record::<Meta>(&())?.unwrap_or_default().case_last;
        let number = id.as_str().rsplit('-').next().and_then(|number| number.parse::<u64>().ok());
        if case.is_none() && number.is_none_or(|number| number > issued) {
            return Err(missing(format!("there has never been a case {id}")));
        }
        let hold = view.get_record::<PlaceHolds>(&CaseOrSpace::Case(id.clone()))?;
        if let Some(case) = &case
            && hold.is_some_and(|hold| hold.is_in_force(at))
        {
            self.held.insert(format!("the case {} is held", case.name));
        }
        self.cases_created_at.push(case.as_ref().map(|case| case.created_at));
        self.teams.extend(case.as_ref().map(|case| case.team.clone()));
        self.cases.insert(id.clone(), case.map_or_else(|| id.to_string(), |case| case.name));
        Ok(())
    }

    /// The files and results that still have a record.
    pub fn records(&self) -> impl Iterator<Item = (&MaterialId, &MaterialRecord)> {
        self.files.iter().filter_map(|(id, file)| Some((id, file.as_ref()?))).chain(&self.results)
    }

    /// Returns a time before which no disk had any of it. What has no record any more may be of any age.
    pub fn began_at(&self) -> Option<Timestamp> {
        let files = self.files.values().map(Option::as_ref).chain(self.results.values().map(Some));
        let times = files.map(|file| file.map(|file| file.created_at)).chain(self.cases_created_at.iter().copied());
        times.map(|time| time.unwrap_or(Timestamp::from_millis(0))).min()
    }

    pub(super) fn has(&self, id: &MaterialId) -> bool {
        self.files.contains_key(id) || self.results.contains_key(id)
    }
}

/// Returns the id that a file has now.
fn require_file(view: &dyn StateReader, id: &MaterialId) -> Result<MaterialId, PresentError> {
    if let Some(present) = view.get_record::<FormerIds>(id)? {
        return Ok(present);
    }
    if view.get_record::<Materials>(id)?.is_none()
        && view.get_record::<DeletedMaterials>(id)?.is_none()
        && view.get_record::<DeletedInputs>(id)?.is_none()
    {
        return Err(missing(format!("there is no material {id}, and nothing is left of one")));
    }
    Ok(id.clone())
}

fn files_of(view: &dyn StateReader, case: &CaseId) -> Result<Vec<MaterialId>, StateError> {
    let mut ids = Vec::new();
    for entry in view.scan_records::<MaterialsByCase>(&key_encoding::numbered(case.as_str()), None) {
        ids.push(entry?.1);
    }
    ids.extend(kept_files(view, case)?);
    Ok(ids)
}

/// Returns the analysed files that were deleted from the cases earlier, because their runs still name them.
fn deleted_inputs_of(view: &dyn StateReader, cases: &[CaseId]) -> Result<Vec<MaterialId>, StateError> {
    let cases = BTreeSet::from_iter(cases);
    let mut ids = Vec::new();
    if cases.is_empty() {
        return Ok(ids);
    }
    for entry in view.scan_records::<DeletedInputs>(&[], None) {
        let (id, (place, derivation)) = entry?;
        if derivation == Derivation::Independent && place.case.is_some_and(|case| cases.contains(&case)) {
            ids.push(id);
        }
    }
    Ok(ids)
}

fn missing(detail: String) -> PresentError {
    PresentError::Query(Box::new(Problem::new(Code::NotFound, detail)))
}

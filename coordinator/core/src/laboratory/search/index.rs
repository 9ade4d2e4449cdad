//! The searchable fields of all materials and cases.

use super::{material_group::MaterialGroup, patients::mark_of_announced, searched_fields::SearchedFields};
use crate::{
    data::{
        encoding::stored_records::{StateError, Table as _, decode_record, stored_key},
        records::{
            annotations::AnnotationTotals,
            cases::{CaseRecord, Cases},
            intake::{Announcements, IntakeRules},
            materials::{Materials, MaterialsByAge},
            place::Place,
            runs::Runs,
        },
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::cases::spelling::search_form,
};
use indexmap::{IndexMap, IndexSet};
use microtome_proto::{
    CaseId, MaterialId, TeamId, Timestamp, case_number::number_key, material::Owner, pipeline::DATABASES,
    search::MaterialKind,
};
use std::collections::{BTreeMap, BTreeSet};

/// The tables whose changes the index follows. A material that is gone has its sequence number only in the key of the last.
pub const SOURCE_TABLES: [u8; 7] = [
    Cases::TAG,
    IntakeRules::TAG,
    Announcements::TAG,
    Materials::TAG,
    Runs::TAG,
    MaterialsByAge::TAG,
    AnnotationTotals::TAG,
];
/// Consecutive materials share an entry of [`SearchIndex::by_material`].
const STRETCH_LEN: u64 = 32;
const NO_GROUP: u32 = u32::MAX;

#[derive(Default)]
pub struct SearchIndex {
    pub(super) groups: Vec<IndexedGroup>,
    /// Positions in `groups`, by case and sender.
    by_place: BTreeMap<(Option<usize>, usize), usize>,
    by_material: BTreeMap<u64, [u32; STRETCH_LEN as usize]>,
    /// The group that has grown last.
    growing: Option<(Place, usize)>,
    /// For the results of runs with one input, that input.
    sole_inputs: IndexMap<u64, u64>,
    /// Deleted ones keep their position.
    pub(super) cases: IndexMap<CaseId, Option<IndexedCase>>,
    /// Numbered, so that a search asks about each only once.
    pub(super) senders: IndexSet<(Option<String>, Option<Owner>)>,
    pub(super) teams: IndexSet<TeamId>,
    pub(super) creators: IndexSet<String>,
    /// The marks of all patients so far. Other words cost no search for one.
    pub(crate) patients: BTreeSet<String>,
    /// Counts the changes that can reach the results of any file.
    pub(super) results_epoch: u64,
}

pub(crate) struct IndexedGroup {
    pub(crate) members: MaterialGroup,
    pub(crate) case: Option<usize>,
    /// Its space and owner.
    pub(super) sender: usize,
}

pub(crate) struct IndexedCase {
    /// Its name and description are folded.
    pub(crate) folded: Box<CaseRecord>,
    pub(crate) number_key: String,
    /// The mark of its announced patient, or empty.
    pub(crate) patient: String,
    pub(super) team: usize,
    pub(super) creator: usize,
}

impl SearchIndex {
    /// Takes over a stored record of one of the [`SOURCE_TABLES`], or its removal.
    pub fn update(&mut self, view: &dyn StateReader, key: &[u8], record: Option<&[u8]>) -> Result<(), StateError> {
        match (key, record) {
            ([Materials::TAG, ..], Some(bytes)) => {
                let fields = SearchedFields::decode(key, bytes)?;
                let is_database = fields.place.space.as_deref() == Some(DATABASES);
                self.results_epoch += u64::from(is_database || self.is_in_databases(fields.material.sequence));
                self.update_materials(vec![fields]);
            }
            ([MaterialsByAge::TAG, rest @ ..], None) => {
                if let Some(sequence) = MaterialsByAge::decode(rest) {
                    self.results_epoch += u64::from(self.is_in_databases(sequence));
                    self.regroup(sequence, NO_GROUP);
                }
            }
            ([Runs::TAG, ..], Some(bytes)) => {
                let run = decode_record::<Runs>(key, bytes)?;
                for input in &run.inputs {
                    self.forget_results_of(view, input)?;
                }
                if let ([input], None) = (&run.inputs[..], &run.options.input_folder)
                    && let Some(input) = sequence_of(view, input)?
                {
                    for output in &run.outputs {
                        self.sole_inputs.extend(sequence_of(view, &output.material)?.map(|output| (output, input)));
                    }
                }
            }
            ([Runs::TAG, ..], None) => self.results_epoch += 1,
            ([AnnotationTotals::TAG, rest @ ..], _) => {
                if let Some(slide) = AnnotationTotals::decode(rest) {
                    self.forget_results_of(view, &slide)?;
                }
            }
            // Rules and announcements tell a slide's stain.
            ([IntakeRules::TAG, ..], _) => {
                for group in self.groups.iter_mut().filter(|group| group.case.is_some()) {
                    group.members.forget_rows();
                }
            }
            ([Announcements::TAG, rest @ ..], _) => self.update_case(view, Announcements::decode(rest))?,
            ([Cases::TAG, rest @ ..], _) => self.update_case(view, Cases::decode(rest))?,
            _ => {}
        }
        Ok(())
    }

    fn group_with(&self, sequence: u64) -> Option<&IndexedGroup> {
        let stretch = self.by_material.get(&(sequence / STRETCH_LEN))?;
        self.groups.get(stretch[(sequence % STRETCH_LEN) as usize] as usize)
    }

    fn is_in_databases(&self, sequence: u64) -> bool {
        self.group_with(sequence).is_some_and(|group| self.senders[group.sender].0.as_deref() == Some(DATABASES))
    }

    fn forget_results_of(&self, view: &dyn StateReader, id: &MaterialId) -> Result<(), StateError> {
        // An index that is being built has no groups yet, and need not look.
        if !self.groups.is_empty()
            && let Some(sequence) = sequence_of(view, id)?
            && let Some(group) = self.group_with(sequence)
        {
            group.members.forget_results(sequence);
        }
        Ok(())
    }

    fn update_case(&mut self, view: &dyn StateReader, id: Option<CaseId>) -> Result<(), StateError> {
        let Some(id) = id else { return Ok(()) };
        self.forget_rows_of(&id);
        let patient = view.get_record::<Announcements>(&id)?.as_ref().and_then(mark_of_announced);
        self.patients.extend(patient.clone());
        let case = view.get_record::<Cases>(&id)?.filter(|case| case.deleted_at.is_none()).map(|case| IndexedCase {
            team: self.teams.insert_full(case.team.clone()).0,
            creator: self.creators.insert_full(case.created_by.clone()).0,
            number_key: number_key(&case.name),
            patient: patient.unwrap_or_default(),
            folded: Box::new(CaseRecord {
                name: search_form(&case.name),
                description: search_form(&case.description),
                ..case
            }),
        });
        self.cases.insert(id, case);
        Ok(())
    }

    fn forget_rows_of(&mut self, id: &CaseId) {
        if let Some(case) = self.cases.get_index_of(id) {
            for (_, group) in self.by_place.range((Some(case), 0)..(Some(case + 1), 0)) {
                self.groups[*group].members.forget_rows();
            }
        }
    }

    pub fn update_materials(&mut self, mut materials: Vec<SearchedFields>) {
        materials.sort_by_cached_key(|fields| fields.material.sequence);
        for SearchedFields { material, place, mut text, patient, is_listed } in materials {
            if let Some(mark) = patient {
                text = format!("{text}\n{mark}");
                self.patients.insert(mark);
            }
            let group = is_listed.then(|| self.group_of(place));
            self.regroup(material.sequence, group.map_or(NO_GROUP, |group| group as u32));
            if let Some(group) = group {
                self.groups[group].members.insert(material, &text);
            }
        }
    }

    /// Takes a material out of its group, and records its next one.
    fn regroup(&mut self, sequence: u64, group: u32) {
        let stretch = self.by_material.entry(sequence / STRETCH_LEN).or_insert([NO_GROUP; _]);
        let old = std::mem::replace(&mut stretch[(sequence % STRETCH_LEN) as usize], group);
        if let Some(old) = self.groups.get_mut(old as usize) {
            old.members.remove(sequence);
        }
        if group == NO_GROUP {
            self.sole_inputs.swap_remove(&sequence);
            if stretch.iter().all(|group| *group == NO_GROUP) {
                self.by_material.remove(&(sequence / STRETCH_LEN));
            }
        }
    }

    fn group_of(&mut self, place: Place) -> usize {
        match &self.growing {
            Some((last, group)) if *last == place => return *group,
            Some((_, group)) => self.groups[*group].members.shrink(),
            None => {}
        }
        let case = place
            .case
            .as_ref()
            .map(|id| self.cases.get_index_of(id).unwrap_or_else(|| self.cases.insert_full(id.clone(), None).0));
        let sender = self.senders.insert_full((place.space.clone(), place.owner.clone())).0;
        let group = *self.by_place.entry((case, sender)).or_insert_with(|| {
            self.groups.push(IndexedGroup { members: MaterialGroup::default(), case, sender });
            self.groups.len() - 1
        });
        self.growing.insert((place, group)).1
    }

    /// Whether a result has the readers of its group, because it is derived from one upload of that group.
    pub(crate) fn is_beside_its_source(&self, result: u64, group: &MaterialGroup) -> bool {
        self.sole_inputs
            .get(&result)
            .and_then(|input| group.get(*input))
            .is_some_and(|input| input.kind != MaterialKind::Output)
    }
}

fn sequence_of(view: &dyn StateReader, id: &MaterialId) -> Result<Option<u64>, StateError> {
    let key = stored_key::<Materials>(id);
    view.get(&key)?.map(|bytes| Ok(SearchedFields::decode(&key, &bytes)?.material.sequence)).transpose()
}

pub(crate) fn is_in_period(at: Timestamp, from: Option<Timestamp>, before: Option<Timestamp>) -> bool {
    from.is_none_or(|from| from <= at) && before.is_none_or(|before| at < before)
}

//! The searchable fields of all materials and cases.

use super::{
    material_group::{IndexedMaterial, MaterialGroup},
    word_matching::fold,
};
use crate::core::{
    access::{Action, Place, Resource, Subject},
    accounts::{
        owners::{owner_name, subject_name},
        records::{CaseRecord, Cases},
    },
    materials::records::{MaterialRecord, Materials},
    runs::records::Runs,
    state::reader::{StateError, StateReader, Table as _, decode_record},
};
use indexmap::IndexMap;
use microtome_proto::{CaseId, MaterialId, TeamId, Timestamp, material::Content, media_type, search::MaterialKind};
use std::collections::BTreeMap;

/// The tables that the index is derived from.
pub(crate) const SOURCE_TABLES: [u8; 3] = [Cases::TAG, Materials::TAG, Runs::TAG];

#[derive(Default)]
pub(crate) struct SearchIndex {
    groups: Vec<MaterialGroup>,
    /// Positions in `groups`. A search checks permissions once for each group.
    by_access: BTreeMap<Place, usize>,
    by_material: IndexMap<MaterialId, usize>,
    /// For the results of runs with one input, that input.
    sole_inputs: IndexMap<MaterialId, MaterialId>,
    /// Names and descriptions are folded.
    cases: BTreeMap<CaseId, CaseRecord>,
}

/// The part of the index that one caller may read. Only for some results does a search need the cluster state.
pub(crate) struct VisibleIndex<'a> {
    pub(super) whole: &'a SearchIndex,
    /// In the order of their ids.
    pub(super) cases: Vec<VisibleCase<'a>>,
    /// In the order of their cases.
    pub(super) groups: Vec<VisibleGroup<'a>>,
}

pub(super) struct VisibleCase<'a> {
    pub(super) id: &'a CaseId,
    pub(super) folded: &'a CaseRecord,
    /// Folded name of the creator.
    pub(super) creator: String,
}

pub(super) struct VisibleGroup<'a> {
    pub(super) members: &'a MaterialGroup,
    /// Position in [`VisibleIndex::cases`].
    pub(super) case: Option<usize>,
    /// Folded name of the owner.
    pub(super) sender: String,
    pub(super) sees_trash: bool,
}

impl SearchIndex {
    /// Takes over a stored record of one of the [`SOURCE_TABLES`], or its removal.
    pub(crate) fn update(&mut self, key: &[u8], record: Option<&[u8]>) -> Result<(), StateError> {
        if let Some(id) = key.strip_prefix(&[Materials::TAG]).and_then(Materials::decode) {
            let record = record.map(|bytes| decode_record::<Materials>(key, bytes)).transpose()?;
            if let Some(group) = self.by_material.swap_remove(&id) {
                self.groups[group].remove(&id);
            }
            let is_listed =
                |record: &MaterialRecord| !record.is_deleted() && !record.is_partial() && record.package_of.is_none();
            if let Some(record) = record.filter(is_listed) {
                self.insert_material(id, &record);
            } else {
                self.sole_inputs.swap_remove(&id);
            }
        } else if let Some(bytes) = record.filter(|_| key.starts_with(&[Runs::TAG])) {
            let run = decode_record::<Runs>(key, bytes)?;
            if let ([input], None) = (&run.inputs[..], &run.options.input_folder) {
                let outputs = run.outputs.into_iter().filter(|output| self.by_material.contains_key(&output.material));
                self.sole_inputs.extend(outputs.map(|output| (output.material, input.clone())));
            }
        } else if let Some(id) = key.strip_prefix(&[Cases::TAG]).and_then(Cases::decode) {
            let record = record.map(|bytes| decode_record::<Cases>(key, bytes)).transpose()?;
            match record.filter(|record| record.deleted_at.is_none()) {
                Some(case) => {
                    let folded = CaseRecord { name: fold(&case.name), description: fold(&case.description), ..case };
                    self.cases.insert(id, folded)
                }
                None => self.cases.remove(&id),
            };
        }
        Ok(())
    }

    fn insert_material(&mut self, id: MaterialId, record: &MaterialRecord) {
        let text = match &record.content {
            Some(Content::Slide { barcode: Some(barcode) }) => fold(&format!("{}\n{barcode}", record.spec.name)),
            _ => fold(&record.spec.name),
        };
        let (kind, last_use) = (kind_of(record), record.last_use());
        let access = Place::of(record);
        let material = IndexedMaterial {
            text: text.into(),
            sequence: record.sequence,
            created_at: record.created_at,
            last_use,
            kind,
            is_trashed: record.trashed_until.is_some(),
        };
        let group = *self.by_access.entry(access).or_insert_with(|| {
            self.groups.push(MaterialGroup::default());
            self.groups.len() - 1
        });
        self.by_material.insert(id.clone(), group);
        self.groups[group].insert(id, material);
    }

    /// Whether a result has the readers of its group, because it is derived from one upload of that group.
    pub(super) fn is_beside_its_source(&self, result: &MaterialId, group: &MaterialGroup) -> bool {
        self.sole_inputs
            .get(result)
            .and_then(|input| group.get(input))
            .is_some_and(|input| input.kind != MaterialKind::Output)
    }

    /// Looks up the caller's current permissions and the current names of people.
    pub(crate) fn visible_to(&self, view: &dyn StateReader, caller: &Subject) -> Result<VisibleIndex<'_>, StateError> {
        let (mut teams, mut creators, mut senders) = (BTreeMap::<&TeamId, _>::new(), BTreeMap::new(), BTreeMap::new());
        let mut cases = Vec::new();
        for (id, folded) in &self.cases {
            if cached(&mut teams, &folded.team, || caller.may(view, Action::Read, Resource::Case(id)))? {
                let creator =
                    cached(&mut creators, &folded.created_by, || Ok(fold(&subject_name(view, &folded.created_by)?)))?;
                cases.push(VisibleCase { id, folded, creator });
            }
        }
        let (mut groups, mut answers) = (Vec::new(), BTreeMap::new());
        for (group, number) in &self.by_access {
            let owner = group.owner.as_ref();
            let case = group.case.as_ref().and_then(|id| cases.binary_search_by_key(&id, |case| case.id).ok());
            if group.case.is_some() && case.is_none() {
                continue;
            }
            // The answers are the same in all cases of a team.
            let may = |action| caller.may(view, action, Resource::FilesIn(group));
            let alike = (case.map(|case| &cases[case].folded.team), &group.space, owner);
            if let (true, sees_trash) = cached(&mut answers, alike, || Ok((may(Action::Read)?, may(Action::Delete)?)))?
            {
                let sender = cached(&mut senders, owner, || Ok(fold(&owner_name(view, owner)?.unwrap_or_default())))?;
                groups.push(VisibleGroup { members: &self.groups[*number], case, sender, sees_trash });
            }
        }
        Ok(VisibleIndex { whole: self, cases, groups })
    }
}

fn kind_of(record: &MaterialRecord) -> MaterialKind {
    let is_image = || {
        [&record.spec.media_type, media_type::of_name(&record.spec.name)].iter().any(|kind| kind.starts_with("image/"))
    };
    match &record.content {
        _ if record.origin.is_some() => MaterialKind::Output,
        Some(Content::Slide { .. } | Content::Unreadable { .. }) => MaterialKind::Slide,
        None if is_image() => MaterialKind::Slide,
        _ => MaterialKind::Other,
    }
}

fn cached<K: Ord, V: Clone>(
    cache: &mut BTreeMap<K, V>,
    key: K,
    load: impl FnOnce() -> Result<V, StateError>,
) -> Result<V, StateError> {
    match cache.get(&key) {
        Some(value) => Ok(value.clone()),
        None => Ok(cache.entry(key).or_insert(load()?).clone()),
    }
}

pub(super) fn is_in_period(at: Timestamp, from: Option<Timestamp>, before: Option<Timestamp>) -> bool {
    from.is_none_or(|from| from <= at) && before.is_none_or(|before| at < before)
}

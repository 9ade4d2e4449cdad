//! The searchable fields of all materials and cases.

use super::word_matching::fold;
use crate::core::{
    access::{Principal, Rights, owner_name, subject_name},
    accounts::records::{CaseRecord, Cases},
    materials::records::{MaterialRecord, Materials},
    state::reader::{StateError, StateReader, Table as _, decode_record},
};
use indexmap::IndexMap;
use microtome_proto::{
    CaseId, MaterialId, TeamId, Timestamp,
    account::TeamRole,
    material::{Content, Owner},
    media_type,
    search::MaterialKind,
};
use std::collections::BTreeMap;

/// The tables that the index is derived from.
pub(crate) const SOURCE_TABLES: [u8; 2] = [Cases::TAG, Materials::TAG];

#[derive(Default)]
pub(crate) struct SearchIndex {
    /// In one array, which is scanned several times faster than a tree.
    materials: IndexMap<MaterialId, IndexedMaterial>,
    /// Names and descriptions are folded.
    cases: BTreeMap<CaseId, CaseRecord>,
    /// Numbers the groups from 0. A search checks permissions once for each group.
    groups: BTreeMap<AccessGroup, usize>,
}

/// The fields of a material that decide who may read it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct AccessGroup {
    case: Option<CaseId>,
    space: Option<String>,
    owner: Option<Owner>,
}

pub(super) struct IndexedMaterial {
    /// Folded name and barcode.
    pub(super) text: Box<str>,
    pub(super) group: usize,
    pub(super) sequence: u64,
    pub(super) created_at: Timestamp,
    pub(super) last_use: Timestamp,
    pub(super) kind: MaterialKind,
    pub(super) is_trashed: bool,
}

/// The part of the index that one caller may read. Searching it needs no access to the cluster state.
pub(crate) struct VisibleIndex<'a> {
    pub(super) materials: &'a IndexMap<MaterialId, IndexedMaterial>,
    /// In the order of their ids.
    pub(super) cases: Vec<VisibleCase<'a>>,
    /// By group number. `None` if the caller may not read the group.
    pub(super) groups: Vec<Option<VisibleGroup>>,
}

pub(super) struct VisibleCase<'a> {
    pub(super) id: &'a CaseId,
    pub(super) folded: &'a CaseRecord,
    /// Folded name of the creator.
    pub(super) creator: String,
    role: TeamRole,
}

#[derive(Clone)]
pub(super) struct VisibleGroup {
    /// Position in [`VisibleIndex::cases`].
    pub(super) case: Option<usize>,
    /// Folded name of the owner.
    pub(super) sender: String,
    pub(super) rights: Rights,
}

impl SearchIndex {
    /// Takes over a stored record of one of the [`SOURCE_TABLES`], or its removal.
    pub(crate) fn update(&mut self, key: &[u8], record: Option<&[u8]>) -> Result<(), StateError> {
        if let Some(id) = key.strip_prefix(&[Materials::TAG]).and_then(Materials::decode) {
            let record = record.map(|bytes| decode_record::<Materials>(key, bytes)).transpose()?;
            match record.filter(|record| !record.is_deleted() && !record.is_partial() && record.package_of.is_none()) {
                Some(record) => self.insert_material(id, record),
                None => drop(self.materials.swap_remove(&id)),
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

    fn insert_material(&mut self, id: MaterialId, record: MaterialRecord) {
        let text = match &record.content {
            Some(Content::Slide { barcode: Some(barcode) }) => fold(&format!("{}\n{barcode}", record.spec.name)),
            _ => fold(&record.spec.name),
        };
        let (kind, last_use, next_group) = (kind_of(&record), record.last_use(), self.groups.len());
        let group =
            AccessGroup { case: record.spec.terms.case, space: record.spec.terms.space, owner: record.spec.owner };
        let material = IndexedMaterial {
            text: text.into(),
            group: *self.groups.entry(group).or_insert(next_group),
            sequence: record.sequence,
            created_at: record.created_at,
            last_use,
            kind,
            is_trashed: record.trashed_until.is_some(),
        };
        self.materials.insert(id, material);
    }

    /// Looks up the caller's current permissions and the current names of people.
    pub(crate) fn visible_to(
        &self,
        view: &dyn StateReader,
        caller: &Principal,
    ) -> Result<VisibleIndex<'_>, StateError> {
        let (mut roles, mut creators, mut senders) = (BTreeMap::<&TeamId, _>::new(), BTreeMap::new(), BTreeMap::new());
        let mut cases = Vec::new();
        for (id, folded) in &self.cases {
            if let Some(role) = cached(&mut roles, &folded.team, || caller.role_in(view, &folded.team))? {
                let creator =
                    cached(&mut creators, &folded.created_by, || Ok(fold(&subject_name(view, &folded.created_by)?)))?;
                cases.push(VisibleCase { id, folded, creator, role });
            }
        }
        let mut groups = vec![None; self.groups.len()];
        for (group, number) in &self.groups {
            let owner = group.owner.as_ref();
            let case = group.case.as_ref().and_then(|id| cases.binary_search_by_key(&id, |case| case.id).ok());
            let rights = match group.case {
                Some(_) => caller.rights_in_case(case.map(|case| cases[case].role), owner),
                None => caller.rights_outside_cases(view, group.space.as_deref(), owner)?,
            };
            if rights.read {
                let sender = cached(&mut senders, owner, || Ok(fold(&owner_name(view, owner)?.unwrap_or_default())))?;
                groups[*number] = Some(VisibleGroup { case, sender, rights });
            }
        }
        Ok(VisibleIndex { materials: &self.materials, cases, groups })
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

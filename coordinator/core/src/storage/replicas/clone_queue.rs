//! The materials that need a clone, in groups with equal requests.
//!
//! If the smallest material of a group has to wait, so have the others. A round therefore costs the same whether ten
//! materials wait for a node or a million.

use super::totals::Counts;
use crate::storage::placement::clone_target::{CloneRequest, Urgency};
use microtome_proto::{MaterialId, placement::PlacementWork};
use std::{
    collections::{BTreeMap, BTreeSet, btree_set},
    sync::Arc,
};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CloneGroup {
    pub(super) request: CloneRequest,
    pub(super) work: Vec<PlacementWork>,
    pub(super) has_postponed_drops: bool,
    /// The binary logarithm of the sizes, so that small files do not keep overtaking a large one.
    pub(super) size_class: Option<u32>,
}

type SizeAndId = (u64, MaterialId);

/// Urgency, the size relative to its class, and the id, which is ordered by age. It must agree with the order within a group:
/// otherwise a group's materials start in bursts, and all of them read from the same nodes.
pub(super) type Rank<Id> = (Urgency, u64, Id);

impl CloneGroup {
    fn rank<Id>(&self, size: u64, id: Id) -> Rank<Id> {
        (self.request.urgency(), size.wrapping_shl(size.leading_zeros()), id)
    }
}

#[derive(Debug, Clone, Default)]
pub(super) struct CloneQueue {
    groups: BTreeMap<Arc<CloneGroup>, BTreeSet<SizeAndId>>,
    /// The first material of each group.
    heads: BTreeMap<Rank<MaterialId>, Arc<CloneGroup>>,
    /// Number of materials.
    pub(super) lengths: Counts<PlacementWork>,
}

/// A material, and those behind it in its group.
pub(super) struct Turn<'q> {
    pub(super) group: Arc<CloneGroup>,
    pub(super) material: &'q SizeAndId,
    pub(super) behind: btree_set::Iter<'q, SizeAndId>,
}

impl<'q> Turn<'q> {
    pub(super) fn rank(&self) -> Rank<&'q MaterialId> {
        self.group.rank(self.material.0, &self.material.1)
    }

    pub(super) fn next(mut self) -> Option<Self> {
        Some(Self { material: self.behind.next()?, ..self })
    }
}

impl CloneQueue {
    /// Returns the shared form of the group.
    pub(super) fn insert(&mut self, group: CloneGroup, material: SizeAndId) -> Arc<CloneGroup> {
        let group = self.groups.get_key_value(&group).map_or_else(|| Arc::new(group), |(known, _)| Arc::clone(known));
        group.work.iter().for_each(|work| self.lengths.add(work.clone(), 1));
        self.change(&group, |materials| materials.insert(material));
        group
    }

    pub(super) fn remove(&mut self, group: &Arc<CloneGroup>, material: &SizeAndId) {
        group.work.iter().for_each(|work| self.lengths.subtract(work, 1));
        self.change(group, |materials| materials.remove(material));
    }

    fn change(&mut self, group: &Arc<CloneGroup>, change: impl FnOnce(&mut BTreeSet<SizeAndId>) -> bool) {
        let head = |materials: &BTreeSet<SizeAndId>| materials.first().map(|(size, id)| group.rank(*size, id.clone()));
        let materials = self.groups.entry(Arc::clone(group)).or_default();
        if let Some(head) = head(materials) {
            self.heads.remove(&head);
        }
        change(materials);
        match head(materials) {
            Some(head) => drop(self.heads.insert(head, Arc::clone(group))),
            None => drop(self.groups.remove(group)),
        }
    }

    /// Iterates over the groups, the most urgent first.
    pub(super) fn groups(&self) -> impl ExactSizeIterator<Item = &Arc<CloneGroup>> {
        self.heads.values()
    }

    pub(super) fn first_of(&self, group: &Arc<CloneGroup>) -> Option<Turn<'_>> {
        let mut behind = self.groups.get(group)?.iter();
        Some(Turn { group: Arc::clone(group), material: behind.next()?, behind })
    }
}

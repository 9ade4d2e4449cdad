//! Looks at all materials once, a part in each round, to count them and to find those whose replicas are too close.
//!
//! A new leader does this, and repeats it only if the zones or machines change. Otherwise it follows the changed records.

use super::totals::Amounts;
use crate::{
    data::{
        encoding::stored_records::{StateError, Table as _, decode_record},
        records::materials::{MaterialRecord, Materials},
        state::reader::{StateChange, StateReader, TableReader as _},
    },
    storage::{nodes::plan_context::PlanContext, placement::room::Room},
};
use microtome_proto::{MaterialId, NodeId, node_operation::Amount};
use std::collections::BTreeMap;

/// Maximum number of changed materials tracked individually. Beyond it, all are examined again. Limits memory use on
/// a former leader, which no longer plans.
const TOUCHED_MAX: usize = 100_000;

/// Materials changed since the last round. Every write to the state must be recorded here.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ChangedMaterials {
    /// Each with its record as the last round saw it. That is decoded later, when it does not hold up writes.
    pub(super) materials: BTreeMap<MaterialId, Option<Vec<u8>>>,
    pub(super) is_all: bool,
}

impl ChangedMaterials {
    /// Marks everything as changed, at the start and after the whole state was replaced.
    pub fn all() -> Self {
        Self { materials: BTreeMap::new(), is_all: true }
    }

    /// Records the materials affected by `changes`, which are about to be written to `view`.
    pub fn note(&mut self, view: &dyn StateReader, changes: &[StateChange]) {
        for (key, _) in changes.iter().filter(|(key, _)| key.first() == Some(&Materials::TAG)) {
            if !self.is_all
                && let Some(id) = Materials::decode(&key[1..])
                && !self.materials.contains_key(&id)
            {
                match view.get(key) {
                    Ok(before) if self.materials.len() < TOUCHED_MAX => drop(self.materials.insert(id, before)),
                    _ => *self = Self::all(),
                }
            }
        }
    }
}

/// All that tells apart the materials that are placed as well as the nodes allow.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Class {
    pub(super) population: usize,
    /// Only with a population of 1.
    pub(super) holder: Option<NodeId>,
}

impl Class {
    /// Returns the class of a material that belongs on nodes, and what it adds to it.
    pub(super) fn of(record: &MaterialRecord) -> Option<(Self, Amount)> {
        if !record.belongs_on_nodes() {
            return None;
        }
        let population = record.spec.population as usize;
        let holder = if population == 1 { record.verified().next().map(|replica| replica.node.clone()) } else { None };
        Some((Self { population, holder }, Amount { copies: 1, bytes: record.size }))
    }
}

#[derive(Debug, Clone, Default)]
pub(super) struct Survey {
    /// The last material that was counted.
    cursor: Option<MaterialId>,
    pub(super) is_complete: bool,
    /// The materials that belong on nodes.
    pub(super) by_class: Amounts<Class>,
}

impl Survey {
    /// Counts the next materials, and returns those that may be placed better.
    pub(super) fn advance(&mut self, ctx: &PlanContext<'_>, room: &Room<'_>) -> Result<Vec<MaterialId>, StateError> {
        let mut found = Vec::new();
        if self.is_complete {
            return Ok(found);
        }
        let after = self.cursor.clone();
        let mut materials = ctx.view.scan_records::<Materials>(&[], after.as_ref());
        for entry in materials.by_ref().take(ctx.limits.surveyed_max) {
            let (id, record) = entry?;
            if let Some((class, amount)) = Class::of(&record) {
                self.by_class.add(class, amount);
            }
            found.extend(may_be_misplaced(&record, room).then(|| id.clone()));
            self.cursor = Some(id);
        }
        self.is_complete = materials.next().is_none();
        Ok(found)
    }

    /// Keeps the counts right when a material changes.
    pub(super) fn follow(
        &mut self,
        id: &MaterialId,
        before: Option<&[u8]>,
        after: Option<&MaterialRecord>,
    ) -> Result<(), StateError> {
        if !self.is_complete && self.cursor.as_ref() < Some(id) {
            return Ok(());
        }
        if let Some(before) = before {
            let before = decode_record::<Materials>(id.as_str().as_bytes(), before)?;
            if let Some((class, amount)) = Class::of(&before) {
                self.by_class.subtract(&class, amount);
            }
        }
        if let Some((class, amount)) = after.and_then(Class::of) {
            self.by_class.add(class, amount);
        }
        Ok(())
    }
}

/// Whether the cluster has more zones or machines than the material uses and could use.
pub(super) fn may_be_misplaced(record: &MaterialRecord, room: &Room<'_>) -> bool {
    let population = record.spec.population as usize;
    record.belongs_on_nodes()
        && room.spread(population, record.verified().map(|replica| &replica.node))
            < room.layout.widest.up_to(population)
}

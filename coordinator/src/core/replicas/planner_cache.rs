//! The planner's cache. It makes the cost of a round depend on what has changed, not on the number of unhealthy
//! materials.
//!
//! After a zone is lost, a tenth of all materials are unhealthy for hours, and most can only wait. The cache lists each
//! material that may need action, with the reasons to revisit it. It is examined again when its record changes, when
//! the status of one of its nodes changes, or when a timer expires. An empty cache gives the same plan, which the tests
//! check for every plan. The cache is local to the leader and never stored.

use super::{
    classification::materials_needing_attention,
    plan_material::{RevisitReason, examine},
    records::ReplicasByNode,
};
use crate::core::{
    materials::records::{MaterialRecord, Materials},
    nodes::status::NodeStatus,
    plan_context::PlanContext,
    state::{
        key_encoding,
        reader::{StateChange, StateError, Table, TableReader as _},
    },
};
use microtome_proto::{MaterialId, NodeId, cluster::Healing, node::Availability};
use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

/// Maximum number of changed materials tracked individually. Beyond it, all are examined again. Limits memory use on
/// a former leader, which no longer plans.
const TOUCHED_MAX: usize = 100_000;
/// Number of cache entries that take about as long to examine as scanning one node's replicas.
const ENTRIES_PER_NODE: usize = 1_000;

/// Materials changed since the last round. Every write to the state must be recorded here.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ChangedMaterials {
    materials: BTreeSet<MaterialId>,
    is_all: bool,
}

impl ChangedMaterials {
    /// Marks everything as changed, at the start and after the whole state was replaced.
    pub fn all() -> Self {
        Self { materials: BTreeSet::new(), is_all: true }
    }

    /// Records the materials affected by `changes`.
    pub fn note(&mut self, changes: &[StateChange]) {
        if self.is_all {
            return;
        }
        let of_materials = changes.iter().filter(|(key, _)| key.first() == Some(&Materials::TAG));
        self.materials.extend(of_materials.filter_map(|(key, _)| Materials::decode(&key[1..])));
        if self.materials.len() > TOUCHED_MAX {
            *self = Self::all();
        }
    }
}

/// The properties of a node that affect how its replicas count.
#[derive(Debug, Clone, PartialEq)]
struct NodeFlags {
    is_member: bool,
    is_draining: bool,
    availability: Availability,
    up_since_ms: Option<u64>,
    has_reported_inventory: bool,
    accepts_work: bool,
    is_in_repair_delay: bool,
    is_in_maintenance: bool,
}

impl NodeFlags {
    fn of(status: &NodeStatus<'_>) -> Self {
        Self {
            is_member: status.is_member(),
            is_draining: status.is_draining(),
            availability: status.availability,
            up_since_ms: status.observation.map(|observation| observation.up_since_ms),
            has_reported_inventory: status.has_reported_inventory(),
            accepts_work: status.accepts_work(),
            is_in_repair_delay: status.is_in_repair_delay(),
            is_in_maintenance: status.is_in_maintenance(),
        }
    }

    /// Returns whether all of the node's replicas must be examined, see [`materials_needing_attention`].
    fn needs_full_scan(&self) -> bool {
        !self.is_member || self.is_draining || self.is_in_maintenance || self.availability == Availability::Down
    }
}

/// A material that may need action.
#[derive(Debug, Clone)]
struct PlannerEntry {
    reasons: Vec<RevisitReason>,
    /// Its contribution to the repair totals, if it is under-replicated.
    shortfall: Option<Shortfall>,
}

/// Details of an under-replicated material.
#[derive(Debug, Clone, Copy)]
struct Shortfall {
    bytes_left: u64,
    is_single: bool,
    is_delayed: bool,
}

/// Materials that may need action, and the last known status of the nodes.
#[derive(Debug, Clone, Default)]
pub struct PlannerCache {
    /// Whether all unhealthy materials are in the cache.
    is_complete: bool,
    node_flags: BTreeMap<NodeId, NodeFlags>,
    touched: BTreeSet<MaterialId>,
    entries: BTreeMap<MaterialId, PlannerEntry>,
    queue: BTreeMap<RevisitReason, BTreeSet<MaterialId>>,
    /// Repair totals over all entries, with clone progress from the last round.
    healing: Healing,
}

impl PlannerCache {
    /// Records the changes between the last round and the state that the next round reads.
    pub fn note(&mut self, touched: ChangedMaterials) {
        self.is_complete &= !touched.is_all;
        self.touched.extend(touched.materials);
    }

    /// Updates the cache. Returns the number of clones in progress that have a source.
    pub(crate) fn refresh(&mut self, ctx: &PlanContext<'_>) -> Result<usize, StateError> {
        let mut to_examine = mem::take(&mut self.touched);
        if mem::replace(&mut self.is_complete, true) {
            self.node_changes(ctx, &mut to_examine)?;
        } else {
            (self.entries, self.queue, self.healing) = Default::default();
            self.node_flags = ctx.statuses.iter().map(|(id, status)| (id.clone(), NodeFlags::of(status))).collect();
            to_examine = materials_needing_attention(ctx.view, ctx.statuses)?;
        }
        to_examine.extend(self.due(RevisitReason::Copying).cloned());
        to_examine.extend(
            self.queue
                .range(RevisitReason::At(0)..=RevisitReason::At(ctx.now_ms))
                .flat_map(|(_, materials)| materials)
                .cloned(),
        );
        // Recomputed below, since every material with clones is examined.
        (self.healing.copies, self.healing.bytes_per_s) = (0, 0.0);
        self.healing.repair_starts_at =
            ctx.statuses.iter().filter_map(|(_, status)| status.repair_starts_at(ctx.at)).min();
        let mut copying = 0;
        for material in to_examine {
            copying += self.examine(ctx, material)?;
        }
        Ok(copying)
    }

    /// Returns the repair progress as of the last round.
    pub fn healing(&self) -> Healing {
        let Healing { bytes_left, bytes_per_s, .. } = self.healing;
        let seconds_left = (bytes_per_s > 0.0).then(|| bytes_left as f64 / bytes_per_s);
        let repair_starts_at = self.healing.repair_starts_at.filter(|_| self.healing.waiting > 0);
        Healing { seconds_left, repair_starts_at, ..self.healing.clone() }
    }

    /// Returns the materials queued for a reason, in id order.
    pub(crate) fn due(&self, due: RevisitReason) -> impl Iterator<Item = &MaterialId> {
        self.queue.get(&due).into_iter().flatten()
    }

    /// Yields each material once per missing replica, lowest replica count first.
    pub(crate) fn lacking(&self) -> impl Iterator<Item = &MaterialId> {
        self.queue.range(RevisitReason::Lacks(0)..RevisitReason::Stuck).flat_map(|(_, materials)| materials)
    }

    /// Parks materials whose missing replicas no active node can take.
    pub(crate) fn mark_stuck(&mut self, materials: Vec<MaterialId>) {
        for material in materials {
            let Some(mut entry) = self.remove(&material) else { continue };
            entry.reasons.retain(|due| !matches!(due, RevisitReason::Lacks(_)));
            entry.reasons.push(RevisitReason::Stuck);
            self.insert(material, entry);
        }
    }

    fn examine(&mut self, ctx: &PlanContext<'_>, material: MaterialId) -> Result<usize, StateError> {
        self.remove(&material);
        let Some(record) = ctx.view.get_record::<Materials>(&material)? else { return Ok(0) };
        if record.is_fully_replicated() && !self.has_replica_at_risk(&record) {
            return Ok(0);
        }
        let findings = examine(ctx, &material, &record)?;
        if let Some(progress) = &findings.progress {
            self.healing.copies += progress.copies;
            self.healing.bytes_per_s += progress.bytes_per_s;
        }
        let shortfall = findings.progress.as_ref().map(|progress| Shortfall {
            bytes_left: progress.bytes_left,
            is_single: progress.is_single,
            is_delayed: progress.is_delayed,
        });
        self.insert(material, PlannerEntry { reasons: findings.revisit_reasons(), shortfall });
        Ok(findings.copying)
    }

    fn has_replica_at_risk(&self, record: &MaterialRecord) -> bool {
        record.replicas.iter().any(|replica| self.node_flags.get(&replica.node).is_some_and(NodeFlags::needs_full_scan))
    }

    /// Collects the materials affected by changes in node status.
    fn node_changes(&mut self, ctx: &PlanContext<'_>, to_examine: &mut BTreeSet<MaterialId>) -> Result<(), StateError> {
        let (mut to_scan, mut flipped, mut active_set_changed) = (Vec::new(), Vec::new(), false);
        for (id, after) in ctx.statuses.iter().map(|(id, status)| (id, NodeFlags::of(status))) {
            let before = self.node_flags.get(id);
            if before == Some(&after) {
                continue;
            }
            active_set_changed |= before.is_some_and(|before| before.accepts_work) != after.accepts_work;
            if after.needs_full_scan() || before.is_some_and(NodeFlags::needs_full_scan) {
                to_scan.push(id);
            } else {
                flipped.push(id);
            }
            self.node_flags.insert(id.clone(), after);
        }
        for id in to_scan {
            for key in ctx.view.scan_keys::<ReplicasByNode>(&key_encoding::node(id), None) {
                to_examine.insert(key?.1);
            }
        }
        if active_set_changed {
            to_examine.extend(self.due(RevisitReason::Stuck).cloned());
        }
        // A change in reachability only affects materials that are already unhealthy.
        if self.entries.len() <= flipped.len() * ENTRIES_PER_NODE {
            to_examine.extend(self.entries.keys().cloned());
            return Ok(());
        }
        for id in flipped {
            for key in ctx.view.scan_keys::<ReplicasByNode>(&key_encoding::node(id), None) {
                to_examine.extend(Some(key?.1).filter(|material| self.entries.contains_key(material)));
            }
        }
        Ok(())
    }

    fn insert(&mut self, material: MaterialId, entry: PlannerEntry) {
        for due in &entry.reasons {
            self.queue.entry(*due).or_default().insert(material.clone());
        }
        if let Some(shortfall) = entry.shortfall {
            self.healing.materials += 1;
            self.healing.bytes_left += shortfall.bytes_left;
            self.healing.single_copy += u64::from(shortfall.is_single);
            self.healing.waiting += u64::from(shortfall.is_delayed);
        }
        self.entries.insert(material, entry);
    }

    fn remove(&mut self, material: &MaterialId) -> Option<PlannerEntry> {
        let entry = self.entries.remove(material)?;
        for due in &entry.reasons {
            if let Some(materials) = self.queue.get_mut(due)
                && materials.remove(material)
                && materials.is_empty()
            {
                self.queue.remove(due);
            }
        }
        if let Some(shortfall) = entry.shortfall {
            self.healing.materials -= 1;
            self.healing.bytes_left -= shortfall.bytes_left;
            self.healing.single_copy -= u64::from(shortfall.is_single);
            self.healing.waiting -= u64::from(shortfall.is_delayed);
        }
        Some(entry)
    }
}

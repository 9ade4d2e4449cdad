//! The planner's cache. It makes the cost of a round depend on what has changed, not on the number of unhealthy
//! materials.
//!
//! After a zone is lost, a tenth of all materials are unhealthy for hours, and most can only wait. The cache lists each
//! material that may need action, with the reasons to revisit it. It is examined again when its record changes, when
//! the status of one of its nodes changes, or when a timer expires. An empty cache gives the same plan, which the tests
//! check for every plan. The cache is local to the leader and never stored.

use super::{Scene, examine::examine};
use crate::core::{
    keys,
    roster::Peer,
    standing::troubled,
    tables::{MaterialRecord, Materials, OnNode},
    view::{Change, Table, Typed, ViewError},
};
use microtome_proto::{MaterialId, NodeId, cluster::Healing, node::Availability};
use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

/// Maximum number of changed materials tracked individually. Beyond it, all are examined again. Limits memory use on
/// followers, which never plan.
const TOUCHED_MAX: usize = 100_000;
/// Number of cache entries that take about as long to examine as scanning one node's replicas.
const ENTRIES_PER_NODE: usize = 1_000;

/// Materials changed since the last round. Every write to the state must be recorded here.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Touched {
    materials: BTreeSet<MaterialId>,
    is_all: bool,
}

impl Touched {
    /// Marks everything as changed, after the whole state was replaced.
    pub fn all() -> Self {
        Self { materials: BTreeSet::new(), is_all: true }
    }

    /// Records the materials affected by `changes`.
    pub fn note(&mut self, changes: &[Change]) {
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

/// A reason to revisit a material, in processing order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Due {
    /// It has clones whose progress changes every round.
    Copying,
    /// It has assignments on lost nodes.
    Ends,
    /// It has replicas to delete.
    Drops,
    /// It lacks a replica. The value is the replica count without that one.
    Lacks(usize),
    /// It lacks a replica, but every active node already has one. Waits until the set of active nodes changes.
    Stuck,
    /// A timer, in monotonic milliseconds.
    At(u64),
}

/// The properties of a node that affect how its replicas count.
#[derive(Debug, Clone, PartialEq)]
struct Posture {
    is_member: bool,
    is_draining: bool,
    availability: Availability,
    up_since_ms: Option<u64>,
    is_settled: bool,
    takes_work: bool,
    is_in_repair_delay: bool,
    is_in_maintenance: bool,
}

impl Posture {
    fn of(peer: &Peer<'_>) -> Self {
        Self {
            is_member: peer.is_member(),
            is_draining: peer.is_draining(),
            availability: peer.availability,
            up_since_ms: peer.seen.map(|seen| seen.up_since_ms),
            is_settled: peer.is_settled(),
            takes_work: peer.takes_work(),
            is_in_repair_delay: peer.is_in_repair_delay(),
            is_in_maintenance: peer.is_in_maintenance(),
        }
    }

    /// Returns whether all of the node's replicas must be examined, see [`materials_needing_attention`].
    fn is_loose(&self) -> bool {
        !self.is_member || self.is_draining || self.is_in_maintenance || self.availability == Availability::Down
    }
}

/// A material that may need action.
#[derive(Debug, Clone)]
struct Entry {
    dues: Vec<Due>,
    /// Its contribution to the repair totals, if it is under-replicated.
    lack: Option<Lack>,
}

/// Details of an under-replicated material.
#[derive(Debug, Clone, Copy)]
struct Lack {
    bytes_left: u64,
    is_single: bool,
    waits: bool,
}

/// Materials that may need action, and the last known status of the nodes.
#[derive(Debug, Clone, Default)]
pub struct Agenda {
    /// Whether all unhealthy materials are in the cache.
    is_complete: bool,
    postures: BTreeMap<NodeId, Posture>,
    touched: BTreeSet<MaterialId>,
    entries: BTreeMap<MaterialId, Entry>,
    queue: BTreeMap<Due, BTreeSet<MaterialId>>,
    /// Repair totals over all entries, with clone progress from the last round.
    healing: Healing,
}

impl Agenda {
    /// Records the changes between the last round and the state that the next round reads.
    pub fn note(&mut self, touched: Touched) {
        self.is_complete &= !touched.is_all;
        self.touched.extend(touched.materials);
    }

    /// Updates the cache. Returns the number of clones in progress that have a source.
    pub(super) fn refresh(&mut self, scene: &Scene<'_>) -> Result<usize, ViewError> {
        let mut again = mem::take(&mut self.touched);
        if mem::replace(&mut self.is_complete, true) {
            self.node_changes(scene, &mut again)?;
        } else {
            (self.entries, self.queue, self.healing) = Default::default();
            self.postures = scene.roster.iter().map(|(id, peer)| (id.clone(), Posture::of(peer))).collect();
            again = troubled(scene.view, scene.roster)?;
        }
        again.extend(self.due(Due::Copying).cloned());
        again
            .extend(self.queue.range(Due::At(0)..=Due::At(scene.now_ms)).flat_map(|(_, materials)| materials).cloned());
        // Recomputed below, since every material with clones is examined.
        (self.healing.copies, self.healing.bytes_per_s) = (0, 0.0);
        self.healing.repair_starts_at =
            scene.roster.iter().filter_map(|(_, peer)| peer.repair_starts_at(scene.at)).min();
        let mut copying = 0;
        for material in again {
            copying += self.examine(scene, material)?;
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
    pub(super) fn due(&self, due: Due) -> impl Iterator<Item = &MaterialId> {
        self.queue.get(&due).into_iter().flatten()
    }

    /// Yields each material once per missing replica, lowest replica count first.
    pub(super) fn lacking(&self) -> impl Iterator<Item = &MaterialId> {
        self.queue.range(Due::Lacks(0)..Due::Stuck).flat_map(|(_, materials)| materials)
    }

    /// Parks materials whose missing replicas no active node can take.
    pub(super) fn stick(&mut self, materials: Vec<MaterialId>) {
        for material in materials {
            let Some(mut entry) = self.remove(&material) else { continue };
            entry.dues.retain(|due| !matches!(due, Due::Lacks(_)));
            entry.dues.push(Due::Stuck);
            self.insert(material, entry);
        }
    }

    fn examine(&mut self, scene: &Scene<'_>, material: MaterialId) -> Result<usize, ViewError> {
        self.remove(&material);
        let Some(record) = scene.view.get_record::<Materials>(&material)? else { return Ok(0) };
        if record.is_settled() && !self.is_anywhere_loose(&record) {
            return Ok(0);
        }
        let findings = examine(scene, &material, &record)?;
        if let Some(share) = &findings.share {
            self.healing.copies += share.copies;
            self.healing.bytes_per_s += share.bytes_per_s;
        }
        let lack = findings.share.as_ref().map(|share| Lack {
            bytes_left: share.bytes_left,
            is_single: share.is_single,
            waits: share.waits,
        });
        self.insert(material, Entry { dues: findings.dues(), lack });
        Ok(findings.copying)
    }

    fn is_anywhere_loose(&self, record: &MaterialRecord) -> bool {
        record.replicas.iter().any(|replica| self.postures.get(&replica.node).is_some_and(Posture::is_loose))
    }

    /// Collects the materials affected by changes in node status.
    fn node_changes(&mut self, scene: &Scene<'_>, again: &mut BTreeSet<MaterialId>) -> Result<(), ViewError> {
        let (mut loosened, mut flipped, mut others_work) = (Vec::new(), Vec::new(), false);
        for (id, after) in scene.roster.iter().map(|(id, peer)| (id, Posture::of(peer))) {
            let before = self.postures.get(id);
            if before == Some(&after) {
                continue;
            }
            others_work |= before.is_some_and(|before| before.takes_work) != after.takes_work;
            if after.is_loose() || before.is_some_and(Posture::is_loose) {
                loosened.push(id);
            } else {
                flipped.push(id);
            }
            self.postures.insert(id.clone(), after);
        }
        for id in loosened {
            for place in scene.view.scan_keys::<OnNode>(&keys::node(id), None) {
                again.insert(place?.1);
            }
        }
        if others_work {
            again.extend(self.due(Due::Stuck).cloned());
        }
        // A change in reachability only affects materials that are already unhealthy.
        if self.entries.len() <= flipped.len() * ENTRIES_PER_NODE {
            again.extend(self.entries.keys().cloned());
            return Ok(());
        }
        for id in flipped {
            for place in scene.view.scan_keys::<OnNode>(&keys::node(id), None) {
                again.extend(Some(place?.1).filter(|material| self.entries.contains_key(material)));
            }
        }
        Ok(())
    }

    fn insert(&mut self, material: MaterialId, entry: Entry) {
        for due in &entry.dues {
            self.queue.entry(*due).or_default().insert(material.clone());
        }
        if let Some(lack) = entry.lack {
            self.healing.materials += 1;
            self.healing.bytes_left += lack.bytes_left;
            self.healing.single_copy += u64::from(lack.is_single);
            self.healing.waiting += u64::from(lack.waits);
        }
        self.entries.insert(material, entry);
    }

    fn remove(&mut self, material: &MaterialId) -> Option<Entry> {
        let entry = self.entries.remove(material)?;
        for due in &entry.dues {
            if let Some(materials) = self.queue.get_mut(due)
                && materials.remove(material)
                && materials.is_empty()
            {
                self.queue.remove(due);
            }
        }
        if let Some(lack) = entry.lack {
            self.healing.materials -= 1;
            self.healing.bytes_left -= lack.bytes_left;
            self.healing.single_copy -= u64::from(lack.is_single);
            self.healing.waiting -= u64::from(lack.waits);
        }
        Some(entry)
    }
}

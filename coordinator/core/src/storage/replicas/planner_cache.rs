//! The planner's cache. It makes the cost of a round depend on what has changed, not on the number of unhealthy
//! materials.
//!
//! After a zone is lost, a tenth of all materials are unhealthy for hours, and most can only wait. The cache lists each
//! material that may need action, with the reasons to revisit it. It is examined again when its record changes, when
//! the status of one of its nodes changes, or when a timer expires. An empty cache gives the same plan once its
//! [`Backlog`] is done, which the tests check for every plan. The cache is local to the leader and never stored.

use super::{
    backlog::{Backlog, Sweep},
    clone_queue::{CloneGroup, CloneQueue},
    exposure::{Absences, Exposure},
    plan_material::{MaterialActions, examine},
    survey::{ChangedMaterials, Class, Survey, may_be_misplaced},
    totals::{Amounts, PlacementTotals, Waits},
};
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::materials::{MaterialRecord, Materials},
        state::{layout::Layout, node_directory::InOrder, reader::TableReader as _},
    },
    storage::{
        nodes::{plan_context::PlanContext, status::NodeStatus},
        placement::{
            obstacle::{NodeObstacle, Obstacle},
            room::Room,
        },
    },
};
use microtome_proto::{
    MaterialId, NodeId, cluster::Healing, material::ReplicaState, node::Availability, node_operation::Amount,
    placement::PlacementWork,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::Arc,
};

/// Number of cache entries that take about as long to examine as scanning one node's replicas.
const ENTRIES_PER_NODE: usize = 1_000;

/// A reason to revisit a material even if neither it nor its nodes change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RevisitReason {
    /// It has clones whose progress changes, or waits for a run.
    EveryRound,
    /// It has assignments on lost nodes.
    LostAssignments,
    /// It has replicas to delete.
    Drops,
    /// A timer, in monotonic milliseconds.
    At(u64),
}

/// The properties of a node that affect how its replicas count.
#[derive(Debug, Clone, PartialEq)]
struct NodeFlags {
    is_member: bool,
    is_draining: bool,
    availability: Availability,
    up_since_ms: Option<u64>,
    has_reported_inventory: bool,
    is_in_repair_delay: bool,
    is_briefly_away: bool,
    is_in_maintenance: bool,
    /// See [`Absences::is_stopping`].
    is_stopping: bool,
}

impl NodeFlags {
    fn of(id: &NodeId, status: &NodeStatus<'_>, absences: &Absences) -> Self {
        Self {
            is_member: status.is_member(),
            is_draining: status.is_draining(),
            availability: status.availability,
            up_since_ms: status.observation.map(|observation| observation.up_since_ms),
            has_reported_inventory: status.has_reported_inventory(),
            is_in_repair_delay: status.is_in_repair_delay(),
            is_briefly_away: status.is_briefly_away,
            is_in_maintenance: status.is_in_maintenance(),
            is_stopping: absences.is_stopping(id),
        }
    }

    /// Returns whether all of the node's replicas must be examined.
    fn needs_full_scan(&self) -> bool {
        !self.is_member || self.is_draining || self.is_stopping || self.availability == Availability::Down
    }
}

/// A material that may need action.
#[derive(Debug, Clone)]
struct PlannerEntry {
    reasons: Vec<RevisitReason>,
    /// Its contribution to the repair totals, if it is under-replicated.
    shortfall: Option<Shortfall>,
    /// Its group in the clone queue, and its size.
    queued: Option<(Arc<CloneGroup>, u64)>,
    /// Its unfinished work, if it is not queued.
    waits: Vec<(PlacementWork, Obstacle)>,
    /// If it belongs on nodes.
    standing: Option<Standing>,
    /// Whether it lacks nothing but to leave a draining node.
    is_to_drain: bool,
}

/// What a material adds to the totals, in place of what its class would add.
#[derive(Debug, Clone)]
struct Standing {
    class: Class,
    amount: Amount,
    exposure: Option<Exposure>,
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
    /// Whether all unhealthy materials are in the cache or the backlog.
    is_complete: bool,
    node_flags: BTreeMap<NodeId, NodeFlags>,
    absences: Absences,
    awaits_review: bool,
    layout: Arc<Layout>,
    survey: Survey,
    pub(crate) backlog: Backlog,
    touched: ChangedMaterials,
    entries: BTreeMap<MaterialId, PlannerEntry>,
    queue: BTreeMap<RevisitReason, BTreeSet<MaterialId>>,
    pub(super) clones: CloneQueue,
    /// The obstacles that the last round found for `clones`.
    pub(super) waiting_clones: Waits,
    /// The sum of the entries' waits.
    waits: Waits,
    /// The sums of the entries' standings.
    classes: Amounts<Class>,
    exposures: Amounts<Exposure>,
    /// Repair totals over all entries, with clone progress from the last round.
    healing: Healing,
}

impl PlannerCache {
    /// Records the changes between the last round and the state that the next round reads.
    pub fn note(&mut self, touched: ChangedMaterials) {
        self.is_complete &= !touched.is_all;
        for (material, before) in touched.materials {
            self.touched.materials.entry(material).or_insert(before);
        }
    }

    /// Updates the cache. Returns the number of clones in progress that have a source.
    pub(crate) fn refresh(&mut self, ctx: &PlanContext<'_>, room: &Room<'_>) -> Result<usize, StateError> {
        if self.is_complete && self.awaits_review == ctx.awaits_review {
            self.absences = Absences::of(ctx.statuses);
            self.layout_changes(&room.layout);
            self.node_changes(ctx);
        } else {
            *self = Self {
                is_complete: true,
                absences: Absences::of(ctx.statuses),
                awaits_review: ctx.awaits_review,
                layout: Arc::clone(&room.layout),
                ..Self::default()
            };
            self.backlog.add(Sweep::NotFullyReplicated);
            for (id, status) in ctx.statuses.iter() {
                let flags = NodeFlags::of(id, status, &self.absences);
                if flags.needs_full_scan() {
                    self.backlog.add(sweep_of(id, status));
                }
                self.node_flags.insert(id.clone(), flags);
            }
        }
        let mut to_examine = self.backlog.take(ctx.view, &self.entries, ctx.limits.examined_max)?;
        to_examine.extend(self.due(RevisitReason::EveryRound).cloned());
        to_examine.extend(
            self.queue
                .range(RevisitReason::At(0)..=RevisitReason::At(ctx.now_ms))
                .flat_map(|(_, materials)| materials)
                .take(ctx.limits.examined_max)
                .cloned(),
        );
        // Recomputed below, since every material with clones is examined.
        (self.healing.copies, self.healing.bytes_per_s) = (0, 0.0);
        self.healing.repair_starts_at =
            ctx.statuses.iter().filter_map(|(_, status)| status.repair_starts_at(ctx.at)).min();
        let mut copying = 0;
        let touched = mem::take(&mut self.touched).materials;
        for (material, before) in &touched {
            let record = ctx.view.get_record::<Materials>(material)?;
            self.survey.follow(material, before.as_deref(), record.as_ref())?;
            copying += self.examine(ctx, room, material, record)?;
        }
        if !self.backlog.may_hide_losses() {
            to_examine.extend(self.survey.advance(ctx, room)?);
        }
        for material in to_examine.iter().filter(|material| !touched.contains_key(material)) {
            copying += self.examine(ctx, room, material, ctx.view.get_record::<Materials>(material)?)?;
        }
        Ok(copying)
    }

    /// Returns the repair progress as of the last round.
    pub fn healing(&self) -> Healing {
        let Healing { bytes_left, bytes_per_s, .. } = self.healing;
        let seconds_left = (bytes_per_s > 0.0).then(|| bytes_left as f64 / bytes_per_s);
        let repair_starts_at = self.healing.repair_starts_at.filter(|_| self.healing.waiting > 0);
        let unreadable = self.exposures.get(&Exposure::Unreadable).copies;
        Healing { seconds_left, repair_starts_at, unreadable, ..self.healing.clone() }
    }

    /// Returns the materials queued for a reason, in id order.
    pub(super) fn due(&self, due: RevisitReason) -> impl Iterator<Item = &MaterialId> {
        self.queue.get(&due).into_iter().flatten()
    }

    /// Returns the counts as of the last round.
    pub fn totals(&self) -> PlacementTotals {
        let mut totals = PlacementTotals {
            is_complete: self.has_surveyed_all(),
            may_hide_losses: self.backlog.may_hide_losses(),
            exposures: self.exposures.clone(),
            absences: self.absences.clone(),
            waits: self.waits.clone(),
            ..PlacementTotals::default()
        };
        self.waiting_clones.iter().for_each(|(wait, count)| totals.waits.add(wait.clone(), count));
        for (class, amount) in self.survey.by_class.iter() {
            totals.by_population.add(class.population, amount.copies);
            totals.bytes += amount.bytes;
        }
        let mut well_placed = self.survey.by_class.clone();
        self.classes.iter().for_each(|(class, amount)| well_placed.subtract(class, amount));
        for (class, amount) in well_placed.iter() {
            // With more than one replica, they share a zone or a machine only if all nodes that stay do.
            let holder = class.holder.as_ref().or(self.layout.staying.first());
            let spread = self.layout.widest.up_to(class.population);
            if let Some(exposure) = holder.and_then(|holder| Exposure::confined(holder, spread, class.population == 1))
            {
                totals.exposures.add(exposure, amount);
            }
        }
        totals
    }

    /// Whether every material that needs action is known.
    pub fn has_surveyed_all(&self) -> bool {
        self.survey.is_complete && self.backlog.is_empty()
    }

    /// Whether clones wait only for others to complete.
    pub(crate) fn has_clones_in_line(&self) -> bool {
        self.waiting_clones.sum(|(_, obstacle)| matches!(obstacle, Obstacle::At(_, NodeObstacle::Busy))) > 0
    }

    /// Examines a material that may be in the backlog. Returns whether it still needs the clone that it was queued for.
    pub(super) fn confirm_request(
        &mut self,
        ctx: &PlanContext<'_>,
        room: &Room<'_>,
        material: &MaterialId,
    ) -> Result<bool, StateError> {
        let Some(entry) = self.entries.get(material) else { return Ok(false) };
        if entry.reasons.contains(&RevisitReason::EveryRound) {
            return Ok(true);
        }
        let before = entry.queued.clone();
        self.examine(ctx, room, material, ctx.view.get_record::<Materials>(material)?)?;
        Ok(self.entries.get(material).is_some_and(|entry| entry.queued == before))
    }

    fn examine(
        &mut self,
        ctx: &PlanContext<'_>,
        room: &Room<'_>,
        material: &MaterialId,
        record: Option<MaterialRecord>,
    ) -> Result<usize, StateError> {
        self.remove(material);
        let Some(record) = record else { return Ok(0) };
        let is_complete = room.layout.as_wanted_now(&record).is_fully_replicated();
        if is_complete && !self.has_replica_at_risk(&record) && !may_be_misplaced(&record, room) {
            return Ok(0);
        }
        let findings = examine(ctx, room, material, &record)?;
        if let Some(progress) = &findings.progress {
            self.healing.copies += progress.copies;
            self.healing.bytes_per_s += progress.bytes_per_s;
        }
        let shortfall = findings.progress.as_ref().map(|progress| Shortfall {
            bytes_left: progress.bytes_left,
            is_single: progress.is_single,
            is_delayed: progress.is_delayed,
        });
        let standing = Class::of(&record).map(|(class, amount)| Standing {
            class,
            amount,
            exposure: Exposure::of_file(&record, room, &self.absences),
        });
        let reasons = revisit_reasons(&record, &findings);
        let is_to_drain = findings.is_to_drain;
        let mut entry = PlannerEntry { reasons, shortfall, queued: None, waits: Vec::new(), standing, is_to_drain };
        if let Some(request) = findings.request {
            let has_postponed_drops = !findings.postponed_drops.is_empty();
            let group = CloneGroup {
                request,
                work: findings.work,
                has_postponed_drops,
                size_class: record.size.checked_ilog2(),
            };
            entry.queued = Some((self.clones.insert(group, (record.size, material.clone())), record.size));
        } else {
            let obstacle = findings.obstacle.unwrap_or(Obstacle::Queue);
            entry.waits = findings.work.into_iter().map(|work| (work, obstacle.clone())).collect();
        }
        self.insert(material.clone(), entry);
        Ok(findings.copying)
    }

    fn has_replica_at_risk(&self, record: &MaterialRecord) -> bool {
        record.replicas.iter().any(|replica| self.node_flags.get(&replica.node).is_some_and(NodeFlags::needs_full_scan))
    }

    /// Collects the materials affected by a change of zones or machines, and starts a survey if healthy ones may be.
    fn layout_changes(&mut self, layout: &Arc<Layout>) {
        if self.layout == *layout {
            // The same layout in another allocation would have to be compared in every round.
            self.layout.clone_from(layout);
            return;
        }
        let populations: BTreeSet<_> = self.survey.by_class.iter().map(|(class, _)| class.population).collect();
        if populations.into_iter().any(|population| layout.may_improve_on(&self.layout, population)) {
            self.survey = Survey::default();
        }
        if self.layout.has_always_had_one_node && !layout.has_always_had_one_node {
            self.backlog.add(Sweep::NotFullyReplicated);
        }
        self.backlog.add(Sweep::Cached);
        self.layout.clone_from(layout);
    }

    /// Collects the materials affected by changes in node status.
    fn node_changes(&mut self, ctx: &PlanContext<'_>) {
        let mut flipped = Vec::new();
        let mut changed = Vec::new();
        let mut known = InOrder::new(self.node_flags.iter());
        for (id, status) in ctx.statuses.iter() {
            let before = known.get(id);
            let after = NodeFlags::of(id, status, &self.absences);
            if before == Some(&after) {
                continue;
            }
            if after.needs_full_scan() || before.is_some_and(NodeFlags::needs_full_scan) {
                self.backlog.add(sweep_of(id, status));
            } else {
                flipped.push(id);
            }
            changed.push((id.clone(), after));
        }
        self.node_flags.extend(changed);
        // A change in reachability only affects materials that are already unhealthy.
        if self.entries.len() < flipped.len() * ENTRIES_PER_NODE {
            self.backlog.add(Sweep::Cached);
        } else {
            flipped.into_iter().for_each(|id| self.backlog.add(Sweep::CachedOn(id.clone())));
        }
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
        entry.waits.iter().for_each(|wait| self.waits.add(wait.clone(), 1));
        self.healing.to_drain += u64::from(entry.is_to_drain);
        if let Some(Standing { class, amount, exposure }) = &entry.standing {
            self.classes.add(class.clone(), *amount);
            if let Some(exposure) = exposure {
                self.exposures.add(exposure.clone(), *amount);
            }
        }
        self.entries.insert(material, entry);
    }

    fn remove(&mut self, material: &MaterialId) {
        let Some(entry) = self.entries.remove(material) else { return };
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
        entry.waits.iter().for_each(|wait| self.waits.subtract(wait, 1));
        self.healing.to_drain -= u64::from(entry.is_to_drain);
        if let Some(Standing { class, amount, exposure }) = &entry.standing {
            self.classes.subtract(class, *amount);
            if let Some(exposure) = exposure {
                self.exposures.subtract(exposure, *amount);
            }
        }
        if let Some((group, size)) = &entry.queued {
            self.clones.remove(group, &(*size, material.clone()));
        }
    }
}

fn revisit_reasons(record: &MaterialRecord, findings: &MaterialActions) -> Vec<RevisitReason> {
    let is_copying = record.replicas.iter().any(|replica| replica.state == ReplicaState::Copying);
    let reasons = [
        (is_copying || matches!(findings.obstacle, Some(Obstacle::Run(_))), RevisitReason::EveryRound),
        (!findings.lost.is_empty(), RevisitReason::LostAssignments),
        (!findings.drops.is_empty(), RevisitReason::Drops),
    ];
    let reasons = reasons.into_iter().filter(|(holds, _)| *holds).map(|(_, reason)| reason);
    reasons.chain(findings.stable_at_ms.map(RevisitReason::At)).collect()
}

fn sweep_of(id: &NodeId, status: &NodeStatus<'_>) -> Sweep {
    if status.counts() { Sweep::On(id.clone()) } else { Sweep::LostOn(id.clone()) }
}

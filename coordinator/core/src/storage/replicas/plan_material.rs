//! Examines one material: which of its replicas are lost, surplus, missing or too close, and what that work waits for.

use super::{
    classification::{ReplicaSummary, nodes_of, verified_on},
    repair_progress::RepairProgress,
};
use crate::{
    data::{
        commands::command::Command,
        encoding::stored_records::StateError,
        records::materials::{MaterialRecord, replicas::ReplicaRecord},
        state::layout::Spread,
    },
    storage::{
        nodes::{plan_context::PlanContext, status::NodeStatus},
        placement::{
            clone_target::CloneRequest,
            obstacle::{NodeObstacle, Obstacle},
            room::Room,
        },
    },
};
use microtome_proto::{MaterialId, NodeId, material::ReplicaState, placement::PlacementWork};

/// The actions that a material needs.
#[derive(Debug, Default)]
pub(crate) struct MaterialActions {
    /// Assignments that end because their node is gone.
    pub(crate) lost: Vec<Command>,
    /// Surplus replicas.
    pub(crate) drops: Vec<Command>,
    /// The next clone.
    pub(crate) request: Option<CloneRequest>,
    /// Replicas on draining nodes that go once no node can be expected to meet the request.
    pub(crate) postponed_drops: Vec<Command>,
    /// The unfinished work that the material is a part of.
    pub(crate) work: Vec<PlacementWork>,
    /// The cause of the wait, if there is no request.
    pub(crate) obstacle: Option<Obstacle>,
    /// Clones in progress that have a source.
    pub(crate) copying: usize,
    /// When surplus replicas may be deleted, if not now.
    pub(crate) stable_at_ms: Option<u64>,
    /// Contribution to the repair totals, if the material is under-replicated.
    pub(crate) progress: Option<RepairProgress>,
    /// Whether it has its population, but only with the replicas on draining nodes.
    pub(crate) is_to_drain: bool,
    /// The spread of the verified replicas on nodes that are not down.
    pub(crate) spread: Spread,
}

pub(crate) fn examine(
    ctx: &PlanContext<'_>,
    room: &Room<'_>,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<MaterialActions, StateError> {
    let record = &*room.layout.as_wanted_now(record);
    let summary = ReplicaSummary::of(record, ctx.statuses);
    let actions =
        MaterialActions { progress: RepairProgress::of(ctx, id, record, &summary), ..MaterialActions::default() };
    let population = record.spec.population as usize;
    let mut examiner = MaterialExaminer { ctx, room, id, record, population, summary: &summary, actions };
    examiner.end_lost_assignments();
    if record.blake3.is_some() && population > 0 && !record.is_deleted_for_good() && !record.is_archived() {
        examiner.list_work();
        examiner.plan_work()?;
        if record.was_removed() {
            examiner.demand_nothing();
        }
    }
    Ok(examiner.actions)
}

pub(super) struct MaterialExaminer<'a> {
    pub(super) ctx: &'a PlanContext<'a>,
    pub(super) room: &'a Room<'a>,
    pub(super) id: &'a MaterialId,
    pub(super) record: &'a MaterialRecord,
    pub(super) population: usize,
    pub(super) summary: &'a ReplicaSummary<'a>,
    pub(super) actions: MaterialActions,
}

impl MaterialExaminer<'_> {
    fn list_work(&mut self) {
        self.actions.spread = self.room.spread(usize::MAX, &self.holders(|status| status.counts()));
        if self.actions.spread.replicas < self.population {
            self.actions.work.push(PlacementWork::Repair);
        } else if !self.record.is_deleted() {
            self.actions.is_to_drain = self.summary.counted < self.population;
        }
        let draining = self.holders(|status| status.is_member() && status.is_draining());
        self.actions.work.extend(draining.into_iter().map(PlacementWork::Drain));
    }

    /// A deleted file is repaired and moved if that is possible, but nobody is asked to help it.
    fn demand_nothing(&mut self) {
        self.actions.work.retain(|work| matches!(work, PlacementWork::Drain(_)));
        if self.actions.request.is_some() && !self.holders(|status| status.is_up() && !status.is_draining()).is_empty()
        {
            for replica in verified_on(self.record, self.ctx.statuses, |status| status.is_draining()) {
                self.actions.postponed_drops.push(self.drop_command(replica));
            }
        }
    }

    fn plan_work(&mut self) -> Result<(), StateError> {
        let (statuses, record, summary) = (self.ctx.statuses, self.record, self.summary);
        let request = summary.clone_request(record, statuses, self.room);
        let cloning =
            |clones: &[&ReplicaRecord]| Some(Obstacle::At(clones.first()?.node.clone(), NodeObstacle::Cloning));
        if (record.verified_archive().is_some() || record.present_source().is_some())
            && self.actions.spread.replicas == 0
        {
            // One node reads the archive or the source. The others then clone from that node.
            self.actions.copying = summary.cloning.len();
            self.actions.obstacle = cloning(&summary.cloning);
            self.actions.request = summary.cloning.is_empty().then_some(CloneRequest { missing: 1, ..request });
            return Ok(());
        }
        let better_spread = self.move_request(&request);
        self.actions.work.extend(better_spread.is_some().then_some(PlacementWork::Spread));
        if summary.up.is_empty() {
            if !record.readable().any(|replica| statuses.is(&replica.node, |status| status.counts())) {
                // No source is expected back soon. Cancel the clones to release their slots.
                summary.cloning.iter().for_each(|replica| self.drop(replica));
            }
            let loss = if record.source.is_some() { Obstacle::Offline } else { Obstacle::NoSource };
            self.actions.obstacle = self.unreliable_holder().or(Some(loss));
            return Ok(());
        }
        self.actions.copying = summary.cloning.len();
        // The machine label of a node that has just gone silent may be from before a reboot.
        let may_move = summary.cloning.is_empty() && self.holders(|it| it.keeps_replicas() && !it.is_up()).is_empty();
        self.actions.request = if request.missing > 0 { Some(request) } else { better_spread.filter(|_| may_move) };
        self.actions.obstacle = match record.taken_by() {
            // Its replicas were cloned for the concatenation, and are deleted with it.
            Some(whole) => Some(Obstacle::Concatenation(whole.clone())),
            None => match cloning(&self.cancel_useless_clones()) {
                None => self.delete_surplus()?,
                cloning => cloning,
            },
        };
        if self.actions.obstacle.is_none() && self.actions.drops.is_empty() {
            let damaged = summary.repairing.first().map(|it| Obstacle::At(it.node.clone(), NodeObstacle::Damaged));
            self.actions.obstacle = damaged.or_else(|| self.unreliable_holder());
        }
        Ok(())
    }

    /// Requests a move if the material has its population, and a replica on some other member would survive more.
    fn move_request(&self, request: &CloneRequest) -> Option<CloneRequest> {
        let staying = self.holders(|status| status.keeps_replicas() || status.is_in_maintenance());
        if staying.len() < self.population
            || self.room.spread(self.population, &staying) >= self.room.layout.widest.up_to(self.population)
        {
            return None;
        }
        // A damaged replica is surplus now, and has to go before its node can take a new one.
        let deleting = nodes_of(self.record.replicas.iter().filter(|replica| replica.state != ReplicaState::Verified));
        let request = CloneRequest { staying, deleting, missing: 0, ..request.clone() };
        let has_target = self.room.targets(&request, 0).next().is_some();
        has_target.then_some(request)
    }

    /// Returns the holder that the work waits for. With enough replicas elsewhere, that is the draining node itself.
    pub(super) fn unreliable_holder(&self) -> Option<Obstacle> {
        let is_replaced = self.summary.counted >= self.population;
        let holders = self.record.verified().filter_map(|replica| self.room.node(&replica.node));
        let unreliable = holders.filter_map(|node| Some((node, NodeObstacle::of_holder(node.status)?)));
        let first = unreliable
            .min_by_key(|(node, obstacle)| (node.status.is_draining() != is_replaced, node.status.is_up(), *obstacle));
        first.map(|(node, obstacle)| Obstacle::At(node.id.clone(), obstacle))
    }

    pub(super) fn holders(&self, test: fn(&NodeStatus<'_>) -> bool) -> Vec<NodeId> {
        nodes_of(verified_on(self.record, self.ctx.statuses, test))
    }

    /// Ends clones to lost or draining nodes, and replicas on removed nodes.
    fn end_lost_assignments(&mut self) {
        let (statuses, record, summary) = (self.ctx.statuses, self.record, self.summary);
        for replica in &summary.abandoned {
            if statuses.is(&replica.node, |status| status.counts()) {
                self.drop(replica);
            } else {
                self.end(replica);
            }
        }
        let is_held = record.verified().any(|replica| statuses.is(&replica.node, |status| status.counts()));
        for replica in record.replicas.iter().filter(|replica| !statuses.is(&replica.node, |status| status.is_member()))
        {
            match replica.state {
                ReplicaState::Copying => {}
                // Keep the last known location while no other node has the data.
                ReplicaState::Verified | ReplicaState::Damaged if !is_held => {}
                _ => self.end(replica),
            }
        }
    }

    pub(super) fn drop_command(&self, replica: &ReplicaRecord) -> Command {
        Command::DropReplica { material: self.id.clone(), node: replica.node.clone(), generation: replica.generation }
    }

    pub(super) fn drop(&mut self, replica: &ReplicaRecord) {
        self.actions.drops.push(self.drop_command(replica));
    }

    fn end(&mut self, replica: &ReplicaRecord) {
        let (material, node, generation) = (self.id.clone(), replica.node.clone(), replica.generation);
        self.actions.lost.push(Command::ReplicaGone { material, node, generation });
    }
}

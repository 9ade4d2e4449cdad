//! Explains where one material lies, by asking the planner about it.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::materials::{MaterialRecord, Materials},
        state::{layout::Spread, reader::TableReader as _},
    },
    storage::{
        nodes::{plan_context::PlanContext, snapshot::ClusterSnapshot, status::NodeStatuses},
        placement::{
            clone_target::{CloneConditions, CloneRequest, Urgency},
            obstacle::{NodeObstacle, Obstacle},
            room::{NodeRoom, Room},
        },
        replicas::plan_material::{MaterialActions, examine},
    },
};
use microtome_proto::{
    MaterialId,
    material::ReplicaState,
    node::MACHINE_LABEL,
    placement::{NodeVerdict, PlacementExplanation},
};

impl ClusterSnapshot<'_> {
    pub fn explain_placement(&self, id: &MaterialId) -> Result<Option<PlacementExplanation>, StateError> {
        let Some(record) = self.view.get_record::<Materials>(id)? else { return Ok(None) };
        let statuses = self.statuses()?;
        let room = Room::load(self.view, &statuses)?;
        let actions = examine(&PlanContext::of(self, &statuses)?, &room, id, &record)?;
        let urgency = actions.request.as_ref().map_or(Urgency::Spread, CloneRequest::urgency);
        let conditions = CloneConditions {
            size: record.size,
            clones_per_node_max: urgency.share_of(self.limits.copies_per_node_max),
            failed_on: &self.observations.failed_on(id),
        };
        let explainer = Explainer { room: &room, record: &record, actions: &actions, conditions };
        let mut nodes: Vec<_> = room.nodes().iter().map(|node| explainer.verdict(node)).collect();
        nodes.sort_by_key(|node| !node.has_replica);
        Ok(Some(PlacementExplanation { summary: explainer.summary(&statuses), nodes }))
    }
}

struct Explainer<'a> {
    room: &'a Room<'a>,
    record: &'a MaterialRecord,
    actions: &'a MaterialActions,
    conditions: CloneConditions<'a>,
}

impl Explainer<'_> {
    fn summary(&self, statuses: &NodeStatuses<'_>) -> String {
        let waits = |obstacle: &Obstacle| format!("It waits: {}", obstacle.describe(statuses));
        let next = match (&self.actions.request, &self.actions.obstacle) {
            _ if self.record.is_deleted() => return "It is being deleted.".to_owned(),
            _ if self.record.is_archived() => return "It is archived, and needs no replicas.".to_owned(),
            _ if self.record.spec.population == 0 => {
                return "It lies in a source, and gets replicas when its population is raised.".to_owned();
            }
            _ if self.record.source.is_some() && self.record.blake3.is_none() => {
                return "It is cloned once it is hashed.".to_owned();
            }
            _ if self.record.awaits_second_copy => return "It is stored once two nodes have all of it.".to_owned(),
            _ if self.record.blake3.is_none() => return "It is cloned once its upload is complete.".to_owned(),
            (Some(request), _) => match self.room.choose(request, self.conditions) {
                Ok(target) => format!("It is in the queue for a clone to {}", statuses.name_and_id(target.node.id)),
                Err(obstacle) => waits(&obstacle),
            },
            _ if !self.actions.drops.is_empty() => "A surplus replica is about to be deleted".to_owned(),
            (None, Some(obstacle))
                if !self.actions.work.is_empty()
                    || self.actions.spread.replicas > self.record.spec.population as usize =>
            {
                waits(obstacle)
            }
            _ => "No other choice of nodes would survive more, so it stays".to_owned(),
        };
        let Spread { replicas, zones, machines } = self.actions.spread;
        let population = self.record.spec.population;
        format!("Replicas: {replicas} of {population}. Zones: {zones}. Machines: {machines}. {next}.")
    }

    fn verdict(&self, node: &NodeRoom<'_>) -> NodeVerdict {
        let (record, replica) = (&node.status.record, self.record.replica(node.id));
        let describe = |obstacle: NodeObstacle| obstacle.describe(node.id, node.status);
        let reason = match replica.map(|replica| replica.state) {
            Some(ReplicaState::Receiving) => "receives the upload".to_owned(),
            Some(ReplicaState::Copying) => describe(NodeObstacle::Cloning),
            Some(ReplicaState::Damaged) => describe(NodeObstacle::Damaged),
            Some(ReplicaState::Dropping) => "is deleting its replica".to_owned(),
            _ if node.status.is_draining() => "is being drained".to_owned(),
            Some(ReplicaState::Verified) => NodeObstacle::of_holder(node.status).map_or_else(
                || self.neighbour(node).unwrap_or_else(|| "shares no zone or machine with another replica".to_owned()),
                describe,
            ),
            None => {
                self.as_target(node).or_else(|| self.neighbour(node)).unwrap_or_else(|| "is not needed now".to_owned())
            }
        };
        NodeVerdict {
            node: node.id.clone(),
            name: record.name.clone(),
            zone: record.zone.clone(),
            machine: record.labels.get(MACHINE_LABEL).cloned(),
            room: self.room.on(node),
            has_replica: replica.is_some(),
            reason,
        }
    }

    /// Returns `None` unless a replica on the node would meet the material's request.
    fn as_target(&self, node: &NodeRoom<'_>) -> Option<String> {
        let request = self.actions.request.as_ref()?;
        self.room.targets(request, self.record.size).find(|target| target.node.id == node.id)?;
        Some(match self.room.obstacle(node, request, self.conditions) {
            Some(NodeObstacle::Busy) | None => "could take the next replica".to_owned(),
            Some(NodeObstacle::NoRoom) => "has no room for it".to_owned(),
            Some(obstacle) => obstacle.describe(node.id, node.status),
        })
    }

    /// Names the closest other replica that can be lost together with this node.
    fn neighbour(&self, node: &NodeRoom<'_>) -> Option<String> {
        let others =
            || self.record.verified().filter(|it| it.node != *node.id).filter_map(|it| self.room.node(&it.node));
        let on_machine = others().find(|other| other.site.machine == node.site.machine).map(|other| ("machine", other));
        let (domain, other) =
            on_machine.or_else(|| Some(("zone", others().find(|other| other.site.zone == node.site.zone)?)))?;
        Some(format!("shares its {domain} with the replica on {}", other.status.record.name))
    }
}

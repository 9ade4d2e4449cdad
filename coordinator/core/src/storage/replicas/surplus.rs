//! Chooses the clones to cancel and the replicas to delete.
//!
//! Only nodes that are up and have reported their inventory count, so that an outage or a restart never costs a replica.

use super::{classification::verified_on, plan_material::MaterialExaminer};
use crate::{
    data::{encoding::stored_records::StateError, records::materials::replicas::ReplicaRecord},
    storage::{
        nodes::{replicas_in_use::reading_run, status::NodeStatus},
        placement::{
            obstacle::{NodeObstacle, Obstacle},
            rule::{rate, without},
        },
    },
};
use microtome_proto::{NodeId, material::ReplicaState, placement::PlacementWork};
use std::cmp::Reverse;

fn is_confirmed(status: &NodeStatus<'_>) -> bool {
    status.is_up() && status.has_reported_inventory()
}

impl<'a> MaterialExaminer<'a> {
    /// Cancels the clones that would be surplus once they are complete. Returns the others.
    pub(super) fn cancel_useless_clones(&mut self) -> Vec<&'a ReplicaRecord> {
        let clones = &self.summary.cloning;
        if clones.is_empty() {
            return Vec::new();
        }
        let surplus = self.beyond_population(self.reliable().chain(clones.iter().copied()).collect());
        let (useless, useful): (Vec<_>, Vec<_>) = clones.iter().partition(|clone| surplus.contains(clone));
        useless.into_iter().for_each(|clone| self.drop(clone));
        useful
    }

    /// Deletes the damaged, drained and surplus replicas that enough others have replaced. Returns why one stays, if so.
    pub(super) fn delete_surplus(&mut self) -> Result<Option<Obstacle>, StateError> {
        // A node in maintenance makes no replica surplus, but while it runs it does not hold up a drain.
        let staying = self.holders(|status| is_confirmed(status) && !status.is_draining());
        let reliable: Vec<_> = self.reliable().collect();
        if staying.len() < self.population || reliable.is_empty() {
            return Ok(None);
        }
        let mut surplus: Vec<_> = self.record.replicas.iter().filter(|it| it.state == ReplicaState::Damaged).collect();
        surplus
            .extend(verified_on(self.record, self.ctx.statuses, |status| is_confirmed(status) && status.is_draining()));
        // A restored state may have too low a population. A move leaves as many replicas as there were.
        let is_moved =
            |replica: &ReplicaRecord| self.record.verified().any(|it| it.replaces.as_ref() == Some(&replica.node));
        surplus
            .extend(self.beyond_population(reliable).into_iter().filter(|it| !self.ctx.awaits_review || is_moved(it)));
        if let Some((stable_at_ms, node)) = self.last_started_holder().filter(|_| !surplus.is_empty())
            && stable_at_ms > self.ctx.now_ms
        {
            self.actions.stable_at_ms = Some(stable_at_ms);
            return Ok(Some(Obstacle::At(node.clone(), NodeObstacle::JustStarted)));
        }
        let spread = self.room.spread(self.population, &staying);
        let expected = self.holders(|status| status.keeps_replicas() || status.is_in_maintenance());
        let mut obstacle = None;
        for replica in surplus {
            let is_verified = replica.state == ReplicaState::Verified;
            let adds_spread =
                is_verified && self.room.spread(self.population, staying.iter().chain([&replica.node])) > spread;
            if is_verified && let Some(run) = reading_run(self.ctx.view, self.id, &replica.node)? {
                obstacle = Some(Obstacle::Run(run));
            } else if adds_spread && expected != staying {
                obstacle = obstacle.or_else(|| self.unreliable_holder());
            } else if adds_spread && self.actions.work.contains(&PlacementWork::Spread) {
                self.actions.postponed_drops.push(self.drop_command(replica));
            } else {
                self.drop(replica);
            }
        }
        Ok(obstacle)
    }

    fn reliable(&self) -> impl Iterator<Item = &'a ReplicaRecord> {
        verified_on(self.record, self.ctx.statuses, |status| is_confirmed(status) && status.keeps_replicas())
    }

    /// Returns the replicas that the material can best do without.
    fn beyond_population(&self, mut replicas: Vec<&'a ReplicaRecord>) -> Vec<&'a ReplicaRecord> {
        let mut surplus = Vec::new();
        while replicas.len() > self.population {
            let locations = self.room.locations(replicas.iter().map(|replica| &replica.node));
            let absent = self.room.locations(&self.holders(|status| status.is_in_maintenance()));
            let rank = |index: &usize| {
                let rest = rate(self.population, without(&locations, *index), &absent);
                (rest.safety, self.tie_break(replicas[*index], &replicas))
            };
            let worst = (0..locations.len()).max_by_key(rank).unwrap_or(0);
            surplus.push(replicas.swap_remove(worst));
        }
        surplus
    }

    /// Orders replicas that are equally safe to delete; the greatest goes. Room counts only if it is scarce, and the newest
    /// goes otherwise, so that a returning node keeps its data. One that no coordinator has ordered goes before those, and a
    /// cordoned node counts for more than a nearly full disk.
    fn tie_break(&self, replica: &ReplicaRecord, all: &[&ReplicaRecord]) -> impl Ord + use<> {
        let is_moved = all.iter().any(|other| {
            other.replaces.as_ref() == Some(&replica.node)
                && (other.state == ReplicaState::Verified || self.ctx.is_rebalancing)
        });
        let arrival = self.ctx.observations.arrival(self.id, &replica.node, replica.generation);
        let progress = (replica.state == ReplicaState::Copying).then(|| Reverse(arrival.map_or(0, |it| it.offset)));
        let lacks_room =
            self.room.node(&replica.node).map(|node| (!node.status.accepts_work(), self.room.is_nearly_full(node)));
        (is_moved, progress, replica.is_unordered, lacks_room, replica.generation)
    }

    /// Returns when all holders will have been up for `trim_after_ms`, and the last of them.
    fn last_started_holder(&self) -> Option<(u64, &'a NodeId)> {
        let stable_at_ms =
            |node| Some(self.ctx.observations.observation(node)?.up_since_ms + self.ctx.limits.trim_after_ms);
        self.summary.up.iter().filter_map(|replica| Some((stable_at_ms(&replica.node)?, &replica.node))).max()
    }
}
